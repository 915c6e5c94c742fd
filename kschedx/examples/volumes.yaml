apiVersion: v1
items:
- apiVersion: v1
  kind: Namespace
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    labels:
      kubernetes.io/metadata.name: default
    name: default
    resourceVersion: "420146"
    uid: d06e7997-abc1-56ac-a0cf-c72448b13088
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- apiVersion: v1
  kind: Namespace
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    labels:
      kubernetes.io/metadata.name: kube-system
    name: kube-system
    resourceVersion: "420183"
    uid: 89338a51-2194-5f45-a342-9db1afe1adc9
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- apiVersion: v1
  kind: Namespace
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    labels:
      kubernetes.io/metadata.name: shop
    name: shop
    resourceVersion: "420220"
    uid: 60fc1857-8a51-59be-9234-f2f4168dac4f
  spec:
    finalizers:
    - kubernetes
  status:
    phase: Active
- apiVersion: v1
  kind: Node
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      volumes.kubernetes.io/controller-managed-attach-detach: "true"
    labels:
      kubernetes.io/arch: amd64
      kubernetes.io/hostname: node-a1
      kubernetes.io/os: linux
      topology.kubernetes.io/region: eu-1
      topology.kubernetes.io/zone: eu-1a
    name: node-a1
    resourceVersion: "420257"
    uid: a8520da0-3398-50c2-8175-d2146354a6e7
  spec:
    podCIDR: 10.244.11.0/24
    podCIDRs:
    - 10.244.11.0/24
    providerID: example://node-a1
  status:
    addresses:
    - address: "10.0.0.11"
      type: InternalIP
    - address: node-a1
      type: Hostname
    allocatable:
      cpu: "8"
      ephemeral-storage: "95551679124"
      hugepages-1Gi: "0"
      hugepages-2Mi: "0"
      memory: 32Gi
      pods: "110"
    capacity:
      cpu: "8"
      ephemeral-storage: 101430960Ki
      hugepages-1Gi: "0"
      hugepages-2Mi: "0"
      memory: 32Gi
      pods: "110"
    conditions:
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has sufficient memory available
      reason: KubeletHasSufficientMemory
      status: 'False'
      type: MemoryPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has no disk pressure
      reason: KubeletHasNoDiskPressure
      status: 'False'
      type: DiskPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has sufficient PID available
      reason: KubeletHasSufficientPID
      status: 'False'
      type: PIDPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet is posting ready status
      reason: KubeletReady
      status: 'True'
      type: Ready
    nodeInfo:
      architecture: amd64
      containerRuntimeVersion: containerd://2.1.4
      kernelVersion: "6.12.43"
      kubeletVersion: v1.35.4
      operatingSystem: linux
      osImage: Debian GNU/Linux 13 (trixie)
- apiVersion: v1
  kind: Node
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      volumes.kubernetes.io/controller-managed-attach-detach: "true"
    labels:
      kubernetes.io/arch: amd64
      kubernetes.io/hostname: node-a2
      kubernetes.io/os: linux
      topology.kubernetes.io/region: eu-1
      topology.kubernetes.io/zone: eu-1a
    name: node-a2
    resourceVersion: "420294"
    uid: c965d62e-e811-5b31-ac1f-894a04c6b16d
  spec:
    podCIDR: 10.244.12.0/24
    podCIDRs:
    - 10.244.12.0/24
    providerID: example://node-a2
  status:
    addresses:
    - address: "10.0.0.12"
      type: InternalIP
    - address: node-a2
      type: Hostname
    allocatable:
      cpu: "8"
      ephemeral-storage: "95551679124"
      hugepages-1Gi: "0"
      hugepages-2Mi: "0"
      memory: 32Gi
      pods: "110"
    capacity:
      cpu: "8"
      ephemeral-storage: 101430960Ki
      hugepages-1Gi: "0"
      hugepages-2Mi: "0"
      memory: 32Gi
      pods: "110"
    conditions:
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has sufficient memory available
      reason: KubeletHasSufficientMemory
      status: 'False'
      type: MemoryPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has no disk pressure
      reason: KubeletHasNoDiskPressure
      status: 'False'
      type: DiskPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has sufficient PID available
      reason: KubeletHasSufficientPID
      status: 'False'
      type: PIDPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet is posting ready status
      reason: KubeletReady
      status: 'True'
      type: Ready
    nodeInfo:
      architecture: amd64
      containerRuntimeVersion: containerd://2.1.4
      kernelVersion: "6.12.43"
      kubeletVersion: v1.35.4
      operatingSystem: linux
      osImage: Debian GNU/Linux 13 (trixie)
