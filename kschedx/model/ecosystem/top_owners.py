"""Rules that find a pod's top-level owner from its labels, and the names of all known owner kinds.

A fix for a pod must name the custom resource that the user edits. Owner references do not always
lead there: those of a Kafka pod end at a StrimziPodSet, and only a label names its KafkaNodePool.
"""

from typing import Final

from kschedx.base.record import Record
from kschedx.base.words import kind_spellings
from kschedx.model.ecosystem.operators import OWNER_KINDS


class TopOwnerRule(Record):
    """A rule that uses a pod label to find the custom resource that the pod belongs to.

    It is needed where owner references do not lead to that resource. For example, the label
    strimzi.io/pool-name names the pod's KafkaNodePool.
    """

    last_owner_kinds: tuple[str, ...]
    """The rule applies if the pod's chain of owner references ends at one of these kinds."""
    label: str
    """The pod label whose value is the name of the top-level owner."""
    group: str
    """The API group of the top-level owner."""
    kind: str
    """The kind of the top-level owner."""
    required_label: tuple[str, str] | None = None
    """A further label, as (key, value), that the pod must have for the rule to apply."""
    same_name: bool = False
    """Whether the top-level owner's name comes from the last owner reference, not from the label.

    For example, a KubeVirt VirtualMachine has the same name as its VirtualMachineInstance.
    """


TOPS_BY_LABEL: Final = (
    TopOwnerRule(("StrimziPodSet",), "strimzi.io/pool-name", "kafka.strimzi.io", "KafkaNodePool"),
    *(
        TopOwnerRule(
            ("StrimziPodSet",),
            "strimzi.io/cluster",
            "kafka.strimzi.io",
            kind,
            ("strimzi.io/kind", kind),
        )
        for kind in ("Kafka", "KafkaConnect", "KafkaMirrorMaker2")
    ),
    TopOwnerRule(
        ("StatefulSet",), "cluster-name", "acid.zalan.do", "postgresql", ("application", "spilo")
    ),
    TopOwnerRule(
        ("StatefulSet",),
        "elasticsearch.k8s.elastic.co/cluster-name",
        "elasticsearch.k8s.elastic.co",
        "Elasticsearch",
    ),
    TopOwnerRule(
        ("Revision",), "serving.kserve.io/inferenceservice", "serving.kserve.io", "InferenceService"
    ),
    TopOwnerRule(("Revision",), "serving.knative.dev/service", "serving.knative.dev", "Service"),
    TopOwnerRule(
        ("Pod",), "sparkoperator.k8s.io/app-name", "sparkoperator.k8s.io", "SparkApplication"
    ),
    TopOwnerRule(
        ("Pod", "StatefulSet"),
        "leaderworkerset.sigs.k8s.io/name",
        "leaderworkerset.x-k8s.io",
        "LeaderWorkerSet",
    ),
    TopOwnerRule(
        ("EphemeralRunner",),
        "actions.github.com/scale-set-name",
        "actions.github.com",
        "AutoscalingRunnerSet",
    ),
    TopOwnerRule(
        ("VirtualMachineInstance",),
        "vm.kubevirt.io/name",
        "kubevirt.io",
        "VirtualMachine",
        same_name=True,
    ),
)
"""The rules that find a pod's top-level owner from its labels. The first match applies."""

OTHER_OWNERS: Final = frozendict() | {
    "actions.github.com": ("EphemeralRunnerSet",),
    "apps.openshift.io": ("DeploymentConfig",),
    "cassandra.datastax.com": ("CassandraDatacenter",),
    "core.strimzi.io": (),
    "monitoring.coreos.com": ("PrometheusAgent", "ThanosRuler"),
    "serving.knative.dev": ("Configuration",),
    "tekton.dev": ("PipelineRun",),
}
"""Further well-known kinds that own pods, by API group. kschedx does not know their fields."""
SHORT_NAMES: Final = frozendict() | {"dc": "deploymentconfig"}
"""The short names that kubectl accepts for kinds in `OTHER_OWNERS`, each with its full name."""
PUBLIC_OWNERS: Final = frozenset(
    {
        *(word for key in OWNER_KINDS for word in key),
        *(
            word
            for rule in TOPS_BY_LABEL
            for word in (rule.group, rule.kind, *rule.last_owner_kinds)
        ),
        *(word for group, kinds in OTHER_OWNERS.items() for word in (group, *kinds)),
    }
)
"""The API groups and kinds of all known owners. A redacted snapshot keeps them."""


def group_of_owner(word: str) -> str:
    """Return the API group of the kind in `OTHER_OWNERS` that `word` names; empty if none.

    `word` is spelled as on a kubectl command line, such as "pipelineruns".
    """
    for group, kinds in OTHER_OWNERS.items():
        if any(word in kind_spellings(kind) for kind in kinds):
            return group
    return ""
