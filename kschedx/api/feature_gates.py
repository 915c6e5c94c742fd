"""Tables of all Kubernetes feature gates.

They say which gates affect scheduling, and in which versions each gate can be set.

Upstream: pkg/features/kube_features.go and those of apiserver, apiextensions-apiserver,
controller-manager, component-base and client-go, 1.30.14 to 1.38.0-beta.0.
"""

import re
from collections.abc import Mapping
from typing import Final

_ALWAYS: Final = 0
_NEVER: Final = 1000
ON_FROM: Final[Mapping[str, int]] = {
    "DRAAdminAccess": 34,
    "DRAConsumableCapacity": 36,
    "DRADeviceBindingConditions": 36,
    "DRADeviceTaintRules": 37,
    "DRADeviceTaints": 36,
    "DRAExtendedResource": 36,
    "DRAFractionalCapacityRange": _NEVER,
    "DRANodeAllocatableResources": _NEVER,
    "DRAPartitionableDevices": 36,
    "DRAPrioritizedList": 34,
    "DRAResourceClaimDeviceStatus": 33,
    "DRASchedulerFilterTimeout": 34,
    "DynamicResourceAllocation": 34,
    "GangScheduling": _NEVER,
    "GenericWorkload": _NEVER,
    "InPlacePodLevelResourcesVerticalScaling": 36,
    "InPlacePodVerticalScaling": 33,
    "MatchLabelKeysInPodAffinity": 31,
    "MatchLabelKeysInPodTopologySpread": _ALWAYS,
    "MatchLabelKeysInPodTopologySpreadSelectorMerge": 34,
    "MaxUnavailableStatefulSet": 37,
    "NodeDeclaredFeatures": 36,
    "NodeInclusionPolicyInPodTopologySpread": _ALWAYS,
    "PodLevelResources": 34,
    "PodLevelResourcesFixDefaulting": 37,
    "SchedulerPopFromBackoffQ": 33,
    "SchedulerQueueingHints": 32,
    "SidecarContainers": _ALWAYS,
    "StorageCapacityScoring": 37,
    "TaintTolerationComparisonOperators": _NEVER,
    "VolumeLimitScaling": 37,
}
"""For each gate that affects scheduling, the first minor version that enables it by default."""

NOT_REPLAYED: Final[Mapping[str, bool]] = {
    "AllAlpha": True,
    "AllBeta": True,
    "DRADerivedAttributes": True,
    "DRADeviceCompatibilityGroups": True,
    "DRAListTypeAttributes": True,
    "DRAWorkloadResourceClaims": True,
    "InPlacePodVerticalScalingSchedulerPreemption": True,
    "LogarithmicScaleDown": False,
    "PodDeletionCost": False,
    "StatefulSetAutoDeletePVC": False,
    "VolumeCapacityPriority": True,
}
"""The value that kschedx does not support, for each gate that has one."""

