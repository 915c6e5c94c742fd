# Valid objects, of which the judge makes every slip. Together they break each rule of the table.
# Small objects keep the test fast, so each pod has one part of a template.
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: settings, labels: {app: a}, annotations: {example.com/team: a}, finalizers: [example.com/keep]}
  spec:
    replicas: 2
    minReadySeconds: 1
    progressDeadlineSeconds: 600
    revisionHistoryLimit: 3
    strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 25%}}
    selector: {matchLabels: {app: a}}
    template:
      metadata: {labels: {app: a}, annotations: {example.com/port: "80"}}
      spec: {containers: &containers [{name: main, image: "example.org/a:1"}]}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: mounts}
  spec:
    selector: &selector {matchLabels: {app: a}}
    template:
      metadata: &labels {labels: {app: a}}
      spec:
        containers:
        - name: main
          image: example.org/a:1
          volumeMounts:
          - {name: config, mountPath: /etc/a, subPath: a.conf, readOnly: true}
          - {name: scratch, mountPath: /scratch, subPathExpr: $(POD), mountPropagation: None}
        volumes:
        - {name: config, configMap: {name: a, defaultMode: 420, items: [{key: a.conf, path: a.conf, mode: 256}]}}
        - {name: scratch, emptyDir: {sizeLimit: 1Gi, medium: Memory}}
- apiVersion: apps/v1
  kind: DaemonSet
  metadata: {name: agent}
  spec:
    minReadySeconds: 1
    revisionHistoryLimit: 3
    updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 0, maxUnavailable: 10%}}
    selector: {matchExpressions: [{key: app, operator: In, values: [a]}, {key: old, operator: DoesNotExist}]}
    template:
      metadata: *labels
      spec:
        hostNetwork: true
        hostPID: true
        dnsPolicy: ClusterFirstWithHostNet
        containers:
        - name: main
          image: example.org/a:1
          ports: [{containerPort: 9100, hostPort: 9100}]
          volumeMounts: [{name: host, mountPath: /host}]
        volumes: [{name: host, hostPath: {path: /var/log, type: Directory}}]
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: db}
  spec:
    serviceName: db
    replicas: 3
    minReadySeconds: 1
    podManagementPolicy: Parallel
    ordinals: {start: 1}
    updateStrategy: {type: RollingUpdate, rollingUpdate: {partition: 1}}
    persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Delete}
    selector: *selector
    template:
      metadata: *labels
      spec:
        containers:
        - name: main
          image: example.org/a:1
          ports: [{name: db, containerPort: 5432}]
          volumeMounts: [{name: data, mountPath: /data}]
    volumeClaimTemplates:
    - metadata: {name: data}
      spec: &claim {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: migrate}
  spec:
    activeDeadlineSeconds: 60
    completions: 2
    parallelism: 2
    completionMode: Indexed
    backoffLimit: 4
    backoffLimitPerIndex: 1
    ttlSecondsAfterFinished: 60
    podFailurePolicy: {rules: [{action: FailJob, onExitCodes: {operator: In, values: [42]}}]}
    template:
      spec:
        restartPolicy: Never
        activeDeadlineSeconds: 30
        containers: [{name: main, image: "example.org/a:1", volumeMounts: [{name: work, mountPath: /work}]}]
        volumes: [{name: work, emptyDir: {}}]
- apiVersion: batch/v1
  kind: CronJob
  metadata: {name: report}
  spec:
    schedule: "*/15 3-5 * jan,feb 1"
    timeZone: Europe/Berlin
    concurrencyPolicy: Forbid
    startingDeadlineSeconds: 60
    failedJobsHistoryLimit: 1
    successfulJobsHistoryLimit: 1
    jobTemplate: {spec: {template: {spec: {restartPolicy: OnFailure, containers: *containers}}}}