- apiVersion: v1
  kind: Node
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      volumes.kubernetes.io/controller-managed-attach-detach: "true"
    labels:
      kubernetes.io/arch: amd64
      kubernetes.io/hostname: node-b1
      kubernetes.io/os: linux
      topology.kubernetes.io/region: eu-1
      topology.kubernetes.io/zone: eu-1b
    name: node-b1
    resourceVersion: "420331"
    uid: f2928a48-1994-5299-83a2-8bf08c9447c8
  spec:
    podCIDR: 10.244.13.0/24
    podCIDRs:
    - 10.244.13.0/24
    providerID: example://node-b1
    unschedulable: true
    taints:
    - effect: NoSchedule
      key: node.kubernetes.io/unschedulable
      timeAdded: "2026-03-10T06:58:02Z"
  status:
    addresses:
    - address: "10.0.0.13"
      type: InternalIP
    - address: node-b1
      type: Hostname
    allocatable:
      cpu: "8"
      ephemeral-storage: "95551679124"
      hugepages-1Gi: "0"
      hugepages-2Mi: "0"
      memory: 32Gi
      pods: "110"
    capacity:
      cpu: "8"
      ephemeral-storage: 101430960Ki
      hugepages-1Gi: "0"
      hugepages-2Mi: "0"
      memory: 32Gi
      pods: "110"
    conditions:
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has sufficient memory available
      reason: KubeletHasSufficientMemory
      status: 'False'
      type: MemoryPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has no disk pressure
      reason: KubeletHasNoDiskPressure
      status: 'False'
      type: DiskPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has sufficient PID available
      reason: KubeletHasSufficientPID
      status: 'False'
      type: PIDPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet is posting ready status
      reason: KubeletReady
      status: 'True'
      type: Ready
    nodeInfo:
      architecture: amd64
      containerRuntimeVersion: containerd://2.1.4
      kernelVersion: "6.12.43"
      kubeletVersion: v1.35.4
      operatingSystem: linux
      osImage: Debian GNU/Linux 13 (trixie)
- apiVersion: v1
  kind: Node
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      volumes.kubernetes.io/controller-managed-attach-detach: "true"
    labels:
      kubernetes.io/arch: amd64
      kubernetes.io/hostname: node-b2
      kubernetes.io/os: linux
      topology.kubernetes.io/region: eu-1
      topology.kubernetes.io/zone: eu-1b
    name: node-b2
    resourceVersion: "420368"
    uid: 734bbd37-54a8-552a-926b-cc3d2e6f4db2
  spec:
    podCIDR: 10.244.14.0/24
    podCIDRs:
    - 10.244.14.0/24
    providerID: example://node-b2
  status:
    addresses:
    - address: "10.0.0.14"
      type: InternalIP
    - address: node-b2
      type: Hostname
    allocatable:
      cpu: "8"
      ephemeral-storage: "95551679124"
      hugepages-1Gi: "0"
      hugepages-2Mi: "0"
      memory: 32Gi
      pods: "110"
    capacity:
      cpu: "8"
      ephemeral-storage: 101430960Ki
      hugepages-1Gi: "0"
      hugepages-2Mi: "0"
      memory: 32Gi
      pods: "110"
    conditions:
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has sufficient memory available
      reason: KubeletHasSufficientMemory
      status: 'False'
      type: MemoryPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has no disk pressure
      reason: KubeletHasNoDiskPressure
      status: 'False'
      type: DiskPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has sufficient PID available
      reason: KubeletHasSufficientPID
      status: 'False'
      type: PIDPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet is posting ready status
      reason: KubeletReady
      status: 'True'
      type: Ready
    nodeInfo:
      architecture: amd64
      containerRuntimeVersion: containerd://2.1.4
      kernelVersion: "6.12.43"
      kubeletVersion: v1.35.4
      operatingSystem: linux
      osImage: Debian GNU/Linux 13 (trixie)
