# A pod of a high priority has preempted one of the shop's two pods, and its replacement finds no room.
# Try `kschedx why deploy/web -n shop` and `kschedx preempt job/import -n batch`.
apiVersion: v1
kind: List
metadata:
  annotations: {kschedx.io/taken-at: '2026-03-01T12:10:00Z', kschedx.io/complete: 'true', kschedx.io/asked: 'CronJob,HorizontalPodAutoscaler', kschedx.io/kubernetes-version: v1.35.4}
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
- {apiVersion: v1, kind: Namespace, metadata: {name: batch}}
- {apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: urgent}, value: 1000}
- apiVersion: v1
  kind: Node
  metadata: {name: worker-1, creationTimestamp: '2026-02-20T08:00:00Z', labels: {kubernetes.io/hostname: worker-1}}
  status: {allocatable: {cpu: '4', memory: 16Gi, pods: '110'}, conditions: [{type: Ready, status: 'True'}]}
- apiVersion: v1
  kind: Node
  metadata: {name: worker-2, creationTimestamp: '2026-02-20T08:00:00Z', labels: {kubernetes.io/hostname: worker-2}}
  status: {allocatable: {cpu: '4', memory: 16Gi, pods: '110'}, conditions: [{type: Ready, status: 'True'}]}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web, namespace: shop, uid: web, creationTimestamp: '2026-02-25T08:00:00Z'}
  spec:
    replicas: 2
    strategy: {rollingUpdate: {maxSurge: 0, maxUnavailable: 1}}
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: web, image: 'registry.example.com/web:1', resources: {requests: {cpu: '3'}}}]}
- apiVersion: apps/v1
  kind: ReplicaSet
  metadata:
    name: web-6d9f
    namespace: shop
    uid: web-6d9f
    creationTimestamp: '2026-02-25T08:00:00Z'
    ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, uid: web, controller: true}]
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: web, image: 'registry.example.com/web:1', resources: {requests: {cpu: '3'}}}]}
- apiVersion: v1
  kind: Pod
  metadata:
    name: web-6d9f-b9fwq
    namespace: shop
    uid: web-6d9f-b9fwq
    creationTimestamp: '2026-02-25T08:00:00Z'
    labels: {app: web}
    ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-6d9f, uid: web-6d9f, controller: true}]
  spec:
    nodeName: worker-1
    containers: [{name: web, image: 'registry.example.com/web:1', resources: {requests: {cpu: '3'}}}]
  status: {phase: Running, conditions: [{type: Ready, status: 'True'}]}
- apiVersion: v1
  kind: Pod
  metadata:
    name: web-6d9f-x2kdp
    namespace: shop
    uid: web-6d9f-x2kdp
    creationTimestamp: '2026-03-01T12:00:00Z'
    labels: {app: web}
    ownerReferences: [{apiVersion: apps/v1, kind: ReplicaSet, name: web-6d9f, uid: web-6d9f, controller: true}]
  spec:
    containers: [{name: web, image: 'registry.example.com/web:1', resources: {requests: {cpu: '3'}}}]
  status: {phase: Pending, conditions: [{type: PodScheduled, status: 'False', reason: Unschedulable}]}
- apiVersion: batch/v1
  kind: Job
  metadata: {name: import, namespace: batch, uid: import, creationTimestamp: '2026-03-01T12:00:00Z'}
  spec:
    template:
      spec:
        priorityClassName: urgent
        restartPolicy: Never
        containers: [{name: import, image: 'registry.example.com/import:1', resources: {requests: {cpu: '3'}}}]
- apiVersion: v1
  kind: Pod
  metadata:
    name: import-t87fw
    namespace: batch
    uid: 5b1f0c52-7d0e-4a57-9c1e-2f6a8d3b4e71
    creationTimestamp: '2026-03-01T12:00:00Z'
    ownerReferences: [{apiVersion: batch/v1, kind: Job, name: import, uid: import, controller: true}]
  spec:
    nodeName: worker-2
    priorityClassName: urgent
    priority: 1000
    restartPolicy: Never
    containers: [{name: import, image: 'registry.example.com/import:1', resources: {requests: {cpu: '3'}}}]
  status: {phase: Running, startTime: '2026-03-01T12:00:30Z', conditions: [{type: Ready, status: 'True'}]}
- apiVersion: v1
  kind: Event
  metadata: {name: web-6d9f-k4c9d.1, namespace: shop}
  involvedObject: {apiVersion: v1, kind: Pod, name: web-6d9f-k4c9d, namespace: shop}
  type: Normal
  reason: Preempted
  message: Preempted by pod 5b1f0c52-7d0e-4a57-9c1e-2f6a8d3b4e71 on node worker-2
  source: {component: default-scheduler}
  lastTimestamp: '2026-03-01T12:00:00Z'
