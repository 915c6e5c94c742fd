# A NodePool of Karpenter may have 4 CPUs, and its one node has them all, so a pod waits.
# Try `kschedx why shop/api-1`.
apiVersion: v1
kind: List
metadata:
  annotations: {kschedx.io/complete: 'true', kschedx.io/kubernetes-version: v1.35.4}
items:
- {apiVersion: v1, kind: Namespace, metadata: {name: shop}}
- apiVersion: karpenter.sh/v1
  kind: NodePool
  metadata: {name: default}
  spec:
    limits: {cpu: '4'}
    template:
      spec:
        nodeClassRef: {group: karpenter.k8s.aws, kind: EC2NodeClass, name: default}
        requirements: [{key: karpenter.k8s.aws/instance-family, operator: In, values: [m5]}]
  status:
    conditions:
    - {type: ValidationSucceeded, status: 'True'}
    - {type: NodeClassReady, status: 'True'}
    - {type: Ready, status: 'True'}
- apiVersion: karpenter.k8s.aws/v1
  kind: EC2NodeClass
  metadata: {name: default}
  status: {subnets: [{zone: eu-west-1a}, {zone: eu-west-1b}]}
- apiVersion: v1
  kind: Node
  metadata:
    name: ip-10-0-1-7
    labels:
      kubernetes.io/hostname: ip-10-0-1-7
      kubernetes.io/arch: amd64
      kubernetes.io/os: linux
      node.kubernetes.io/instance-type: m5.xlarge
      topology.kubernetes.io/zone: eu-west-1a
      karpenter.sh/nodepool: default
      karpenter.sh/registered: 'true'
      karpenter.sh/initialized: 'true'
      karpenter.sh/capacity-type: on-demand
  spec: {providerID: 'aws:///eu-west-1a/ip-10-0-1-7'}
  status:
    capacity: {cpu: '4', memory: 16Gi, pods: '58'}
    allocatable: {cpu: 3920m, memory: 15Gi, pods: '58'}
    conditions: [{type: Ready, status: 'True'}]
- apiVersion: v1
  kind: Pod
  metadata: {name: web-1, namespace: shop, uid: web-1, labels: {app: web}}
  spec:
    nodeName: ip-10-0-1-7
    containers: [{name: web, image: 'registry.example.com/web:1', resources: {requests: {cpu: 3500m}}}]
  status: {phase: Running, conditions: [{type: Ready, status: 'True'}]}
- apiVersion: v1
  kind: Pod
  metadata: {name: api-1, namespace: shop, uid: api-1, labels: {app: api}}
  spec:
    containers: [{name: api, image: 'registry.example.com/api:1', resources: {requests: {cpu: '1'}}}]
  status: {phase: Pending, conditions: [{type: PodScheduled, status: 'False', reason: Unschedulable}]}
