# Two ClusterQueues of Kueue share 24 GPUs, and three Jobs wait, each for another reason.
# `kschedx why` lists them, `kschedx why job/train` explains one, and `kschedx queues` shows who has what.
apiVersion: v1
kind: List
metadata:
  annotations: {kschedx.io/taken-at: '2026-12-20T10:00:00Z', kschedx.io/complete: 'true', kschedx.io/asked: 'CronJob,HorizontalPodAutoscaler,AdmissionCheck,ClusterQueue,Cohort,KueueWorkload,LocalQueue,ResourceFlavor,WorkloadPriorityClass',
    kschedx.io/kubernetes-version: v1.35.4}
items:
- apiVersion: v1
  kind: ConfigMap
  metadata: {name: kueue-manager-config, namespace: kueue-system, uid: kueue-manager-config}
  data: {controller_manager_config.yaml: '{apiVersion: config.kueue.x-k8s.io/v1beta2, kind: Configuration}'}
- apiVersion: v1
  kind: Node
  metadata:
    name: gpu-1
    uid: gpu-1
    labels: {kubernetes.io/hostname: gpu-1, pool: a100}
  status:
    allocatable: {cpu: '64', memory: 512Gi, pods: '110', ephemeral-storage: 500Gi, nvidia.com/gpu: '8'}
- apiVersion: v1
  kind: Node
  metadata:
    name: gpu-2
    uid: gpu-2
    labels: {kubernetes.io/hostname: gpu-2, pool: a100}
  status:
    allocatable: {cpu: '64', memory: 512Gi, pods: '110', ephemeral-storage: 500Gi, nvidia.com/gpu: '8'}
- apiVersion: v1
  kind: Node
  metadata:
    name: gpu-3
    uid: gpu-3
    labels: {kubernetes.io/hostname: gpu-3, pool: a100}
  status:
    allocatable: {cpu: '64', memory: 512Gi, pods: '110', ephemeral-storage: 500Gi, nvidia.com/gpu: '8'}
- apiVersion: v1
  kind: Namespace
  metadata:
    name: ml
    uid: ml
    labels: {kubernetes.io/metadata.name: ml}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: ResourceFlavor
  metadata: {name: a100, uid: a100}
  spec:
    nodeLabels: {pool: a100}
- apiVersion: v1
  kind: Namespace
  metadata:
    name: vision
    uid: vision
    labels: {kubernetes.io/metadata.name: vision}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: ClusterQueue
  metadata: {name: research, uid: research}
  spec:
    namespaceSelector: {}
    cohortName: lab
    resourceGroups:
    - coveredResources: [cpu, nvidia.com/gpu]
      flavors:
      - name: a100
        resources:
        - {name: cpu, nominalQuota: '128'}
        - {name: nvidia.com/gpu, nominalQuota: '16'}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: ClusterQueue
  metadata: {name: vision, uid: vision}
  spec:
    namespaceSelector: {}
    cohortName: lab
    preemption: {withinClusterQueue: LowerPriority}
    resourceGroups:
    - coveredResources: [cpu, nvidia.com/gpu]
      flavors:
      - name: a100
        resources:
        - {name: cpu, nominalQuota: '128'}
        - {name: nvidia.com/gpu, nominalQuota: '8'}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: LocalQueue
  metadata: {name: gpu, namespace: ml, uid: gpu}
  spec: {clusterQueue: research}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: LocalQueue
  metadata: {name: gpu, namespace: vision, uid: gpu}
  spec: {clusterQueue: vision}
- apiVersion: batch/v1
  kind: Job
  metadata:
    name: pretrain
    namespace: ml
    uid: job-pretrain
    creationTimestamp: '2026-12-20T07:00:00Z'
    labels: {kueue.x-k8s.io/queue-name: gpu}
  spec:
    parallelism: 1
    completions: 1
    suspend: false
    template:
      spec:
        restartPolicy: Never
        containers:
        - name: main
          image: registry.example/train:1
          resources:
            requests: {cpu: '4', nvidia.com/gpu: '8'}
            limits: {nvidia.com/gpu: '8'}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: Workload
  metadata:
    name: job-pretrain-60c22
    namespace: ml
    uid: job-pretrain-60c22
    creationTimestamp: '2026-12-20T07:00:00Z'
    ownerReferences:
    - {apiVersion: batch/v1, kind: Job, name: pretrain, uid: job-pretrain, controller: true}
  spec:
    queueName: gpu
    priority: 0
    active: true
    podSets:
    - name: main
      count: 1
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: main
            image: registry.example/train:1
            resources:
              requests: {cpu: '4', nvidia.com/gpu: '8'}
              limits: {nvidia.com/gpu: '8'}
  status:
    admission:
      clusterQueue: research
      podSetAssignments:
      - name: main
        count: 1
        flavors: {cpu: a100, nvidia.com/gpu: a100}
        resourceUsage: {cpu: '4', nvidia.com/gpu: '8'}
    conditions:
    - {type: QuotaReserved, status: 'True', reason: QuotaReserved, message: Quota reserved in ClusterQueue research, lastTransitionTime: '2026-12-20T07:00:00Z'}
    - {type: Admitted, status: 'True', reason: Admitted, message: The workload is admitted, lastTransitionTime: '2026-12-20T07:00:00Z'}
