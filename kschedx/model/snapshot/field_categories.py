"""The category, such as "label key" or "message", of each string field that a snapshot may have.

`allow_list.py` saves only these fields, so a newly added one cannot leak.
"""

from collections.abc import Mapping
from typing import Final

from kschedx.model.snapshot.texts import TextCategory

_FIELDS_BY_CATEGORY: Final[Mapping[TextCategory, str]] = frozendict() | {
    TextCategory.ADDRESS: """
        ContainerPort.host_ip ServiceSpec.cluster_ip ServiceSpec.external_ips IPBlock.cidr
        IPBlock.excepted
    """,
    TextCategory.ANNOTATIONS: "ObjectMeta.annotations",
    TextCategory.ATTRIBUTE: """
        Device.attributes Device.capacity DeviceConstraint.distinct_attribute
        DeviceConstraint.match_attribute DeviceDerivedAttribute.name
        NodeAllocatableMapping.capacity_key ResourceSliceSpec.partition_type_attribute
    """,
    TextCategory.CAPACITIES: """
        CapacityRequirements.requests DeviceRequestAllocationResult.consumed_capacity
    """,
    TextCategory.CONFIGURATION: "ConfigMap.data",
    TextCategory.CONTAINER: """
        Container.name ContainerExtendedResourceRequest.container_name ContainerStatus.name
        ContainerPolicy.container_name ContainerRecommendation.container_name ContainerMetrics.name
        ResourceMetric.container
    """,
    TextCategory.COUNTS: "PodGroupSpec.min_task_member",
    TextCategory.DISK: """
        AWSElasticBlockStore.volume_id AzureDiskVolume.disk_uri CinderVolume.volume_id
        PersistentCSI.volume_handle PersistentDisk.disk_uri PersistentDisk.volume_id
        PersistentDisk.volume_path PortworxVolume.volume_id VsphereVolume.volume_path
    """,
    TextCategory.DURATION: """
        LifecyclePolicy.timeout PodMetrics.window RolloutPause.duration WaitForPodsReady.timeout
    """,
    TextCategory.DRIVER: """
        AllocatedDeviceStatus.driver CSINodeDriver.name CSIVolume.driver
        DeviceRequestAllocationResult.driver DeviceTaintSelector.driver PersistentCSI.driver
        ResourceSliceSpec.driver StorageClass.provisioner VolumeAttachmentSpec.attacher
    """,
    TextCategory.EXPRESSION: "CELDeviceSelector.expression DeviceDerivedAttribute.expression",
    TextCategory.FACTS: "ObjectMeta.facts",
    TextCategory.FLAVORS: "PodSetAssignment.flavors",
    TextCategory.GATES: "KueueSettings.feature_gates",
    TextCategory.GENERATED_NAME: "ObjectMeta.generate_name",
    TextCategory.GROUP: """
        NodeClassReference.group OwnerReference.api_version ResourceClaimConsumerReference.api_group
        TypedReference.api_group WebhookRule.api_groups PolicyRule.api_groups BackendRef.group
        ScaleTarget.api_version
    """,
    TextCategory.IMAGE: "Container.image ContainerImage.names ImageVolume.reference",
    TextCategory.KEY: """
        CSINodeDriver.topology_keys DeviceTaint.key DeviceToleration.key FlexibleRequirement.key
        LabelSelectorRequirement.key NodeSelectorRequirement.key ObjectMeta.finalizers
        PodAffinityTerm.match_label_keys PodAffinityTerm.mismatch_label_keys
        PodAffinityTerm.topology_key PodSchedulingGate.name SubGroupPolicy.match_label_keys
        Taint.key Toleration.key TopologySelectorLabelRequirement.key
        TopologySpreadConstraint.match_label_keys TopologySpreadConstraint.topology_key
        TopologyRequest.pod_set_slice_required_topology TopologyRequest.preferred
        TopologyRequest.required
    """,
    TextCategory.KIND: """
        NodeClassReference.kind ObjectReference.kind OwnerReference.kind TypedReference.kind
        ScaleTarget.kind WorkloadRef.kind BackendRef.kind IngressResourceBackend.kind
    """,
    TextCategory.LABELS: """
        LabelSelector.match_labels ObjectMeta.labels PodSpec.node_selector
        ReplicationControllerSpec.selector RuntimeClassScheduling.node_selector ServiceSpec.selector
        ResourceFlavorSpec.node_labels
    """,
    TextCategory.MACHINE: "NodeClaimStatus.provider_id NodeSpec.provider_id",
    TextCategory.MESSAGE: """
        Condition.message PodCondition.message PodGroupCondition.message PodGroupCondition.reason
        AdmissionCheckState.message KueueCondition.message NodePoolCondition.message
    """,
    TextCategory.NAME: """
        AllocatedDeviceStatus.device AllocatedDeviceStatus.pool AzureDiskVolume.disk_name
        AdvancedStatefulSetSpec.service_name CloneSetScaleStrategy.pods_to_delete
        CloneSetStatus.current_revision CloneSetStatus.update_revision
        CSIStorageCapacity.storage_class_name ClaimVolume.claim_name ContainerPort.name
        CounterSet.counters CounterSet.name Device.name Device.node_name
        DeviceCounterConsumption.compatibility_groups DeviceCounterConsumption.counter_set
        DeviceCounterConsumption.counters DeviceRequest.name DeviceRequestAllocationResult.device
        DeviceRequestAllocationResult.pool DeviceSubRequest.device_class_name DeviceSubRequest.name
        DeviceTaintSelector.device DeviceTaintSelector.pool ExactDeviceRequest.device_class_name
        Event.reporting_component Event.reporting_instance EventSource.component
        LeaseSpec.holder_identity
        GCEPersistentDisk.pd_name ISCSIVolume.iqn NetworkTopology.highest_tier_name
        NodeClaimStatus.node_name NodeClassReference.name ObjectMeta.name ObjectMeta.namespace
        ObjectReference.name ObjectReference.namespace OwnerReference.name PersistentDisk.disk_name
        PersistentDisk.pd_name PersistentVolumeClaimSpec.storage_class_name
        PersistentVolumeClaimSpec.volume_attributes_class_name PersistentVolumeClaimSpec.volume_name
        PersistentVolumeSpec.storage_class_name PersistentVolumeSpec.volume_attributes_class_name
        PodAffinityTerm.namespaces PodExtendedResourceClaimStatus.resource_claim_name
        PodGroupSpec.priority_class_name PodGroupSpec.queue PodResourceClaim.name
        PodResourceClaim.resource_claim_name PodResourceClaim.resource_claim_template_name
        PodResourceClaimStatus.name PodResourceClaimStatus.resource_claim_name PodSpec.node_name
        PodSpec.priority_class_name PodSpec.runtime_class_name PodSpec.scheduler_name
        PodStatus.nominated_node_name QueueSpec.parent RBDVolume.image RBDVolume.monitors
        RBDVolume.pool ResourceClaimConsumerReference.name ResourceClaimUse.name
        ResourceClaimUse.request ResourcePool.name ResourceSliceSpec.node_name
        ScopedResourceSelectorRequirement.values StatefulSetSpec.service_name
        StatefulSetStatus.current_revision StatefulSetStatus.update_revision SubGroupPolicy.name
        TaskSpec.name TypedReference.name VolcanoJobSpec.priority_class_name VolcanoJobSpec.queue
        VolcanoJobSpec.scheduler_name Volume.name VolumeAttachmentSource.persistent_volume_name
        PodSchedulingGroup.pod_group_name WorkloadPodGroup.name WorkloadReference.name
        WorkloadReference.pod_group WorkloadReference.pod_group_replica_key
        ScaleTarget.name VolumeAttachmentSpec.node_name WorkloadRef.name
        AdmissionCheckRule.name AdmissionCheckRule.on_flavors AdmissionCheckSpec.controller_name
        AdmissionCheckState.name ClusterQueueSpec.cohort_name CohortSpec.parent_name
        FlavorQuotas.name KueueWorkloadSpec.queue_name LocalQueueSpec.cluster_queue PodSet.name
        PodSetAssignment.name QuotaReservation.cluster_queue
        ReclaimablePods.name ResourceFlavorSpec.topology_name
        ServicePort.name ServiceSpec.load_balancer_class Webhook.name
        MatchCondition.name WebhookService.name WebhookService.namespace
        PolicyBindingSpec.policy_name PolicyRule.resource_names BackendRef.name BackendRef.namespace
        BindingSubject.name BindingSubject.namespace IngressResourceBackend.name RoleRef.name
        IngressServiceBackend.name IngressSpec.ingress_class_name IngressTls.secret_name
        MonitorEndpoint.port MonitoredNamespaces.match_names ServiceBackendPort.name
    """,
    TextCategory.NAMES_AND_TIMES: "PodDisruptionBudgetStatus.disrupted_pods",
    TextCategory.NUMBER: """
        AdvancedRollingUpdate.max_unavailable AdvancedStatefulSetSpec.reserve_ordinals
        CloneSetScaleStrategy.max_unavailable CloneSetUpdateStrategy.max_surge
        CloneSetUpdateStrategy.max_unavailable CloneSetUpdateStrategy.partition
        GroupRollingUpdate.max_surge GroupRollingUpdate.max_unavailable
        PodDisruptionBudgetSpec.max_unavailable PodDisruptionBudgetSpec.min_available
        ArgoRolloutStatus.observed_generation BlueGreenStrategy.max_unavailable
        CanaryStrategy.max_surge CanaryStrategy.max_unavailable
        RollingUpdateDaemonSet.max_surge RollingUpdateDaemonSet.max_unavailable
        RollingUpdateDeployment.max_surge RollingUpdateDeployment.max_unavailable
        RollingUpdateStatefulSet.max_unavailable
    """,
    TextCategory.PHRASES: """
        Event.message PodStatus.message Terminated.message Waiting.message WorkloadCondition.message
        VolumeError.message
    """,
    TextCategory.POD_CONDITION: "PodStatus.conditions",
    TextCategory.POLICY: "ValidatingAdmissionPolicy.spec",
    TextCategory.POLICY_EXPRESSION: """
        PolicyExpression.expression PolicyExpression.message PolicyVariable.expression
        PolicyVariable.name
    """,
    TextCategory.PORT: "MonitorEndpoint.target_port NetworkPolicyPort.port ServicePort.target_port",
    TextCategory.QUANTITIES: """
        ResourceTransformation.outputs
        ClaimResources.requests ContainerStatus.allocated_resources Guarantee.resource
        LimitRangeItem.default LimitRangeItem.default_request LimitRangeItem.max
        LimitRangeItem.max_limit_request_ratio LimitRangeItem.min NodeClaimStatus.allocatable
        NodeClaimStatus.capacity NodePoolSpec.limits NodeStatus.allocatable NodeStatus.capacity
        Overhead.pod_fixed PersistentVolumeClaimStatus.capacity PersistentVolumeSpec.capacity
        PodGroupSpec.min_resources PodSpec.overhead PodStatus.allocated_resources
        QueueSpec.capability QueueSpec.deserved QueueStatus.allocated ResourceQuotaSpec.hard
        ResourceQuotaStatus.hard ResourceQuotaStatus.used ResourceRequirements.limits
        ResourceRequirements.requests
        PodSetAssignment.resource_usage
        ContainerPolicy.max_allowed ContainerPolicy.min_allowed ContainerRecommendation.target
        ContainerRecommendation.uncapped_target ContainerRecommendation.upper_bound
        ContainerMetrics.usage
    """,
    TextCategory.REQUEST: """
        ContainerExtendedResourceRequest.request_name DeviceConstraint.requests
        DeviceRequestAllocationResult.request
    """,
    TextCategory.RESOURCE: """
        ContainerExtendedResourceRequest.resource_name Device.node_allocatable_resources
        DeviceClassSpec.extended_resource_name ResourceClaimConsumerReference.resource
        FlavorResource.name ResourceGroup.covered_resources
        ResourceSettings.exclude_resource_prefixes ResourceTransformation.input
        ResourceTransformation.multiply_by ContainerPolicy.controlled_resources ResourceMetric.name
    """,
    TextCategory.REVISION: "ObjectMeta.resource_version",
    TextCategory.STRING: "DeviceAttribute.string_value DeviceAttribute.string_values",
    TextCategory.TIME: """
        AllocationResult.allocation_timestamp DeviceTaint.time_added ObjectMeta.creation_timestamp
        ArgoRolloutSpec.restart_at ArgoRolloutStatus.restarted_at PauseCondition.start_time
        Event.event_time Event.last_timestamp EventSeries.last_observed_time
        ObjectMeta.deletion_timestamp PodCondition.last_transition_time
        JobStatus.start_time PodGroupCondition.last_transition_time PodStatus.start_time
        NodeCondition.last_heartbeat_time
        NodePoolCondition.last_transition_time
        NodeCondition.last_transition_time WorkloadCondition.last_transition_time
        AdmissionCheckState.last_transition_time KueueCondition.last_transition_time
        LeaseSpec.renew_time RequeueState.requeue_at Terminated.finished_at PodMetrics.timestamp
    """,
    TextCategory.UID: """
        AllocatedDeviceStatus.share_id DeviceRequestAllocationResult.share_id ObjectMeta.uid
        ObjectReference.uid OwnerReference.uid ResourceClaimConsumerReference.uid
    """,
    TextCategory.VALUE: """
        ArgoRolloutStatus.current_pod_hash ArgoRolloutStatus.stable_rs
        BlueGreenStatus.active_selector WeightDestination.pod_template_hash
        DeviceTaint.value DeviceToleration.value FlexibleRequirement.values
        LabelSelectorRequirement.values NodeSelectorRequirement.values Subnet.zone Taint.value
        Toleration.value TopologySelectorLabelRequirement.values
    """,
    TextCategory.VERSION: """
        DeviceAttribute.version_value DeviceAttribute.version_values NodeSystemInfo.kubelet_version
    """,
    TextCategory.WORD: """
        AzureDiskVolume.kind ClaimRetentionPolicy.when_deleted ClaimRetentionPolicy.when_scaled
        BudgetCondition.reason BudgetCondition.type HealthStatus.health
        AdvancedRollingUpdate.pod_update_policy AdvancedStatefulSetSpec.pod_management_policy
        AdvancedUpdateStrategy.type CloneSetUpdateStrategy.type GroupRolloutStrategy.type
        LeaderWorkerSetSpec.startup_policy LeaderWorkerTemplate.restart_policy
        NodePoolCondition.reason NodePoolCondition.status NodePoolCondition.type
        Condition.reason Condition.status Condition.type Container.restart_policy
        ContainerPort.protocol ContainerRestartRule.action DaemonSetUpdateStrategy.type
        VerticalAutoscalerCondition.status VerticalAutoscalerCondition.type
        DeploymentStrategy.type Device.binding_conditions Device.binding_failure_conditions
        DeviceCondition.reason DeviceCondition.status DeviceCondition.type
        DeviceRequestAllocationResult.binding_conditions
        DeviceRequestAllocationResult.binding_failure_conditions
        DeviceRequestAllocationResult.skip_node_operations DeviceSubRequest.allocation_mode
        DeviceTaint.effect DeviceToleration.effect DeviceToleration.operator
        Event.reason Event.type ExactDeviceRequest.allocation_mode FlexibleRequirement.operator
        LabelSelectorRequirement.operator LimitRangeItem.type NetworkTopology.mode
        NodeCondition.message NodeCondition.reason NodeCondition.status NodeCondition.type
        NodeSelectorRequirement.operator NodeStatus.declared_features PersistentDisk.kind
        PersistentVolumeClaimSpec.access_modes PersistentVolumeClaimSpec.volume_mode
        PersistentVolumeClaimStatus.phase PersistentVolumeSpec.access_modes
        PersistentVolumeSpec.persistent_volume_reclaim_policy PersistentVolumeSpec.volume_mode
        PersistentVolumeStatus.phase PodCertificateProjection.key_type PodCondition.reason
        PodCondition.status PodCondition.type PodDisruptionBudgetSpec.unhealthy_pod_eviction_policy
        PodGroupCondition.status PodGroupCondition.type PodGroupStatus.phase
        PodSpec.preemption_policy PodSpec.restart_policy PodStatus.phase PodStatus.reason
        PodStatus.resize PriorityClass.preemption_policy QueueStatus.state ResourceQuotaSpec.scopes
        ResourceSliceSpec.skip_node_operations ScopedResourceSelectorRequirement.operator
        ReplicaProgressThreshold.type WorkloadRef.scale_down
        ScopedResourceSelectorRequirement.scope_name SeccompProfile.type
        CgroupOptions.mount_mode PodSpec.pod_network
        StatefulSetSpec.pod_management_policy StatefulSetUpdateStrategy.type
        StorageClass.reclaim_policy StorageClass.volume_binding_mode Taint.effect Toleration.effect
        Toleration.operator TopologySpreadConstraint.node_affinity_policy
        TopologySpreadConstraint.node_taints_policy TopologySpreadConstraint.when_unsatisfiable
        VolcanoJobState.phase VolumeMount.bind_mount_options Waiting.reason WorkloadCondition.reason
        WorkloadCondition.status WorkloadCondition.type
        LifecyclePolicy.action LifecyclePolicy.event LifecyclePolicy.events
        ExitCodes.operator FailureCondition.type FailureRule.action JobSpec.pod_replacement_policy
        CronJobSpec.concurrency_policy GenericStatus.phase Terminated.reason
        AdmissionCheckState.state AdmissionScope.admission_mode BorrowWithinCohort.policy
        ClusterQueuePreemption.reclaim_within_cohort ClusterQueuePreemption.within_cluster_queue
        ClusterQueueSpec.queueing_strategy ClusterQueueSpec.stop_policy FlavorFungibility.preference
        FlavorFungibility.when_can_borrow FlavorFungibility.when_can_preempt KueueCondition.reason
        KueueCondition.status KueueCondition.type LocalQueueSpec.stop_policy
        FairSharingSettings.preemption_strategies Integrations.frameworks
    RequeuingStrategy.timestamp
        ResourceSettings.quota_check_strategy ResourceTransformation.strategy
        ServicePort.protocol ServiceSpec.external_traffic_policy ServiceSpec.ip_families
        ServiceSpec.type Webhook.failure_policy WebhookRule.operations WebhookRule.resources
        WebhookRule.scope PolicyRule.operations PolicyRule.resources PolicyRule.scope
        PolicyBindingSpec.validation_actions BindingSubject.kind RoleRef.kind
        NetworkPolicyPort.protocol NetworkPolicySpec.policy_types
        ContainerPolicy.controlled_values ContainerPolicy.mode UpdatePolicy.update_mode
    """,
}
"""The string fields of each category, as "Type.field", separated by whitespace."""
FIELD_CATEGORIES: Final = frozendict() | {
    field: category for category, fields in _FIELDS_BY_CATEGORY.items() for field in fields.split()
}
"""The category of each string field, keyed by "Type.field".

If the field is a map of objects, the category applies to the map's keys.
"""