- apiVersion: v1
  kind: Pod
  metadata: {name: ports}
  spec:
    initContainers: [{name: init, image: "example.org/a:1", args: [migrate]}]
    containers:
    - name: main
      image: example.org/a:1
      imagePullPolicy: IfNotPresent
      terminationMessagePolicy: FallbackToLogsOnError
      ports: [{name: http, containerPort: 8080, protocol: TCP}, {name: dns, containerPort: 53, protocol: UDP}]
      resources: {requests: {cpu: 50m, memory: 64Mi}, limits: {memory: 128Mi, example.com/gpu: 1}}
    - {name: proxy, image: "example.org/b:1", ports: [{containerPort: 443, hostPort: 443}]}
- apiVersion: v1
  kind: Pod
  metadata: {name: variables}
  spec:
    containers:
    - name: main
      image: example.org/a:1
      env:
      - {name: PORT, value: "8080"}
      - {name: POD, valueFrom: {fieldRef: {apiVersion: v1, fieldPath: metadata.name}}}
      - {name: APP, valueFrom: {fieldRef: {fieldPath: "metadata.labels['app']"}}}
      - {name: MEMORY, valueFrom: {resourceFieldRef: {resource: limits.memory}}}
      - {name: TOKEN, valueFrom: {secretKeyRef: {name: a, key: token}}}
      - {name: LEVEL, valueFrom: {configMapKeyRef: {name: a, key: level, optional: true}}}
      envFrom: [{configMapRef: {name: a}}, {secretRef: {name: a}}]
- apiVersion: v1
  kind: Pod
  metadata: {name: probes}
  spec:
    terminationGracePeriodSeconds: 30
    containers:
    - name: main
      image: example.org/a:1
      readinessProbe:
        httpGet: {path: /ready, port: http, scheme: HTTP, httpHeaders: [{name: Accept, value: any}]}
        initialDelaySeconds: 1
        periodSeconds: 5
        timeoutSeconds: 1
        failureThreshold: 3
        successThreshold: 2
      livenessProbe: {tcpSocket: {port: 8080}, successThreshold: 1, terminationGracePeriodSeconds: 5}
      startupProbe: {grpc: {port: 9000}, successThreshold: 1}
      lifecycle: {preStop: {sleep: {seconds: 5}}, postStart: {exec: {command: [warm]}}}
- apiVersion: v1
  kind: Pod
  metadata: {name: sidecar}
  spec:
    initContainers:
    - {name: proxy, image: "example.org/b:1", restartPolicy: Always, startupProbe: {exec: {command: [ok]}}}
    containers: *containers
- apiVersion: v1
  kind: Pod
  metadata: {name: security}
  spec:
    securityContext:
      runAsNonRoot: true
      runAsUser: 1000
      runAsGroup: 1000
      fsGroup: 1000
      fsGroupChangePolicy: OnRootMismatch
      supplementalGroups: [2000]
      seccompProfile: {type: RuntimeDefault}
      appArmorProfile: {type: RuntimeDefault}
      sysctls: [{name: net.ipv4.tcp_syncookies, value: "1"}]
    containers:
    - name: main
      image: example.org/a:1
      securityContext:
        allowPrivilegeEscalation: false
        privileged: false
        runAsUser: 1000
        runAsGroup: 1000
        capabilities: {drop: [ALL]}
        seccompProfile: {type: Localhost, localhostProfile: a.json}
        appArmorProfile: {type: Localhost, localhostProfile: a}
- apiVersion: v1
  kind: Pod
  metadata: {name: names}
  spec:
    containers: *containers
    hostname: a
    subdomain: b
    nodeName: node-1
    priorityClassName: high
    runtimeClassName: sandbox
    serviceAccountName: a
    restartPolicy: OnFailure
    shareProcessNamespace: true
    imagePullSecrets: [{name: registry}]
    readinessGates: [{conditionType: example.com/ready}]
    hostAliases: [{ip: 10.0.0.1, hostnames: [a.example]}]
    dnsPolicy: None
    dnsConfig: {nameservers: [10.0.0.2, 10.0.0.3, 10.0.0.4], options: [{name: ndots, value: "2"}]}