- apiVersion: v1
  kind: Pod
  metadata:
    name: pretrain-0
    namespace: ml
    uid: pod-pretrain-0
    creationTimestamp: '2026-12-20T07:00:00Z'
    ownerReferences:
    - {apiVersion: batch/v1, kind: Job, name: pretrain, uid: job-pretrain, controller: true}
  spec:
    restartPolicy: Never
    containers:
    - name: main
      image: registry.example/train:1
      resources:
        requests: {cpu: '4', nvidia.com/gpu: '8'}
        limits: {nvidia.com/gpu: '8'}
    nodeName: gpu-1
    nodeSelector: {pool: a100}
  status: {phase: Running}
- apiVersion: batch/v1
  kind: Job
  metadata:
    name: detect
    namespace: vision
    uid: job-detect
    creationTimestamp: '2026-12-20T08:00:00Z'
    labels: {kueue.x-k8s.io/queue-name: gpu}
  spec:
    parallelism: 1
    completions: 1
    suspend: false
    template:
      spec:
        restartPolicy: Never
        containers:
        - name: main
          image: registry.example/train:1
          resources:
            requests: {cpu: '4', nvidia.com/gpu: '8'}
            limits: {nvidia.com/gpu: '8'}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: Workload
  metadata:
    name: job-detect-2b664
    namespace: vision
    uid: job-detect-2b664
    creationTimestamp: '2026-12-20T08:00:00Z'
    ownerReferences:
    - {apiVersion: batch/v1, kind: Job, name: detect, uid: job-detect, controller: true}
  spec:
    queueName: gpu
    priority: 0
    active: true
    podSets:
    - name: main
      count: 1
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: main
            image: registry.example/train:1
            resources:
              requests: {cpu: '4', nvidia.com/gpu: '8'}
              limits: {nvidia.com/gpu: '8'}
  status:
    admission:
      clusterQueue: vision
      podSetAssignments:
      - name: main
        count: 1
        flavors: {cpu: a100, nvidia.com/gpu: a100}
        resourceUsage: {cpu: '4', nvidia.com/gpu: '8'}
    conditions:
    - {type: QuotaReserved, status: 'True', reason: QuotaReserved, message: Quota reserved in ClusterQueue vision, lastTransitionTime: '2026-12-20T08:00:00Z'}
    - {type: Admitted, status: 'True', reason: Admitted, message: The workload is admitted, lastTransitionTime: '2026-12-20T08:00:00Z'}
- apiVersion: v1
  kind: Pod
  metadata:
    name: detect-0
    namespace: vision
    uid: pod-detect-0
    creationTimestamp: '2026-12-20T08:00:00Z'
    ownerReferences:
    - {apiVersion: batch/v1, kind: Job, name: detect, uid: job-detect, controller: true}
  spec:
    restartPolicy: Never
    containers:
    - name: main
      image: registry.example/train:1
      resources:
        requests: {cpu: '4', nvidia.com/gpu: '8'}
        limits: {nvidia.com/gpu: '8'}
    nodeName: gpu-2
    nodeSelector: {pool: a100}
  status: {phase: Running}
- apiVersion: batch/v1
  kind: Job
  metadata:
    name: segment
    namespace: vision
    uid: job-segment
    creationTimestamp: '2026-12-20T08:10:00Z'
    labels: {kueue.x-k8s.io/queue-name: gpu}
  spec:
    parallelism: 1
    completions: 1
    suspend: false
    template:
      spec:
        restartPolicy: Never
        containers:
        - name: main
          image: registry.example/train:1
          resources:
            requests: {cpu: '4', nvidia.com/gpu: '4'}
            limits: {nvidia.com/gpu: '4'}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: Workload
  metadata:
    name: job-segment-6a80e
    namespace: vision
    uid: job-segment-6a80e
    creationTimestamp: '2026-12-20T08:10:00Z'
    ownerReferences:
    - {apiVersion: batch/v1, kind: Job, name: segment, uid: job-segment, controller: true}
  spec:
    queueName: gpu
    priority: 0
    active: true
    podSets:
    - name: main
      count: 1
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: main
            image: registry.example/train:1
            resources:
              requests: {cpu: '4', nvidia.com/gpu: '4'}
              limits: {nvidia.com/gpu: '4'}
  status:
    admission:
      clusterQueue: vision
      podSetAssignments:
      - name: main
        count: 1
        flavors: {cpu: a100, nvidia.com/gpu: a100}
        resourceUsage: {cpu: '4', nvidia.com/gpu: '4'}
    conditions:
    - {type: QuotaReserved, status: 'True', reason: QuotaReserved, message: Quota reserved in ClusterQueue vision, lastTransitionTime: '2026-12-20T08:10:00Z'}
    - {type: Admitted, status: 'True', reason: Admitted, message: The workload is admitted, lastTransitionTime: '2026-12-20T08:10:00Z'}
