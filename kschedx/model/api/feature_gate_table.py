"""The state of every feature gate in every supported release.

Written by `python -m tests.judges.feature_gates` from the sources of Kubernetes, up to
1.30.14, 1.31.14, 1.32.13, 1.33.13, 1.34.12, 1.35.12, 1.36.8, 1.37.3, 1.38.0-rc.0.
"""

from typing import Final

COLUMNS: Final = (
    (30, 0),
    (30, 2),
    (30, 4),
    (30, 12),
    (31, 0),
    (31, 1),
    (31, 7),
    (32, 0),
    (32, 2),
    (32, 3),
    (33, 0),
    (34, 0),
    (34, 2),
    (35, 0),
    (35, 1),
    (35, 4),
    (36, 0),
    (37, 0),
    (38, 0),
)
"""The minor and patch version from which on each column of `TABLE` applies."""

TABLE: Final = """
------------------0 CSIControllerGetNodeInfo CSIGlobalMountReconstruction
                    CertificateSigningRequestMLDSA CgroupNamespacesSupport CgroupOptions
                    CloudNodeAdditionalLabelsReconciliation ConditionalAuthorization
                    ContainerScopedProbes DRAExtendedResourceCapacity DRAPreemption
                    DRASharedConsumableCapacity DynamicContainers DynamicNodeLocalEphemeralVolumes
                    InPlaceNodeResourceResize KubeAPIServerWorkloadsTrust
                    KubeServingCertificatesSigner LeaderElectionRecovery ManagedFieldsOptOut
                    ManagedFieldsOptOutClient NetworkIsolatedPods NodeMemoryReservationPolicy
                    PerPodPIDLimit PodCertificateMLDSA PodFailurePolicyName RequestCostAggregation
                    SecurityProfileOCI ServiceAccountTokenMLDSA WorkloadControlledSwap
                    WorkloadWithDeployment
------------------1 AllocatorPoolBufferCap ClientsAllowConnectionPool
                    ClientsAllowConnectionPoolFailureAvoidance ConsistentGetFromCache
                    OpenAPIV2LazyBuild PodLevelResourcesFixInitContainerLimits WatchCacheStallResume
                    WatchFromStorageWithoutPrevKV WatchListClientConcurrentDecoding
-----------------0- PodGroupPreemptionPolicy
-----------------00 APIServerWebhookAuthenticationToken CompositePodGroup
                    ConsistentListFromCacheSkipTimeoutFallback DRADerivedAttributes
                    DRADeviceCompatibilityGroups DRAPartitionableDevicesType EvictionRequestAPI
                    InterPodAffinityHostnameFastPath KubeletAllocatedPodsEndpoint
                    NodeLifecycleConditions VolumeBindMountOptions
-----------------01 AtomicWriteVolumeUserFields DRAFractionalCapacityRange DRAOptionalNodeOperations
                    DefaultPodSysctls EmptyDirVolumeMode GRPCContainerProbeTLS H2CContainerProbe
                    InPlacePodVerticalScalingMemoryBackedVolumes
                    InPlacePodVerticalScalingSchedulerPreemption KubeProxyNFTablesLocalhostNodePorts
                    SchedulerPreQueueingHints StatefulSetRecreateStrategy
-----------------11 EtcdRangeStream ExcludeAdmissionWebhookVirtualResources
                    HPAOptimizedSelectorStore HugepageAwareEviction KubeProxyIPVS NFTablesNetlink
                    NodeControllerLeaseCircuitBreaker StaleControllerConsistencyHPA
                    WatchListCompression WebhookRoundTripLoadBalancing
-----------------1t HPAGeneration PodLevelResourcesFixDefaulting PodLevelResourcesFixKubeletQOSClass
----------------0-- WorkloadAwarePreemption
----------------000 ControllerManagerReleaseLeaderElectionLockOnExit DRANodeAllocatableResources
                    DRAResourcePoolStatus DRAWorkloadResourceClaims ImageVolumeWithDigest
                    PodLevelResourceManagers TopologyAwareWorkloadScheduling WorkloadWithJob
----------------001 CRIListStreaming DRAListTypeAttributes ShardedListAndWatch
----------------011 ManifestBasedAdmissionControlConfig NativeHistograms
                    PersistentVolumeClaimUnusedSinceTime PodsAPI
----------------111 AllowServiceExternalIPs AtomicFIFO ClientsAllowCARotation ClientsAllowTLSCacheGC
                    DRAResourceClaimGranularStatusAuthorization DeclarativeValidationBeta
                    ReloadKubeletClientCAFile ResourceHealthStatusMessage
                    ServiceCIDRStatusFieldWiping StaleControllerConsistencyDaemonSet
                    StaleControllerConsistencyJob StaleControllerConsistencyReplicaSet
                    StaleControllerConsistencyStatefulSet UnlockWhileProcessingFIFO
----------------11t ExtendWebSocketsToKubelet
----------------1tt InPlacePodVerticalScalingInitContainers PLEGOnDemandRelist
-------------0000-- GangScheduling
-------------000000 ChangeContainerStatusOnKubeletRestart
                    CloudControllerManagerWatchBasedRoutesReconciliation GenericWorkload
                    MutablePVNodeAffinity TaintTolerationComparisonOperators
                    UserNamespacesHostNetworkSupport
-------------000011 VolumeLimitScaling
-------------00001t DRADeviceTaintRules
-------------000111 CRDObservedGenerationTracking ConstrainedImpersonation
                    MutablePodResourcesForSuspendedJobs MutableSchedulingDirectivesForSuspendedJobs
                    RestartAllContainersOnContainerExits
-------------00011t InPlacePodLevelResourcesVerticalScaling
-------------0001tt NodeDeclaredFeatures
-------------111111 InOrderInformersBatchProcess OpportunisticBatching
                    StructuredAuthenticationConfigurationJWKSMetrics
-------------11111t AuthorizePodWebsocketUpgradeCreatePermission
-------------111ttt CSIServiceAccountTokenSecrets
------------1111111 StatefulSetSemanticRevisionComparison
-----------00000000 InPlacePodVerticalScalingExclusiveMemory
-----------0000001t PodCertificateRequest
-----------00000111 DRAConsumableCapacity
-----------0000011t DRADeviceBindingConditions
-----------000001tt DRAExtendedResource RelaxedServiceNameValidation
-----------00111111 ClearingNominatedNodeNameAfterBinding ContainerRestartRules EnvFiles
                    NominatedNodeNameForExpectation
-----------001111tt HostnameOverride
-----------10100000 SchedulerAsyncAPICalls
-----------111111-- PreventStaticPodAPIReferences
-----------11111111 DRASchedulerFilterTimeout DetectCacheInconsistency
                    KubeletPodResourcesListUseActivePods
                    MatchLabelKeysInPodTopologySpreadSelectorMerge SizeBasedListCostEstimate
                    StructuredAuthenticationConfigurationEgressSelector
                    TokenRequestServiceAccountUIDValidation
-----------tt------ ProbeHostPodSecurityStandards
----------0-------- LegacySidecarContainers
----------000000000 ReduceDefaultCrashLoopBackOffDecay
----------000000001 ContainerStopSignals
----------000000011 StorageCapacityScoring
----------0000000ff DeclarativeValidationTakeover
----------00000011t DRADeviceTaints DRAPartitionableDevices StrictIPCIDRValidation
----------000000fff GitRepoVolumeDriver
----------000111111 DeploymentReplicaSetTerminatingReplicas KubeletEnsureSecretPulledImages
                    PodTopologyLabelsAdmission
----------0001111tt HPAConfigurableTolerance
----------000111ttt MutableCSINodeAllocatableCount
----------011111111 KubeletServiceAccountTokenForCredentialProviders ListFromCacheSnapshot
----------0111111tt DRAPrioritizedList
----------011111ttt KubeletPSI
----------011ttttt- PreferSameTrafficDistribution
----------011tttttt PodObservedGenerationTracking
----------111111111 AllowParsingUserUIDFromCertAuth SchedulerPopFromBackoffQ
----------1111111tt DisableCPUQuotaWithExclusiveCPUs
----------111111ttt DeclarativeValidation InOrderInformers
----------111ttttt- AggregatedDiscoveryRemoveBetaType
----------1tttttt-- StreamingCollectionEncodingToJSON StreamingCollectionEncodingToProtobuf
-------000000000--- InPlacePodVerticalScalingAllocatedStatus
-------000000000000 CBORServingAndStorage ClientsAllowCBOR ClientsPreferCBOR
                    InPlacePodVerticalScalingExclusiveCPUs KubeletRegistrationGetOnExistsOnly
                    PodLogsQuerySplitStreams
-------000000000001 WindowsCPUAndMemoryAffinity
-------000000000011 AllowUnsafeMalformedObjectDeletion
-------000000000111 ComponentFlagz ComponentStatusz
-------000000111111 KubeletCrashLoopBackOffMax
-------000000fffff- AllowOverwriteTerminationGracePeriodSeconds
-------000011111111 WindowsGracefulNodeShutdown
-------00001111111t PodLevelResources
-------000011111ttt DRAAdminAccess ExternalServiceAccountTokenSigner
-------000111111111 RemoteRequestHeaderUID SchedulerAsyncPreemption
-------0001111111tt DRAResourceClaimDeviceStatus
-------000111111ttt KubeletFineGrainedAuthz SELinuxChangePolicy
-------0001tttttt-- PodLifecycleSleepActionAllowZero RelaxedDNSSearchValidation
-------100111111111 ServiceAccountNodeAudienceRestriction
-------111111ttttt- SystemdWatchdog
-------111ttttttt-- BtreeWatchCache
----000------------ DRAControlPlaneController
----000000000000000 AllowDNSOnlyNodeCSR AllowInsecureKubeletCertificateSigningRequests
                    CoordinatedLeaderElection
----000000000000011 ConcurrentWatchObjectDecode
----000000000000111 ResourceHealthStatus
----0000000000001tt WatchCacheInitializationPostStartHook
----000000000111ttt ImageVolume
----000000011ttttt- DisableAllocatorDualWrite
----000000111ttttt- SupplementalGroupsPolicy
----0001111tttttt-- AnonymousAuthConfigurableEndpoints AuthorizeNodeWithSelectors
                    AuthorizeWithSelectors
----111111111111111 ReloadKubeletServerCertificateFile
----1111111tttttt-- ResilientWatchCacheInitialization
---0--0--01tttttt-- OrderedNamespaceDeletion
-000000tttttt------ StrictCostEnforcementForVAP StrictCostEnforcementForWebhooks
0000--------------- CSIMigrationRBD DefaultHostNetworkHostPortsInPodTemplates
                    InTreePluginAWSUnregister InTreePluginAzureDiskUnregister
                    InTreePluginAzureFileUnregister InTreePluginGCEUnregister
                    InTreePluginOpenStackUnregister InTreePluginRBDUnregister
                    InTreePluginvSphereUnregister
0000000000--------- VolumeCapacityPriority
0000000000000------ UserNamespacesPodSecurityStandards
0000000000000000--- InTreePluginPortworxUnregister
0000000000000000000 AllAlpha AllBeta CPUManagerPolicyAlphaOptions CSIVolumeHealth
                    CloudControllerManagerWebhook CrossNamespaceVolumeDataSource EventedPLEG KMSv1
                    LocalStorageCapacityIsolationFSQuotaMonitoring LoggingAlphaOptions
                    PodAndContainerStatsFromCRI QOSReserved RuntimeClassInImageCriApi
                    StorageVersionAPI TopologyManagerPolicyAlphaOptions
0000000000000000011 ClusterTrustBundle ClusterTrustBundleProjection HPAScaleToZero
                    KubeletInUserNamespace MemoryQoS SELinuxMount StorageVersionMigrator
0000000000000000111 CustomCPUCFSQuotaPeriod MutatingAdmissionPolicy
                    UnknownVersionInteroperabilityProxy
0000000000000000ttt NodeLogQuery
0000000000000110011 MaxUnavailableStatefulSet
0000000000000111111 InformerResourceVersion
000000000000011111t WatchListClient
0000000000011111ttt KubeletPodResourcesDynamicResources KubeletPodResourcesGet VolumeAttributesClass
0000000000011ttttt- DynamicResourceAllocation
0000000000111111111 ContextualLogging
0000000000111111ttt ProcMountType UserNamespacesSupport
0000000000111ttttt- InPlacePodVerticalScaling
00000000001ttttttt- MultiCIDRServiceAllocator WinDSR
0000000000ffffff--- WatchFromStorageWithoutResourceVersion
000000011101111111t WatchList
0000000111111ttttt- JobManagedBy
00000001111tttttt-- SchedulerQueueingHints
00000001111ttttttt- RecoverVolumeExpansionFailure RelaxedEnvironmentVariableValidation
0000000ffffff------ AllowServiceLBStatusOnNonLB
0000100000111111ttt DisableNodeKubeProxyVersion
0000111111111111111 KubeletSeparateDiskGC
000011111111111111t PortForwardWebsockets
00001111111tttttt-- ConsistentListFromCache
00001111111tttttttt KubeletCgroupDriverFromCRI
0000111111tttttt--- CSIMigrationPortworx HonorPVReclaimPolicy ServiceTrafficDistribution
0000111111ttttttt-- JobSuccessPolicy
0000111111tttttttt- MatchLabelKeysInPodAffinity NFTablesProxyMode RecursiveReadOnlyMounts
                    ServiceAccountTokenNodeBinding
0000111tttttttttt-- RetryGenerateName
0000111ttttttttttt- CustomResourceFieldSelectors
1100000000000000000 APIServingWithRoutine
1111--------------- SkipReadOnlyValidationGCE
111111111100000000- WindowsHostNetwork
1111111111000000fff SeparateCacheWatchRPC
1111111111111111111 APIResponseCompression APIServerIdentity CPUManagerPolicyBetaOptions
                    ContainerCheckpoint GracefulNodeShutdown GracefulNodeShutdownBasedOnPodPriority
                    LoggingBetaOptions MatchLabelKeysInPodTopologySpread OpenAPIEnums
                    PodDeletionCost RotateKubeletServerCertificate StorageNamespaceIndex
                    StorageVersionHash TopologyManagerPolicyBetaOptions
                    UnauthenticatedHTTP2DOSMitigation
111111111111111111t TranslateStreamCloseWebsocketRequests
11111111111111111tt PodReadyToStartContainersCondition
1111111111111111ttt SELinuxMountReadWriteOncePod TopologyManagerPolicyOptions
1111111111111ttttt- ExecProbeTimeout
1111111111111tttttt ImageMaximumGCAge
11111111111tttttt-- APIServerTracing JobPodReplacementPolicy PodLifecycleSleepAction
                    StructuredAuthenticationConfiguration
11111111111ttttttt- KubeletTracing NodeSwap SeparateTaintEvictionController WinOverlay
1111111111tttttt--- TopologyAwareHints
1111111111ttttttt-- AnyVolumeDataSource JobBackoffLimitPerIndex SidecarContainers
1111111111tttttttt- CRDValidationRatcheting
1111111111ttttttttt CPUManagerPolicyOptions NodeInclusionPolicyInPodTopologySpread
1111111tttttt------ ComponentSLIs CronJobsScheduledAnnotation LoadBalancerIPMode PodIndexLabel
                    SizeMemoryBackedVolumes StatefulSetAutoDeletePVC
1111111ttttttttt--- MemoryManager StructuredAuthorizationConfiguration
1111111ttttttttttt- ServiceAccountTokenJTI ServiceAccountTokenNodeBindingValidation
                    ServiceAccountTokenPodNodeInfo
1111tttttt--------- AppArmor AppArmorFields DisableCloudProviders
                    DisableKubeletCloudCredentialProviders JobPodFailurePolicy
                    KubeProxyDrainingTerminatingNodes PDBUnhealthyPodEvictionPolicy
                    PersistentVolumeLastPhaseTransitionTime
1111ttttttt-------- DevicePluginCDIDevices ElasticIndexedJob PodDisruptionConditions
                    StatefulSetStartOrdinal
1111ttttttttttttt-- LogarithmicScaleDown
tttt--------------- APIPriorityAndFairness CSINodeExpandSecret ConsistentHTTPGetHandlers
                    CustomResourceValidationExpressions JobReadyPods ReadWriteOncePod
                    ServiceNodePortStaticSubrange
ttttttt------------ CloudDualStackNodeIPs HPAContainerMetrics KMSv2 KMSv2KDF
                    LegacyServiceAccountTokenCleanUp MinDomainsInPodTopologySpread
                    NewVolumeManagerReconstruction NodeOutOfServiceVolumeDetach PodHostIPs
                    ServerSideApply ServerSideFieldValidation StableLoadBalancerNodeSet
                    ValidatingAdmissionPolicy ZeroLimitedNominalConcurrencyShares
tttttttttt--------- APIListChunking AdmissionWebhookMatchConditions AggregatedDiscoveryEndpoint
                    CPUManager EfficientWatchResumption RemainingItemCount WatchBookmark
tttttttttttttttttt- PodSchedulingReadiness
"""
"""Rows of states, each followed by the gates that have them.

"0" and "1" are the default of a gate that can be set. "f" and "t" mean that it is locked to false
or to true, and "-" that it does not exist.
"""