- apiVersion: v1
  kind: Pod
  metadata: {name: placement}
  spec:
    containers: *containers
    serviceAccount: a
    nodeSelector: {pool: a}
    tolerations:
    - {key: spot, operator: Equal, value: "true", effect: NoSchedule}
    - {key: gone, operator: Exists, effect: NoExecute, tolerationSeconds: 60}
    topologySpreadConstraints:
    - {maxSkew: 1, minDomains: 2, topologyKey: zone, whenUnsatisfiable: DoNotSchedule, labelSelector: *selector}
    - {maxSkew: 1, topologyKey: host, whenUnsatisfiable: ScheduleAnyway, nodeTaintsPolicy: Honor}
- apiVersion: v1
  kind: Pod
  metadata: {name: affinity}
  spec:
    containers: *containers
    affinity:
      nodeAffinity:
        requiredDuringSchedulingIgnoredDuringExecution:
          nodeSelectorTerms:
          - matchExpressions: [{key: pool, operator: In, values: [a]}, {key: cores, operator: Gt, values: ["4"]}]
          - matchFields: [{key: metadata.name, operator: In, values: [node-1]}]
        preferredDuringSchedulingIgnoredDuringExecution:
        - {weight: 10, preference: {matchExpressions: [{key: fast, operator: Exists}]}}
      podAntiAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
        - {weight: 100, podAffinityTerm: {topologyKey: host, namespaces: [a], labelSelector: *selector}}
- apiVersion: v1
  kind: Pod
  metadata: {name: volumes}
  spec:
    containers: [{name: main, image: "example.org/a:1", volumeMounts: [{name: claim, mountPath: /data}]}]
    volumes:
    - {name: claim, persistentVolumeClaim: {claimName: a}}
    - {name: secret, secret: {secretName: a, defaultMode: 256}}
    - {name: nfs, nfs: {server: a.example, path: /a}}
    - {name: csi, csi: {driver: a.example}}
    - {name: own, ephemeral: {volumeClaimTemplate: {spec: *claim}}}
- apiVersion: v1
  kind: Pod
  metadata: {name: projected}
  spec:
    serviceAccountName: a
    containers: *containers
    volumes:
    - name: all
      projected:
        defaultMode: 420
        sources:
        - serviceAccountToken: {path: token, expirationSeconds: 3600}
        - configMap: {name: a}
        - secret: {name: a}
    - name: own
      downwardAPI:
        items:
        - {path: labels, fieldRef: {fieldPath: metadata.labels}}
        - {path: cpu, resourceFieldRef: {containerName: main, resource: requests.cpu}}
- apiVersion: v1
  kind: Service
  metadata: {name: web}
  spec:
    type: LoadBalancer
    selector: {app: a}
    sessionAffinity: ClientIP
    externalTrafficPolicy: Local
    externalIPs: [192.0.2.1]
    loadBalancerSourceRanges: [10.0.0.0/8]
    ports:
    - {name: http, port: 80, targetPort: http, protocol: TCP, appProtocol: http}
    - {name: metrics, port: 9090, targetPort: 9090, nodePort: 30090}
- {apiVersion: v1, kind: Service, metadata: {name: headless}, spec: {clusterIP: None, selector: {app: a}}}
- {apiVersion: v1, kind: Service, metadata: {name: alias}, spec: {type: ExternalName, externalName: a.example}}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: web}
  spec:
    ingressClassName: nginx
    tls: [{hosts: ["*.a.example"], secretName: tls}]
    rules:
    - host: www.a.example
      http:
        paths:
        - {path: /, pathType: Prefix, backend: {service: {name: web, port: {name: http}}}}
        - {path: /a, pathType: ImplementationSpecific, backend: {service: {name: web, port: {number: 80}}}}
- apiVersion: networking.k8s.io/v1
  kind: Ingress
  metadata: {name: static}
  spec: {defaultBackend: {resource: {apiGroup: example.com, kind: Bucket, name: a}}}
