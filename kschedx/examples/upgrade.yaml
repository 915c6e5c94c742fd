# A cluster without spare room: a database of three that all but fills its nodes, a report that has
# been waiting for hours, and a Deployment that is fine. `kschedx simulate-upgrade sts/db` shows how
# the report takes the database's place.
---
apiVersion: v1
kind: Node
metadata:
  name: worker-1
  uid: worker-1
  labels:
    kubernetes.io/hostname: worker-1
    topology.kubernetes.io/zone: zone-a
  creationTimestamp: '2026-03-01T08:00:00Z'
status:
  capacity:
    cpu: '4'
    memory: 16Gi
    pods: '110'
  allocatable:
    cpu: '4'
    memory: 16Gi
    pods: '110'
---
apiVersion: v1
kind: Node
metadata:
  name: worker-2
  uid: worker-2
  labels:
    kubernetes.io/hostname: worker-2
    topology.kubernetes.io/zone: zone-b
  creationTimestamp: '2026-03-01T08:00:00Z'
status:
  capacity:
    cpu: '4'
    memory: 16Gi
    pods: '110'
  allocatable:
    cpu: '4'
    memory: 16Gi
    pods: '110'
---
apiVersion: v1
kind: Node
metadata:
  name: worker-3
  uid: worker-3
  labels:
    kubernetes.io/hostname: worker-3
    topology.kubernetes.io/zone: zone-c
  creationTimestamp: '2026-03-01T08:00:00Z'
status:
  capacity:
    cpu: '4'
    memory: 16Gi
    pods: '110'
  allocatable:
    cpu: '4'
    memory: 16Gi
    pods: '110'
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
  namespace: prod
  uid: db
  creationTimestamp: '2026-03-01T08:00:00Z'
spec:
  replicas: 3
  selector:
    matchLabels:
      app: db
  template:
    metadata:
      labels:
        app: db
    spec:
      schedulerName: default-scheduler
      terminationGracePeriodSeconds: 30
      containers:
      - name: c
        image: postgres:17.1
        resources:
          requests:
            cpu: '3'
  serviceName: db
  podManagementPolicy: OrderedReady
status:
  currentRevision: db-old
  updateRevision: db-old
---
apiVersion: v1
kind: Pod
metadata:
  name: db-0
  namespace: prod
  uid: db-0
  labels:
    app: db
    controller-revision-hash: db-old
  ownerReferences:
  - kind: StatefulSet
    name: db
    uid: db
    controller: true
  creationTimestamp: '2026-03-01T08:00:00Z'
spec:
  schedulerName: default-scheduler
  priority: 0
  terminationGracePeriodSeconds: 30
  containers:
  - name: c
    image: postgres:17.1
    resources:
      requests:
        cpu: '3'
  nodeName: worker-1
status:
  phase: Running
  startTime: '2026-03-01T08:00:05Z'
  conditions:
  - type: Ready
    status: 'True'
---
apiVersion: v1
kind: Pod
metadata:
  name: db-1
  namespace: prod
  uid: db-1
  labels:
    app: db
    controller-revision-hash: db-old
  ownerReferences:
  - kind: StatefulSet
    name: db
    uid: db
    controller: true
  creationTimestamp: '2026-03-01T08:00:00Z'
spec:
  schedulerName: default-scheduler
  priority: 0
  terminationGracePeriodSeconds: 30
  containers:
  - name: c
    image: postgres:17.1
    resources:
      requests:
        cpu: '3'
  nodeName: worker-2
status:
  phase: Running
  startTime: '2026-03-01T08:00:05Z'
  conditions:
  - type: Ready
    status: 'True'
---
apiVersion: v1
kind: Pod
metadata:
  name: db-2
  namespace: prod
  uid: db-2
  labels:
    app: db
    controller-revision-hash: db-old
  ownerReferences:
  - kind: StatefulSet
    name: db
    uid: db
    controller: true
  creationTimestamp: '2026-03-01T08:00:00Z'
spec:
  schedulerName: default-scheduler
  priority: 0
  terminationGracePeriodSeconds: 30
  containers:
  - name: c
    image: postgres:17.1
    resources:
      requests:
        cpu: '3'
  nodeName: worker-3
status:
  phase: Running
  startTime: '2026-03-01T08:00:05Z'
  conditions:
  - type: Ready
    status: 'True'
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  namespace: prod
  uid: web
  creationTimestamp: '2026-03-01T08:00:00Z'