- apiVersion: v1
  kind: Node
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      volumes.kubernetes.io/controller-managed-attach-detach: "true"
    labels:
      kubernetes.io/arch: amd64
      kubernetes.io/hostname: node-c1
      kubernetes.io/os: linux
      topology.kubernetes.io/region: eu-1
      topology.kubernetes.io/zone: eu-1c
    name: node-c1
    resourceVersion: "420405"
    uid: 41045c69-d536-5913-b15d-1fa2aff7690c
  spec:
    podCIDR: 10.244.15.0/24
    podCIDRs:
    - 10.244.15.0/24
    providerID: example://node-c1
  status:
    addresses:
    - address: "10.0.0.15"
      type: InternalIP
    - address: node-c1
      type: Hostname
    allocatable:
      cpu: "8"
      ephemeral-storage: "95551679124"
      hugepages-1Gi: "0"
      hugepages-2Mi: "0"
      memory: 32Gi
      pods: "110"
    capacity:
      cpu: "8"
      ephemeral-storage: 101430960Ki
      hugepages-1Gi: "0"
      hugepages-2Mi: "0"
      memory: 32Gi
      pods: "110"
    conditions:
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has sufficient memory available
      reason: KubeletHasSufficientMemory
      status: 'False'
      type: MemoryPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has no disk pressure
      reason: KubeletHasNoDiskPressure
      status: 'False'
      type: DiskPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet has sufficient PID available
      reason: KubeletHasSufficientPID
      status: 'False'
      type: PIDPressure
    - lastHeartbeatTime: "2026-03-10T09:21:44Z"
      lastTransitionTime: "2026-03-02T08:15:02Z"
      message: kubelet is posting ready status
      reason: KubeletReady
      status: 'True'
      type: Ready
    nodeInfo:
      architecture: amd64
      containerRuntimeVersion: containerd://2.1.4
      kernelVersion: "6.12.43"
      kubeletVersion: v1.35.4
      operatingSystem: linux
      osImage: Debian GNU/Linux 13 (trixie)
- apiVersion: storage.k8s.io/v1
  kind: CSINode
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    ownerReferences:
    - apiVersion: v1
      kind: Node
      name: node-a1
      uid: a8520da0-3398-50c2-8175-d2146354a6e7
    name: node-a1
    resourceVersion: "420442"
    uid: 4b7e9c9f-3b7f-5c69-b0a4-73730d5c565a
  spec:
    drivers:
    - allocatable:
        count: 16
      name: disk.csi.example.com
      nodeID: node-a1
      topologyKeys:
      - topology.kubernetes.io/zone
- apiVersion: storage.k8s.io/v1
  kind: CSINode
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    ownerReferences:
    - apiVersion: v1
      kind: Node
      name: node-a2
      uid: c965d62e-e811-5b31-ac1f-894a04c6b16d
    name: node-a2
    resourceVersion: "420479"
    uid: 932561ed-7a58-58bd-b4e9-e73c545ee102
  spec:
    drivers:
    - allocatable:
        count: 16
      name: disk.csi.example.com
      nodeID: node-a2
      topologyKeys:
      - topology.kubernetes.io/zone
- apiVersion: storage.k8s.io/v1
  kind: CSINode
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    ownerReferences:
    - apiVersion: v1
      kind: Node
      name: node-b1
      uid: f2928a48-1994-5299-83a2-8bf08c9447c8
    name: node-b1
    resourceVersion: "420516"
    uid: 7b2b854a-952d-5621-86b2-6fed7a6b85fe
  spec:
    drivers:
    - allocatable:
        count: 16
      name: disk.csi.example.com
      nodeID: node-b1
      topologyKeys:
      - topology.kubernetes.io/zone