- apiVersion: v1
  kind: Pod
  metadata:
    name: segment-0
    namespace: vision
    uid: pod-segment-0
    creationTimestamp: '2026-12-20T08:10:00Z'
    ownerReferences:
    - {apiVersion: batch/v1, kind: Job, name: segment, uid: job-segment, controller: true}
  spec:
    restartPolicy: Never
    containers:
    - name: main
      image: registry.example/train:1
      resources:
        requests: {cpu: '4', nvidia.com/gpu: '4'}
        limits: {nvidia.com/gpu: '4'}
    nodeName: gpu-3
    nodeSelector: {pool: a100}
  status: {phase: Running}
- apiVersion: batch/v1
  kind: Job
  metadata:
    name: train
    namespace: ml
    uid: job-train
    creationTimestamp: '2026-12-20T09:00:00Z'
    labels: {kueue.x-k8s.io/queue-name: gpu}
  spec:
    parallelism: 1
    completions: 1
    suspend: true
    template:
      spec:
        restartPolicy: Never
        containers:
        - name: main
          image: registry.example/train:1
          resources:
            requests: {cpu: '4', nvidia.com/gpu: '8'}
            limits: {nvidia.com/gpu: '8'}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: Workload
  metadata:
    name: job-train-94efd
    namespace: ml
    uid: job-train-94efd
    creationTimestamp: '2026-12-20T09:00:00Z'
    ownerReferences:
    - {apiVersion: batch/v1, kind: Job, name: train, uid: job-train, controller: true}
  spec:
    queueName: gpu
    priority: 0
    active: true
    podSets:
    - name: main
      count: 1
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: main
            image: registry.example/train:1
            resources:
              requests: {cpu: '4', nvidia.com/gpu: '8'}
              limits: {nvidia.com/gpu: '8'}
  status:
    conditions:
    - {type: QuotaReserved, status: 'False', reason: Pending, message: 'couldn''t assign flavors to pod set main: insufficient unused quota for
        nvidia.com/gpu in flavor a100, 4 more needed', lastTransitionTime: '2026-12-20T09:00:00Z'}
- apiVersion: batch/v1
  kind: Job
  metadata:
    name: huge
    namespace: ml
    uid: job-huge
    creationTimestamp: '2026-12-20T09:10:00Z'
    labels: {kueue.x-k8s.io/queue-name: gpu}
  spec:
    parallelism: 4
    completions: 4
    suspend: true
    template:
      spec:
        restartPolicy: Never
        containers:
        - name: main
          image: registry.example/train:1
          resources:
            requests: {cpu: '4', nvidia.com/gpu: '8'}
            limits: {nvidia.com/gpu: '8'}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: Workload
  metadata:
    name: job-huge-f2104
    namespace: ml
    uid: job-huge-f2104
    creationTimestamp: '2026-12-20T09:10:00Z'
    ownerReferences:
    - {apiVersion: batch/v1, kind: Job, name: huge, uid: job-huge, controller: true}
  spec:
    queueName: gpu
    priority: 0
    active: true
    podSets:
    - name: main
      count: 4
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: main
            image: registry.example/train:1
            resources:
              requests: {cpu: '4', nvidia.com/gpu: '8'}
              limits: {nvidia.com/gpu: '8'}
- apiVersion: batch/v1
  kind: Job
  metadata:
    name: sweep
    namespace: ml
    uid: job-sweep
    creationTimestamp: '2026-12-20T09:20:00Z'
    labels: {kueue.x-k8s.io/queue-name: research}
  spec:
    parallelism: 1
    completions: 1
    suspend: true
    template:
      spec:
        restartPolicy: Never
        containers:
        - name: main
          image: registry.example/train:1
          resources:
            requests: {cpu: '4', nvidia.com/gpu: '2'}
            limits: {nvidia.com/gpu: '2'}
- apiVersion: kueue.x-k8s.io/v1beta2
  kind: Workload
  metadata:
    name: job-sweep-ef4d0
    namespace: ml
    uid: job-sweep-ef4d0
    creationTimestamp: '2026-12-20T09:20:00Z'
    ownerReferences:
    - {apiVersion: batch/v1, kind: Job, name: sweep, uid: job-sweep, controller: true}
  spec:
    queueName: research
    priority: 0
    active: true
    podSets:
    - name: main
      count: 1
      template:
        spec:
          restartPolicy: Never
          containers:
          - name: main
            image: registry.example/train:1
            resources:
              requests: {cpu: '4', nvidia.com/gpu: '2'}
              limits: {nvidia.com/gpu: '2'}
  status:
    conditions:
    - {type: QuotaReserved, status: 'False', reason: Inadmissible, message: LocalQueue research doesn't exist, lastTransitionTime: '2026-12-20T09:20:00Z'}