_HISTORY: Final = """
--------. AllocatorPoolBufferCap CertificateSigningRequestMLDSA ClientsAllowConnectionPool
          CloudNodeAdditionalLabelsReconciliation ConditionalAuthorization ConsistentGetFromCache
          DynamicNodeLocalEphemeralVolumes KubeAPIServerWorkloadsTrust ManagedFieldsOptOut
          ManagedFieldsOptOutClient OpenAPIV2LazyBuild PodCertificateMLDSA RequestCostAggregation
          SecurityProfileOCI ServiceAccountTokenMLDSA WatchFromStorageWithoutPrevKV
          WatchListClientConcurrentDecoding
-------.- PodGroupPreemptionPolicy
-------.. APIServerWebhookAuthenticationToken AtomicWriteVolumeUserFields CompositePodGroup
          ConsistentListFromCacheSkipTimeoutFallback DRADerivedAttributes
          DRADeviceCompatibilityGroups DRAFractionalCapacityRange DRAOptionalNodeOperations
          DRAPartitionableDevicesType DefaultPodSysctls EmptyDirVolumeMode EtcdRangeStream
          EvictionRequestAPI ExcludeAdmissionWebhookVirtualResources GRPCContainerProbeTLS
          H2CContainerProbe HPAOptimizedSelectorStore HugepageAwareEviction
          InPlacePodVerticalScalingMemoryBackedVolumes InPlacePodVerticalScalingSchedulerPreemption
          InterPodAffinityHostnameFastPath KubeProxyIPVS KubeProxyNFTablesLocalhostNodePorts
          KubeletAllocatedPodsEndpoint NFTablesNetlink NodeControllerLeaseCircuitBreaker
          NodeLifecycleConditions PodLevelResourcesFixDefaulting PodLevelResourcesFixKubeletQOSClass
          SchedulerPreQueueingHints StaleControllerConsistencyHPA StatefulSetRecreateStrategy
          VolumeBindMountOptions WatchListCompression WebhookRoundTripLoadBalancing
-------.t HPAGeneration
------.-- WorkloadAwarePreemption
------... AllowServiceExternalIPs AtomicFIFO CRIListStreaming ClientsAllowCARotation
          ClientsAllowTLSCacheGC ControllerManagerReleaseLeaderElectionLockOnExit
          DRAListTypeAttributes DRANodeAllocatableResources
          DRAResourceClaimGranularStatusAuthorization DRAResourcePoolStatus
          DRAWorkloadResourceClaims DeclarativeValidationBeta ImageVolumeWithDigest
          ManifestBasedAdmissionControlConfig NativeHistograms PersistentVolumeClaimUnusedSinceTime
          PodLevelResourceManagers PodsAPI ReloadKubeletClientCAFile ResourceHealthStatusMessage
          ServiceCIDRStatusFieldWiping ShardedListAndWatch StaleControllerConsistencyDaemonSet
          StaleControllerConsistencyJob StaleControllerConsistencyReplicaSet
          StaleControllerConsistencyStatefulSet TopologyAwareWorkloadScheduling
          UnlockWhileProcessingFIFO WorkloadWithJob
------..t ExtendWebSocketsToKubelet
------.tt InPlacePodVerticalScalingInitContainers PLEGOnDemandRelist
-----..-- GangScheduling
-----.... CRDObservedGenerationTracking ChangeContainerStatusOnKubeletRestart
          CloudControllerManagerWatchBasedRoutesReconciliation ConstrainedImpersonation
          GenericWorkload InOrderInformersBatchProcess InPlacePodLevelResourcesVerticalScaling
          MutablePVNodeAffinity MutablePodResourcesForSuspendedJobs
          MutableSchedulingDirectivesForSuspendedJobs OpportunisticBatching
          RestartAllContainersOnContainerExits StructuredAuthenticationConfigurationJWKSMetrics
          TaintTolerationComparisonOperators UserNamespacesHostNetworkSupport VolumeLimitScaling
-----...t AuthorizePodWebsocketUpgradeCreatePermission DRADeviceTaintRules
-----..tt NodeDeclaredFeatures
-----.ttt CSIServiceAccountTokenSecrets
----...-- PreventStaticPodAPIReferences
----..... ClearingNominatedNodeNameAfterBinding ContainerRestartRules DRAConsumableCapacity
          DRASchedulerFilterTimeout DetectCacheInconsistency
          InPlacePodVerticalScalingExclusiveMemory KubeletPodResourcesListUseActivePods
          MatchLabelKeysInPodTopologySpreadSelectorMerge NominatedNodeNameForExpectation
          PodCertificateRequest SchedulerAsyncAPICalls SizeBasedListCostEstimate
          StatefulSetSemanticRevisionComparison StructuredAuthenticationConfigurationEgressSelector
          TokenRequestServiceAccountUIDValidation
----....t DRADeviceBindingConditions EnvFiles
----...tt DRAExtendedResource HostnameOverride RelaxedServiceNameValidation
----t---- ProbeHostPodSecurityStandards
---.----- LegacySidecarContainers
---...... AllowParsingUserUIDFromCertAuth ContainerStopSignals
          DeploymentReplicaSetTerminatingReplicas KubeletEnsureSecretPulledImages
          KubeletServiceAccountTokenForCredentialProviders ListFromCacheSnapshot
          PodTopologyLabelsAdmission ReduceDefaultCrashLoopBackOffDecay SchedulerPopFromBackoffQ
          StorageCapacityScoring
---.....t DRADeviceTaints DRAPartitionableDevices StrictIPCIDRValidation
---....ff DeclarativeValidationTakeover
---....tt DRAPrioritizedList DisableCPUQuotaWithExclusiveCPUs HPAConfigurableTolerance
---...fff GitRepoVolumeDriver
---...ttt DeclarativeValidation InOrderInformers KubeletPSI MutableCSINodeAllocatableCount
---..ttt- AggregatedDiscoveryRemoveBetaType PreferSameTrafficDistribution
---..tttt PodObservedGenerationTracking
---.ttt-- StreamingCollectionEncodingToJSON StreamingCollectionEncodingToProtobuf
--....--- InPlacePodVerticalScalingAllocatedStatus
--....... AllowUnsafeMalformedObjectDeletion CBORServingAndStorage ClientsAllowCBOR
          ClientsPreferCBOR ComponentFlagz ComponentStatusz InPlacePodVerticalScalingExclusiveCPUs
          KubeletCrashLoopBackOffMax KubeletRegistrationGetOnExistsOnly PodLevelResources
          PodLogsQuerySplitStreams RemoteRequestHeaderUID SchedulerAsyncPreemption
          ServiceAccountNodeAudienceRestriction WindowsCPUAndMemoryAffinity
          WindowsGracefulNodeShutdown
--.....tt DRAResourceClaimDeviceStatus
--....ttt DRAAdminAccess ExternalServiceAccountTokenSigner KubeletFineGrainedAuthz
          SELinuxChangePolicy
--...fff- AllowOverwriteTerminationGracePeriodSeconds
--...ttt- SystemdWatchdog
--..ttt-- PodLifecycleSleepActionAllowZero RelaxedDNSSearchValidation
--.tttt-- BtreeWatchCache
-.------- DRAControlPlaneController
-........ AllowDNSOnlyNodeCSR AllowInsecureKubeletCertificateSigningRequests
          ConcurrentWatchObjectDecode CoordinatedLeaderElection ReloadKubeletServerCertificateFile
          ResourceHealthStatus
-......tt WatchCacheInitializationPostStartHook
-.....ttt ImageVolume
-....ttt- DisableAllocatorDualWrite SupplementalGroupsPolicy
-...ttt-- AnonymousAuthConfigurableEndpoints AuthorizeNodeWithSelectors AuthorizeWithSelectors
          ResilientWatchCacheInitialization
.-------- CSIMigrationRBD DefaultHostNetworkHostPortsInPodTemplates InTreePluginAWSUnregister
          InTreePluginAzureDiskUnregister InTreePluginAzureFileUnregister InTreePluginGCEUnregister
          InTreePluginOpenStackUnregister InTreePluginRBDUnregister InTreePluginvSphereUnregister
          SkipReadOnlyValidationGCE
...------ VolumeCapacityPriority
.....---- UserNamespacesPodSecurityStandards
......--- InTreePluginPortworxUnregister
........- WindowsHostNetwork
......... AllAlpha AllBeta APIResponseCompression APIServerIdentity APIServingWithRoutine
          CPUManagerPolicyAlphaOptions CPUManagerPolicyBetaOptions CSIVolumeHealth
          CloudControllerManagerWebhook ClusterTrustBundle ClusterTrustBundleProjection
          ContainerCheckpoint ContextualLogging CrossNamespaceVolumeDataSource
          CustomCPUCFSQuotaPeriod EventedPLEG GracefulNodeShutdown
          GracefulNodeShutdownBasedOnPodPriority HPAScaleToZero InformerResourceVersion KMSv1
          KubeletInUserNamespace KubeletSeparateDiskGC
          LocalStorageCapacityIsolationFSQuotaMonitoring LoggingAlphaOptions LoggingBetaOptions
          LoggingStableOptions MatchLabelKeysInPodTopologySpread MaxUnavailableStatefulSet MemoryQoS
          MutatingAdmissionPolicy OpenAPIEnums PodAndContainerStatsFromCRI PodDeletionCost
          QOSReserved RotateKubeletServerCertificate RuntimeClassInImageCriApi SELinuxMount
          StorageNamespaceIndex StorageVersionAPI StorageVersionHash StorageVersionMigrator
          TopologyManagerPolicyAlphaOptions TopologyManagerPolicyBetaOptions
          UnauthenticatedHTTP2DOSMitigation UnknownVersionInteroperabilityProxy WatchList
          WatchListClient
........t PortForwardWebsockets TranslateStreamCloseWebsocketRequests
.......tt PodReadyToStartContainersCondition
......fff SeparateCacheWatchRPC
......ttt DisableNodeKubeProxyVersion KubeletPodResourcesDynamicResources KubeletPodResourcesGet
          NodeLogQuery ProcMountType SELinuxMountReadWriteOncePod TopologyManagerPolicyOptions
          UserNamespacesSupport VolumeAttributesClass
.....ttt- DynamicResourceAllocation ExecProbeTimeout InPlacePodVerticalScaling JobManagedBy
.....tttt ImageMaximumGCAge
....ttt-- APIServerTracing ConsistentListFromCache JobPodReplacementPolicy OrderedNamespaceDeletion
          PodLifecycleSleepAction SchedulerQueueingHints StructuredAuthenticationConfiguration
....tttt- KubeletTracing MultiCIDRServiceAllocator NodeSwap RecoverVolumeExpansionFailure
          SeparateTaintEvictionController WinDSR WinOverlay
....ttttt KubeletCgroupDriverFromCRI RelaxedEnvironmentVariableValidation
...fff--- WatchFromStorageWithoutResourceVersion
...ttt--- CSIMigrationPortworx HonorPVReclaimPolicy ServiceTrafficDistribution TopologyAwareHints
...tttt-- AnyVolumeDataSource JobBackoffLimitPerIndex JobSuccessPolicy SidecarContainers
...ttttt- CRDValidationRatcheting MatchLabelKeysInPodAffinity NFTablesProxyMode
          ServiceAccountTokenNodeBinding
...tttttt CPUManagerPolicyOptions NodeInclusionPolicyInPodTopologySpread RecursiveReadOnlyMounts
..fff---- AllowServiceLBStatusOnNonLB
..ttt---- ComponentSLIs CronJobsScheduledAnnotation LoadBalancerIPMode PodIndexLabel
          SizeMemoryBackedVolumes StatefulSetAutoDeletePVC StrictCostEnforcementForVAP
          StrictCostEnforcementForWebhooks
..tttt--- MemoryManager StructuredAuthorizationConfiguration
..ttttt-- RetryGenerateName
..tttttt- CustomResourceFieldSelectors ServiceAccountTokenJTI
          ServiceAccountTokenNodeBindingValidation ServiceAccountTokenPodNodeInfo
.tt------ AppArmor AppArmorFields DisableCloudProviders DisableKubeletCloudCredentialProviders
          JobPodFailurePolicy KubeProxyDrainingTerminatingNodes PDBUnhealthyPodEvictionPolicy
          PersistentVolumeLastPhaseTransitionTime
.ttt----- DevicePluginCDIDevices ElasticIndexedJob PodDisruptionConditions StatefulSetStartOrdinal
.tttttt-- LogarithmicScaleDown
t-------- APIPriorityAndFairness CSINodeExpandSecret ConsistentHTTPGetHandlers
          CustomResourceValidationExpressions JobReadyPods ReadWriteOncePod
          ServiceNodePortStaticSubrange
tt------- CloudDualStackNodeIPs HPAContainerMetrics KMSv2 KMSv2KDF LegacyServiceAccountTokenCleanUp
          MinDomainsInPodTopologySpread NewVolumeManagerReconstruction NodeOutOfServiceVolumeDetach
          PodHostIPs ServerSideApply ServerSideFieldValidation StableLoadBalancerNodeSet
          ValidatingAdmissionPolicy ZeroLimitedNominalConcurrencyShares
ttt------ APIListChunking AdmissionWebhookMatchConditions AggregatedDiscoveryEndpoint CPUManager
          EfficientWatchResumption RemainingItemCount WatchBookmark
tttttttt- PodSchedulingReadiness
"""
"""Table of the state of each feature gate, with one column per version from 1.30 to 1.38.

"." means that the gate can be set. "t" means that it is locked to true, and "f" that it is locked
to false. "-" means that it does not exist in that version.
"""

HISTORIES: Final[Mapping[str, str]] = {
    gate: columns
    for columns, gates in re.findall(r"(?m)^([-.tf]+)((?: .+\n)+)", _HISTORY)
    for gate in gates.split()
}
"""The columns of `_HISTORY` for each feature gate: one character per version."""