- apiVersion: storage.k8s.io/v1
  kind: CSINode
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    ownerReferences:
    - apiVersion: v1
      kind: Node
      name: node-b2
      uid: 734bbd37-54a8-552a-926b-cc3d2e6f4db2
    name: node-b2
    resourceVersion: "420553"
    uid: 0b5574d0-0004-52a9-a004-f10c927ce019
  spec:
    drivers:
    - allocatable:
        count: 16
      name: disk.csi.example.com
      nodeID: node-b2
      topologyKeys:
      - topology.kubernetes.io/zone
- apiVersion: storage.k8s.io/v1
  kind: CSINode
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    ownerReferences:
    - apiVersion: v1
      kind: Node
      name: node-c1
      uid: 41045c69-d536-5913-b15d-1fa2aff7690c
    name: node-c1
    resourceVersion: "420590"
    uid: 2e552a8f-6072-520e-88d8-0c557ae92a51
  spec:
    drivers:
    - allocatable:
        count: 1
      name: disk.csi.example.com
      nodeID: node-c1
      topologyKeys:
      - topology.kubernetes.io/zone
- apiVersion: storage.k8s.io/v1
  kind: CSIDriver
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    name: disk.csi.example.com
    resourceVersion: "420627"
    uid: df256b8d-62fd-5c2d-85c5-2b005e2db432
  spec:
    attachRequired: true
    fsGroupPolicy: File
    podInfoOnMount: false
    requiresRepublish: false
    storageCapacity: false
    volumeLifecycleModes:
    - Persistent
- allowVolumeExpansion: true
  apiVersion: storage.k8s.io/v1
  kind: StorageClass
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    name: fast
    resourceVersion: "420664"
    uid: 9da856df-2329-5f5b-99e4-3eaf11da15e4
  provisioner: disk.csi.example.com
  reclaimPolicy: Delete
  volumeBindingMode: WaitForFirstConsumer
- allowVolumeExpansion: true
  apiVersion: storage.k8s.io/v1
  kind: StorageClass
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    name: standard
    resourceVersion: "420701"
    uid: ee6df08e-cdf1-5d5f-bc29-81914f2d753b
  provisioner: disk.csi.example.com
  reclaimPolicy: Delete
  volumeBindingMode: Immediate
- apiVersion: v1
  kind: PersistentVolume
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      pv.kubernetes.io/provisioned-by: disk.csi.example.com
    finalizers:
    - kubernetes.io/pv-protection
    name: pvc-a7f0a7c8-b34d-5dc9-b030-8f48349c13da
    resourceVersion: "420775"
    uid: 5e7e2ad2-1d7d-51cb-9444-b7204446af65
  spec:
    accessModes:
    - ReadWriteOnce
    capacity:
      storage: 100Gi
    claimRef:
      apiVersion: v1
      kind: PersistentVolumeClaim
      name: data-db-0
      namespace: shop
      uid: e4109112-6a6b-59aa-8ce4-694e97251a5e
    csi:
      driver: disk.csi.example.com
      volumeHandle: vol-13da
    nodeAffinity:
      required:
        nodeSelectorTerms:
        - matchExpressions:
          - key: topology.kubernetes.io/zone
            operator: In
            values:
            - eu-1a
    persistentVolumeReclaimPolicy: Delete
    storageClassName: fast
    volumeMode: Filesystem
  status:
    phase: Bound
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      pv.kubernetes.io/bind-completed: "yes"
      pv.kubernetes.io/bound-by-controller: "yes"
    finalizers:
    - kubernetes.io/pvc-protection
    name: data-db-0
    namespace: shop
    resourceVersion: "420738"
    uid: e4109112-6a6b-59aa-8ce4-694e97251a5e
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 100Gi
    storageClassName: fast
    volumeMode: Filesystem
    volumeName: pvc-a7f0a7c8-b34d-5dc9-b030-8f48349c13da
  status:
    accessModes:
    - ReadWriteOnce
    capacity:
      storage: 100Gi
    phase: Bound
