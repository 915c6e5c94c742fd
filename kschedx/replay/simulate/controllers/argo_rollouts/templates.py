"""Builds and compares the pod templates of an Argo Rollout's ReplicaSets.

Argo Rollouts does not copy the Rollout's template as it is. It adds a hash label, labels for the
role of the pods (new or stable), and optionally an anti-affinity that keeps new pods off the nodes
of stable ones. The simulated controller adds the same, since that can make a new pod Pending. It
ignores these additions when it looks for the ReplicaSet that has a given template.

Upstream: argo-rollouts utils/replicaset/replicaset.go GenerateReplicaSetAffinity (v1.10.2).
Differences: pods keep the labels of canaryMetadata or previewMetadata after a promotion.
"""

from kschedx.base.record import replace
from kschedx.model.api.meta import LabelSelector, LabelSelectorRequirement
from kschedx.model.api.pod import (
    Affinity,
    Container,
    PodAffinity,
    PodAffinityTerm,
    PodTemplate,
    WeightedPodAffinityTerm,
)
from kschedx.model.api.quantity import canonical_quantity
from kschedx.model.api.workloads.argo_rollout import ArgoRollout
from kschedx.model.api.workloads.workload import ROLLOUT_HASH_LABEL
from kschedx.model.cluster.scheduling.placement import HOSTNAME
from kschedx.model.snapshot.admission.defaults import template_defaults


def replica_set_template(item: ArgoRollout, revision: str, stable: str) -> PodTemplate:
    """Return the pod template for the ReplicaSet of the Rollout's present template.

    `revision` is the hash of that ReplicaSet. `stable` is the hash of the stable ReplicaSet, or
    empty if there is none yet.
    """
    template = template_defaults(item.template)
    is_stable = stable in ("", revision)
    new_metadata, stable_metadata = item.role_metadata
    extra = stable_metadata if is_stable else new_metadata
    metadata = replace(
        template.metadata,
        labels={**template.metadata.labels, **extra.labels, ROLLOUT_HASH_LABEL: revision},
        annotations={**template.metadata.annotations, **extra.annotations},
    )
    anti_affinity = item.strategy_settings.anti_affinity
    if anti_affinity is None or is_stable:
        return replace(template, metadata=metadata)

    has_stable_hash = LabelSelectorRequirement(ROLLOUT_HASH_LABEL, "In", (stable,))
    stable_pods = LabelSelector(match_expressions=(has_stable_hash,))
    term = PodAffinityTerm(HOSTNAME, stable_pods, (item.namespace,))
    affinity = template.spec.affinity or Affinity()
    terms = affinity.pod_anti_affinity or PodAffinity()
    if anti_affinity.preferred is not None:
        weighted = WeightedPodAffinityTerm(anti_affinity.preferred.weight, term)
        terms = replace(terms, preferred=(*terms.preferred, weighted))
    elif anti_affinity.required is not None:
        terms = replace(terms, required=(*terms.required, term))
    spec = replace(template.spec, affinity=replace(affinity, pod_anti_affinity=terms))
    return PodTemplate(metadata=metadata, spec=spec)


def comparable_template(template: PodTemplate, item: ArgoRollout) -> PodTemplate:
    """Return a template in a form that is equal for a Rollout and for the ReplicaSet made from it.

    The controller adds labels and an anti-affinity term. The API server adds defaults and rewrites
    amounts, but only in the ReplicaSet.
    """
    template = item.without_controller_additions(template_defaults(template))
    spec = replace(
        template.spec,
        containers=tuple(map(_with_canonical_amounts, template.spec.containers)),
        init_containers=tuple(map(_with_canonical_amounts, template.spec.init_containers)),
    )
    return replace(template, spec=spec)


def _with_canonical_amounts(container: Container) -> Container:
    """Return the container with its amounts as the API server writes them: "0.5" as "500m"."""
    written = container.resources
    resources = replace(
        written,
        requests={name: canonical_quantity(amount) for name, amount in written.requests.items()},
        limits={name: canonical_quantity(amount) for name, amount in written.limits.items()},
    )
    return replace(container, resources=resources)