spec:
  replicas: 2
  selector:
    matchLabels:
      app: web
  template:
    metadata:
      labels:
        app: web
    spec:
      schedulerName: default-scheduler
      terminationGracePeriodSeconds: 30
      containers:
      - name: c
        image: registry.example.com/app:1
        resources:
          requests:
            cpu: 500m
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxSurge: 1
      maxUnavailable: 0
---
apiVersion: apps/v1
kind: ReplicaSet
metadata:
  name: web-old
  namespace: prod
  uid: web-old
  ownerReferences:
  - kind: Deployment
    name: web
    uid: web
    controller: true
  creationTimestamp: '2026-03-01T08:00:00Z'
spec:
  replicas: 2
  selector:
    matchLabels:
      app: web-old
  template:
    metadata:
      labels:
        app: web
    spec:
      schedulerName: default-scheduler
      terminationGracePeriodSeconds: 30
      containers:
      - name: c
        image: registry.example.com/app:1
        resources:
          requests:
            cpu: 500m
---
apiVersion: v1
kind: Pod
metadata:
  name: web-old-0
  namespace: prod
  uid: web-old-0
  labels:
    app: web
  ownerReferences:
  - kind: ReplicaSet
    name: web-old
    uid: web-old
    controller: true
  creationTimestamp: '2026-03-01T08:00:00Z'
spec:
  schedulerName: default-scheduler
  priority: 0
  terminationGracePeriodSeconds: 30
  containers:
  - name: c
    image: registry.example.com/app:1
    resources:
      requests:
        cpu: 500m
  nodeName: worker-1
status:
  phase: Running
  startTime: '2026-03-01T08:00:05Z'
  conditions:
  - type: Ready
    status: 'True'
---
apiVersion: v1
kind: Pod
metadata:
  name: web-old-1
  namespace: prod
  uid: web-old-1
  labels:
    app: web
  ownerReferences:
  - kind: ReplicaSet
    name: web-old
    uid: web-old
    controller: true
  creationTimestamp: '2026-03-01T08:00:00Z'
spec:
  schedulerName: default-scheduler
  priority: 0
  terminationGracePeriodSeconds: 30
  containers:
  - name: c
    image: registry.example.com/app:1
    resources:
      requests:
        cpu: 500m
  nodeName: worker-2
status:
  phase: Running
  startTime: '2026-03-01T08:00:05Z'
  conditions:
  - type: Ready
    status: 'True'
---
apiVersion: batch/v1
kind: Job
metadata:
  name: report
  namespace: batch
  uid: report
  creationTimestamp: '2026-03-01T08:00:00Z'
spec:
  parallelism: 1
  template:
    metadata:
      labels:
        app: report
    spec:
      schedulerName: default-scheduler
      terminationGracePeriodSeconds: 30
      containers:
      - name: c
        image: registry.example.com/app:1
        resources:
          requests:
            cpu: '3'
---
apiVersion: v1
kind: Pod
metadata:
  name: report-x
  namespace: batch
  uid: report-x
  labels:
    app: report-x
  ownerReferences:
  - kind: Job
    name: report
    uid: report
    controller: true
  creationTimestamp: '2026-03-01T08:00:00Z'
spec:
  schedulerName: default-scheduler
  priority: 0
  terminationGracePeriodSeconds: 30
  containers:
  - name: c
    image: registry.example.com/app:1
    resources:
      requests:
        cpu: '3'
status:
  phase: Pending
  conditions:
  - type: PodScheduled
    status: 'False'
    reason: Unschedulable
    message: '0/3 nodes are available: 3 Insufficient cpu. no new claims to deallocate, preemption:
      0/3 nodes are available: 3 No preemption victims found for incoming pod.'
    lastTransitionTime: '2026-03-01T12:04:10Z'
---
apiVersion: v1
kind: Namespace
metadata:
  name: prod
  uid: prod
  creationTimestamp: '2026-01-01T00:00:00Z'
---
apiVersion: v1
kind: Namespace
metadata:
  name: batch
  uid: batch
  creationTimestamp: '2026-01-01T00:00:00Z'

---
# The cluster has no other objects. This comes last, as objects after it would count as saved.
apiVersion: v1
kind: List
metadata:
  annotations: {kschedx.io/complete: 'true'}
items: []