- apiVersion: v1
  kind: PersistentVolume
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      pv.kubernetes.io/provisioned-by: disk.csi.example.com
    finalizers:
    - kubernetes.io/pv-protection
    name: pvc-34b26d47-4d8f-5233-8dd9-308bbcd03d4f
    resourceVersion: "420849"
    uid: 4830324c-c1ad-592f-9c1b-9186c8f48bef
  spec:
    accessModes:
    - ReadWriteOnce
    capacity:
      storage: 100Gi
    claimRef:
      apiVersion: v1
      kind: PersistentVolumeClaim
      name: data-db-1
      namespace: shop
      uid: d04ec5e8-583c-5e14-b3b2-88c9ea0115f9
    csi:
      driver: disk.csi.example.com
      volumeHandle: vol-3d4f
    nodeAffinity:
      required:
        nodeSelectorTerms:
        - matchExpressions:
          - key: topology.kubernetes.io/zone
            operator: In
            values:
            - eu-1b
    persistentVolumeReclaimPolicy: Delete
    storageClassName: fast
    volumeMode: Filesystem
  status:
    phase: Bound
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      pv.kubernetes.io/bind-completed: "yes"
      pv.kubernetes.io/bound-by-controller: "yes"
    finalizers:
    - kubernetes.io/pvc-protection
    name: data-db-1
    namespace: shop
    resourceVersion: "420812"
    uid: d04ec5e8-583c-5e14-b3b2-88c9ea0115f9
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 100Gi
    storageClassName: fast
    volumeMode: Filesystem
    volumeName: pvc-34b26d47-4d8f-5233-8dd9-308bbcd03d4f
  status:
    accessModes:
    - ReadWriteOnce
    capacity:
      storage: 100Gi
    phase: Bound
- apiVersion: v1
  kind: PersistentVolume
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      pv.kubernetes.io/provisioned-by: disk.csi.example.com
    finalizers:
    - kubernetes.io/pv-protection
    name: pvc-9809f1ef-5149-5d78-a14e-5bb94e75bd0c
    resourceVersion: "420923"
    uid: 141215ef-b6b6-5476-b07e-c3395edf6df7
  spec:
    accessModes:
    - ReadWriteOnce
    capacity:
      storage: 100Gi
    claimRef:
      apiVersion: v1
      kind: PersistentVolumeClaim
      name: data-db-2
      namespace: shop
      uid: 6abe9c87-f180-58cc-821c-cacd97dffe10
    csi:
      driver: disk.csi.example.com
      volumeHandle: vol-bd0c
    nodeAffinity:
      required:
        nodeSelectorTerms:
        - matchExpressions:
          - key: topology.kubernetes.io/zone
            operator: In
            values:
            - eu-1c
    persistentVolumeReclaimPolicy: Delete
    storageClassName: fast
    volumeMode: Filesystem
  status:
    phase: Bound
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      pv.kubernetes.io/bind-completed: "yes"
      pv.kubernetes.io/bound-by-controller: "yes"
    finalizers:
    - kubernetes.io/pvc-protection
    name: data-db-2
    namespace: shop
    resourceVersion: "420886"
    uid: 6abe9c87-f180-58cc-821c-cacd97dffe10
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 100Gi
    storageClassName: fast
    volumeMode: Filesystem
    volumeName: pvc-9809f1ef-5149-5d78-a14e-5bb94e75bd0c
  status:
    accessModes:
    - ReadWriteOnce
    capacity:
      storage: 100Gi
    phase: Bound