- apiVersion: networking.k8s.io/v1
  kind: NetworkPolicy
  metadata: {name: web}
  spec:
    podSelector: *selector
    policyTypes: [Ingress, Egress]
    ingress: [{from: [{podSelector: {}}], ports: [{port: http, protocol: TCP}]}]
    egress: [{to: [{ipBlock: {cidr: 10.0.0.0/8, except: [10.1.0.0/16]}}], ports: [{port: 53}]}]
- apiVersion: policy/v1
  kind: PodDisruptionBudget
  metadata: {name: most}
  spec: {maxUnavailable: 1, selector: *selector, unhealthyPodEvictionPolicy: AlwaysAllow}
- {apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: half}, spec: {minAvailable: 50%}}
- apiVersion: autoscaling/v2
  kind: HorizontalPodAutoscaler
  metadata: {name: cpu}
  spec:
    scaleTargetRef: &target {apiVersion: apps/v1, kind: Deployment, name: web}
    minReplicas: 2
    maxReplicas: 6
    metrics:
    - {type: Resource, resource: {name: cpu, target: {type: Utilization, averageUtilization: 70}}}
    - {type: Pods, pods: {metric: {name: requests}, target: {type: AverageValue, averageValue: "10"}}}
    - {type: ContainerResource, containerResource: {name: cpu, container: main, target: {type: Utilization, averageUtilization: 70}}}
    behavior:
      scaleDown: {stabilizationWindowSeconds: 300, selectPolicy: Min, policies: [{type: Pods, value: 1, periodSeconds: 60}]}
- apiVersion: autoscaling/v2
  kind: HorizontalPodAutoscaler
  metadata: {name: queue}
  spec:
    scaleTargetRef: *target
    maxReplicas: 6
    metrics:
    - {type: External, external: {metric: {name: queue, selector: *selector}, target: {type: Value, value: "30"}}}
    - {type: Object, object: {describedObject: *target, metric: {name: hits}, target: {type: Value, value: 1k}}}
- apiVersion: autoscaling/v1
  kind: HorizontalPodAutoscaler
  metadata: {name: old}
  spec: {scaleTargetRef: *target, minReplicas: 2, maxReplicas: 6, targetCPUUtilizationPercentage: 70}
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata: {name: data}
  spec: {<<: *claim, storageClassName: fast, volumeMode: Filesystem}
- {apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {a.conf: "workers = 4"}, binaryData: {logo: AAEC}}
- apiVersion: v1
  kind: Secret
  metadata: {name: tls}
  type: kubernetes.io/tls
  data: {tls.crt: ZHVtbXk=}
  stringData: {tls.key: dummy}
- apiVersion: v1
  kind: Namespace
  metadata:
    name: shop
    labels:
      pod-security.kubernetes.io/enforce: baseline
      pod-security.kubernetes.io/enforce-version: v1.30
      pod-security.kubernetes.io/audit: restricted
      pod-security.kubernetes.io/audit-version: latest
      pod-security.kubernetes.io/warn: restricted
      pod-security.kubernetes.io/warn-version: latest
- {apiVersion: v1, kind: ServiceAccount, metadata: {name: a}, automountServiceAccountToken: false}
- {apiVersion: v1, kind: ResourceQuota, metadata: {name: compute}, spec: {hard: {requests.cpu: "4", pods: 10}}}
- {apiVersion: v1, kind: Node, metadata: {name: node-1}, spec: {taints: [{key: spot, value: "true", effect: NoSchedule}]}}
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: high}, value: 2000000, preemptionPolicy: Never}
- apiVersion: rbac.authorization.k8s.io/v1
  kind: Role
  metadata: {name: reader}
  rules: [{apiGroups: [""], resources: [pods], verbs: [get]}]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRole
  metadata: {name: "example:metrics"}
  rules: [{nonResourceURLs: [/metrics], verbs: [get]}]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata: {name: reader}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: reader}
  subjects: [{kind: Group, apiGroup: rbac.authorization.k8s.io, name: team}]
- apiVersion: rbac.authorization.k8s.io/v1
  kind: ClusterRoleBinding
  metadata: {name: metrics}
  roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "example:metrics"}
  subjects: [{kind: ServiceAccount, name: a, namespace: slips}]
