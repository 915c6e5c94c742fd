apiVersion: v1
kind: Namespace
metadata: {name: edge, labels: {zone: public}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: agent, namespace: edge}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: node-reader}
rules: [{apiGroups: [""], resources: [nodes], verbs: [get, list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: node-reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: node-reader}
subjects:
- {kind: ServiceAccount, name: agent, namespace: edge}
- {kind: ServiceAccount, name: retired, namespace: edge}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: agent, namespace: edge}
spec:
  selector: {matchLabels: {app: agent}}
  template:
    metadata: {labels: {app: agent}}
    spec:
      serviceAccountName: agent
      containers:
      - name: agent
        image: registry.example.com/agent:2.0
        command: [/agent, "--report-to=orders.shop:7000"]
        ports: [{name: status, containerPort: 9400}]
        livenessProbe: {tcpSocket: {port: 9400}}
        resources: {requests: {cpu: 50m, memory: 64Mi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      initContainers:
      - name: proxy
        image: registry.example.com/proxy:1.0
        restartPolicy: Always
        ports: [{name: admin, containerPort: 15000}]
        startupProbe: {httpGet: {path: /started, port: 15000}}
        resources: {requests: {cpu: 50m, memory: 32Mi}}
      containers:
      - name: web
        image: registry.example.com/web:3.1
        args: [--orders, "http://orders:7000/v1"]
        ports: [{name: http, containerPort: 3000}, {name: metrics, containerPort: 9100}]
        readinessProbe: {httpGet: {path: /ready, port: http}}
        resources: {requests: {cpu: 100m, memory: 128Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: shop, labels: {scrape: web}}
spec:
  selector: {app: web}
  ports:
  - {name: site, port: 3000}
  - {name: stats, port: 9100, targetPort: metrics}
---
apiVersion: v1
kind: Service
metadata: {name: fallback, namespace: shop}
spec:
  selector: {app: web}
  ports: [{name: errors, port: 8081, targetPort: http}]
---
apiVersion: v1
kind: Service
metadata: {name: blog, namespace: shop}
spec: {type: ExternalName, externalName: blog.example.com}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: site, namespace: shop}
spec:
  defaultBackend: {service: {name: fallback, port: {number: 8081}}}
  rules:
  - host: www.example.com
    http:
      paths:
      - {path: /, pathType: Prefix, backend: {service: {name: web, port: {name: site}}}}
      - {path: /blog, pathType: Prefix, backend: {service: {name: blog, port: {number: 443}}}}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: web, namespace: shop}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  minReplicas: 2
  maxReplicas: 4
  metrics:
  - type: ContainerResource
    containerResource: {name: memory, container: web, target: {type: Utilization, averageUtilization: 80}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: orders, namespace: shop}
spec:
  replicas: 2
  selector: {matchLabels: {app: orders}}
  template:
    metadata: {labels: {app: orders, track: stable}}
    spec:
      containers:
      - name: orders
        image: registry.example.com/orders:5.2
        env: [{name: DATABASE_URL, value: "postgres://orders@db.shop.svc.cluster.local:5432/orders"}]
        ports: [{name: api, containerPort: 7070}]
        readinessProbe: {grpc: {port: 7070}}
        resources: {requests: {cpu: 150m, memory: 192Mi}}
---
apiVersion: v1
kind: Service
metadata: {name: orders, namespace: shop}
spec:
  selector: {app: orders}
  ports: [{name: api, port: 7000, targetPort: api}]
---
apiVersion: v1
kind: Service
metadata: {name: orders-public, namespace: shop}
spec:
  selector: {app: orders}
  ports: [{name: public, port: 8443, targetPort: api}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: orders, namespace: edge}
spec:
  parentRefs: [{name: public}]
  rules:
  - backendRefs: [{name: orders-public, namespace: shop, port: 8443}]
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: ReferenceGrant
metadata: {name: edge, namespace: shop}
spec:
  from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: edge}]
  to: [{group: "", kind: Service}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: orders, namespace: shop}
spec:
  maxUnavailable: 1
  selector: {matchExpressions: [{key: track, operator: In, values: [stable, canary]}]}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: orders, namespace: shop}
spec:
  podSelector: {matchExpressions: [{key: app, operator: In, values: [orders]}]}
  policyTypes: [Ingress, Egress]
  ingress:
  - from:
    - podSelector: {matchLabels: {app: web}}
    - namespaceSelector: {matchLabels: {zone: public}}
    ports: [{port: api}]
  egress:
  - to: [{podSelector: {matchLabels: {app: db}}}]
    ports: [{port: 5400, endPort: 5499}]
  - ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: shop}
spec:
  replicas: 2
  serviceName: db-peers
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db, role: data}}
    spec:
      containers:
      - name: db
        image: registry.example.com/db:16
        ports: [{name: sql, containerPort: 5432}]
        readinessProbe: {exec: {command: [is-ready]}}
        volumeMounts:
        - {name: data, mountPath: /var/lib/db}
        - {name: wal, mountPath: /var/lib/wal}
        - {name: scratch, mountPath: /scratch}
        resources: {requests: {cpu: 200m, memory: 512Mi}}
      volumes: [{name: scratch, emptyDir: {}}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 5Gi}}}
  - metadata: {name: wal}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: shop}
spec:
  selector: {app: db}
  ports: [{name: sql, port: 5432, targetPort: 5432}]
---
apiVersion: v1
kind: Service
metadata: {name: db-peers, namespace: shop}
spec:
  clusterIP: None
  selector: {app: db}
  ports: [{name: dummy, port: 1234}]
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: web, namespace: edge}
spec:
  namespaceSelector: {matchNames: [shop]}
  selector: {matchLabels: {scrape: web}}
  endpoints: [{port: stats}]
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {name: agent, namespace: edge}
spec:
  selector: {matchExpressions: [{key: app, operator: In, values: [agent]}]}
  podMetricsEndpoints: [{port: status}]