- apiVersion: v1
  kind: PersistentVolume
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      pv.kubernetes.io/provisioned-by: disk.csi.example.com
    finalizers:
    - kubernetes.io/pv-protection
    name: pvc-95226c38-d2ab-58b4-8f12-7f801cc3cd9d
    resourceVersion: "420997"
    uid: ce2faf51-169f-5527-b6e9-7c3a32e8b43d
  spec:
    accessModes:
    - ReadWriteOnce
    capacity:
      storage: 20Gi
    claimRef:
      apiVersion: v1
      kind: PersistentVolumeClaim
      name: cache-c1
      namespace: shop
      uid: e68665ef-8989-5fd5-a274-e973b03dc558
    csi:
      driver: disk.csi.example.com
      volumeHandle: vol-cd9d
    nodeAffinity:
      required:
        nodeSelectorTerms:
        - matchExpressions:
          - key: topology.kubernetes.io/zone
            operator: In
            values:
            - eu-1c
    persistentVolumeReclaimPolicy: Delete
    storageClassName: fast
    volumeMode: Filesystem
  status:
    phase: Bound
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      pv.kubernetes.io/bind-completed: "yes"
      pv.kubernetes.io/bound-by-controller: "yes"
    finalizers:
    - kubernetes.io/pvc-protection
    name: cache-c1
    namespace: shop
    resourceVersion: "420960"
    uid: e68665ef-8989-5fd5-a274-e973b03dc558
  spec:
    accessModes:
    - ReadWriteOnce
    resources:
      requests:
        storage: 20Gi
    storageClassName: fast
    volumeMode: Filesystem
    volumeName: pvc-95226c38-d2ab-58b4-8f12-7f801cc3cd9d
  status:
    accessModes:
    - ReadWriteOnce
    capacity:
      storage: 20Gi
    phase: Bound
- apiVersion: v1
  kind: PersistentVolumeClaim
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    annotations:
      volume.kubernetes.io/storage-provisioner: disk.csi.example.com
    finalizers:
    - kubernetes.io/pvc-protection
    name: uploads
    namespace: shop
    resourceVersion: "421034"
    uid: e7bfe38c-5666-5c33-b555-169ce89c83a8
  spec:
    accessModes:
    - ReadWriteMany
    resources:
      requests:
        storage: 50Gi
    storageClassName: standard
    volumeMode: Filesystem
  status:
    phase: Pending
- apiVersion: apps/v1
  kind: StatefulSet
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    generation: 4
    name: db
    namespace: shop
    resourceVersion: "421071"
    uid: d482cdfd-a9c1-59d6-bc1f-e4da1c3c3a1e
  spec:
    persistentVolumeClaimRetentionPolicy:
      whenDeleted: Retain
      whenScaled: Retain
    podManagementPolicy: Parallel
    replicas: 3
    revisionHistoryLimit: 10
    selector:
      matchLabels:
        app: db
    serviceName: db
    template:
      metadata:
        labels:
          app: db
      spec:
        containers:
        - image: registry.example/postgres:17
          name: main
          resources:
            requests:
              cpu: "4"
              memory: 16Gi
    updateStrategy:
      rollingUpdate:
        partition: 0
      type: RollingUpdate
    volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes:
        - ReadWriteOnce
        resources:
          requests:
            storage: 100Gi
        storageClassName: fast
        volumeMode: Filesystem
      status:
        phase: Pending
  status:
    availableReplicas: 2
    collisionCount: 0
    currentReplicas: 3
    currentRevision: db-7b5d8f9c66
    observedGeneration: 4
    readyReplicas: 2
    replicas: 3
    updateRevision: db-7b5d8f9c66
    updatedReplicas: 3
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-03-09T11:02:10Z"
    labels:
      app: batch
    name: batch-b2
    namespace: shop
    resourceVersion: "421330"
    uid: 24e59b81-d95d-51b5-a164-3f0a558193c9
  spec:
    containers:
    - image: registry.example/batch:9
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        requests:
          cpu: "5"
          memory: 8Gi
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    nodeName: node-b2
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    serviceAccount: default
    serviceAccountName: default
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
  status:
    conditions:
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: PodReadyToStartContainers
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: Initialized
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: Ready
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: ContainersReady
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: PodScheduled
    containerStatuses:
    - image: registry.example/batch:9
      imageID: ""
      name: main
      ready: true
      restartCount: 0
      started: true
      state:
        running:
          startedAt: "2026-03-09T11:02:10Z"
    phase: Running
    qosClass: Burstable
    startTime: "2026-03-09T11:02:10Z"
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-03-10T08:02:19Z"
    labels:
      app: cache
    name: cache-0
    namespace: shop
    resourceVersion: "421293"
    uid: 8b98231a-1b1e-5058-92d9-96a383d90cd1
  spec:
    containers:
    - image: registry.example/cache:2
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        requests:
          cpu: "1"
          memory: 2Gi
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    serviceAccount: default
    serviceAccountName: default
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
    volumes:
    - name: cache
      persistentVolumeClaim:
        claimName: cache-c1
  status:
    phase: Pending
    qosClass: Burstable
    conditions:
    - lastTransitionTime: "2026-03-10T08:02:19Z"
      message: '0/5 nodes are available: 1 node(s) exceed max volume count, 1 node(s) were unschedulable, 3 node(s) didn''t match PersistentVolume''s node affinity. no new claims to deallocate, preemption: 0/5 nodes are available: 1 No preemption victims found for incoming pod, 4 Preemption is not helpful for scheduling.'
      reason: Unschedulable
      status: 'False'
      type: PodScheduled
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-03-09T11:02:10Z"
    labels:
      app: db
      apps.kubernetes.io/pod-index: "0"
      statefulset.kubernetes.io/pod-name: db-0
    ownerReferences:
    - apiVersion: apps/v1
      blockOwnerDeletion: true
      controller: true
      kind: StatefulSet
      name: db
      uid: d482cdfd-a9c1-59d6-bc1f-e4da1c3c3a1e
    name: db-0
    namespace: shop
    resourceVersion: "421108"
    uid: f96a94e7-cdf9-5276-85cf-9c80a672558c
  spec:
    containers:
    - image: registry.example/postgres:17
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        requests:
          cpu: "4"
          memory: 16Gi
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    nodeName: node-a1
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    serviceAccount: default
    serviceAccountName: default
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
    volumes:
    - name: data
      persistentVolumeClaim:
        claimName: data-db-0
  status:
    conditions:
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: PodReadyToStartContainers
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: Initialized
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: Ready
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: ContainersReady
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: PodScheduled
    containerStatuses:
    - image: registry.example/postgres:17
      imageID: ""
      name: main
      ready: true
      restartCount: 0
      started: true
      state:
        running:
          startedAt: "2026-03-09T11:02:10Z"
    phase: Running
    qosClass: Burstable
    startTime: "2026-03-09T11:02:10Z"
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-03-10T07:03:55Z"
    labels:
      app: db
      apps.kubernetes.io/pod-index: "1"
      statefulset.kubernetes.io/pod-name: db-1
    ownerReferences:
    - apiVersion: apps/v1
      blockOwnerDeletion: true
      controller: true
      kind: StatefulSet
      name: db
      uid: d482cdfd-a9c1-59d6-bc1f-e4da1c3c3a1e
    name: db-1
    namespace: shop
    resourceVersion: "421145"
    uid: 7d9422f4-4724-5562-a4e1-32c63a9faad4
  spec:
    containers:
    - image: registry.example/postgres:17
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        requests:
          cpu: "4"
          memory: 16Gi
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    serviceAccount: default
    serviceAccountName: default
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
    volumes:
    - name: data
      persistentVolumeClaim:
        claimName: data-db-1
  status:
    phase: Pending
    qosClass: Burstable
    conditions:
    - lastTransitionTime: "2026-03-10T07:03:55Z"
      message: '0/5 nodes are available: 1 Insufficient cpu, 1 node(s) exceed max volume count, 1 node(s) were unschedulable, 2 node(s) didn''t match PersistentVolume''s node affinity. no new claims to deallocate, preemption: 0/5 nodes are available: 2 No preemption victims found for incoming pod, 3 Preemption is not helpful for scheduling.'
      reason: Unschedulable
      status: 'False'
      type: PodScheduled
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-03-09T11:02:10Z"
    labels:
      app: db
      apps.kubernetes.io/pod-index: "2"
      statefulset.kubernetes.io/pod-name: db-2
    ownerReferences:
    - apiVersion: apps/v1
      blockOwnerDeletion: true
      controller: true
      kind: StatefulSet
      name: db
      uid: d482cdfd-a9c1-59d6-bc1f-e4da1c3c3a1e
    name: db-2
    namespace: shop
    resourceVersion: "421182"
    uid: 509d7e7d-4540-50a3-90f5-1390b02d61e3
  spec:
    containers:
    - image: registry.example/postgres:17
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        requests:
          cpu: "4"
          memory: 16Gi
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    nodeName: node-c1
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    serviceAccount: default
    serviceAccountName: default
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
    volumes:
    - name: data
      persistentVolumeClaim:
        claimName: data-db-2
  status:
    conditions:
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: PodReadyToStartContainers
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: Initialized
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: Ready
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: ContainersReady
    - lastTransitionTime: "2026-03-09T11:02:10Z"
      status: 'True'
      type: PodScheduled
    containerStatuses:
    - image: registry.example/postgres:17
      imageID: ""
      name: main
      ready: true
      restartCount: 0
      started: true
      state:
        running:
          startedAt: "2026-03-09T11:02:10Z"
    phase: Running
    qosClass: Burstable
    startTime: "2026-03-09T11:02:10Z"
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-03-10T08:41:36Z"
    labels:
      app: import
    name: import-5x2kd
    namespace: shop
    resourceVersion: "421256"
    uid: 1731666f-4ee8-5ca6-b1f8-0feecbee4e08
  spec:
    containers:
    - image: registry.example/import:1
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        requests:
          cpu: 500m
          memory: 1Gi
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    serviceAccount: default
    serviceAccountName: default
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
    volumes:
    - name: inbox
      persistentVolumeClaim:
        claimName: inbox
  status:
    phase: Pending
    qosClass: Burstable
    conditions:
    - lastTransitionTime: "2026-03-10T08:41:36Z"
      message: '0/5 nodes are available: persistentvolumeclaim "inbox" not found. not found'
      reason: Unschedulable
      status: 'False'
      type: PodScheduled
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-03-10T07:20:01Z"
    labels:
      app: web
    name: web-0
    namespace: shop
    resourceVersion: "421219"
    uid: 254f19d6-acdf-5224-b40d-f33972920ab4
  spec:
    containers:
    - image: registry.example/web:4
      imagePullPolicy: IfNotPresent
      name: main
      resources:
        requests:
          cpu: 500m
          memory: 1Gi
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    serviceAccount: default
    serviceAccountName: default
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
    volumes:
    - name: uploads
      persistentVolumeClaim:
        claimName: uploads
  status:
    phase: Pending
    qosClass: Burstable
    conditions:
    - lastTransitionTime: "2026-03-10T07:20:01Z"
      message: '0/5 nodes are available: pod has unbound immediate PersistentVolumeClaims. not found'
      reason: Unschedulable
      status: 'False'
      type: PodScheduled
- apiVersion: storage.k8s.io/v1
  kind: VolumeAttachment
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    name: csi-5d1c0e7b13da
  spec:
    attacher: disk.csi.example.com
    nodeName: node-a1
    source:
      persistentVolumeName: pvc-a7f0a7c8-b34d-5dc9-b030-8f48349c13da
  status:
    attached: true
- apiVersion: storage.k8s.io/v1
  kind: VolumeAttachment
  metadata:
    creationTimestamp: "2026-03-02T08:14:31Z"
    name: csi-9a42f6c1bd0c
  spec:
    attacher: disk.csi.example.com
    nodeName: node-c1
    source:
      persistentVolumeName: pvc-9809f1ef-5149-5d78-a14e-5bb94e75bd0c
  status:
    attached: true
kind: List
metadata:
  resourceVersion: ""
