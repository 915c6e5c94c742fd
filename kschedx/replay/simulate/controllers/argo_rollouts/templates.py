"""The pod templates of a Rollout's ReplicaSets, which Argo Rollouts derives from the Rollout's.

Upstream: argo-rollouts utils/replicaset/replicaset.go GenerateReplicaSetAffinity (v1.10.2).
Differences: pods keep the labels of canaryMetadata or previewMetadata after a promotion.
"""

from kschedx.base.record import replace
from kschedx.model.api.meta import LabelSelector, LabelSelectorRequirement, ObjectMeta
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
from kschedx.model.cluster.placement import HOSTNAME
from kschedx.model.snapshot.admission.defaults import template_defaults


def set_template(item: ArgoRollout, revision: str, stable: str) -> PodTemplate:
    """Return the template of the new ReplicaSet.

    `revision` is its hash, and `stable` the stable one's.
    """
    template = template_defaults(item.template)
    is_stable = stable in ("", revision)
    extra = _role_metadata(item)[is_stable]
    metadata = replace(
        template.metadata,
        labels={**template.metadata.labels, **extra.labels, ROLLOUT_HASH_LABEL: revision},
        annotations={**template.metadata.annotations, **extra.annotations},
    )
    apart = item.settings.anti_affinity
    if apart is None or is_stable:
        return replace(template, metadata=metadata)
    of_stable = LabelSelectorRequirement(ROLLOUT_HASH_LABEL, "In", (stable,))
    term = PodAffinityTerm(
        HOSTNAME, LabelSelector(match_expressions=(of_stable,)), (item.namespace,)
    )
    affinity = template.spec.affinity or Affinity()
    terms = affinity.pod_anti_affinity or PodAffinity()
    if apart.preferred is not None:
        weighted = WeightedPodAffinityTerm(apart.preferred.weight, term)
        terms = replace(terms, preferred=(*terms.preferred, weighted))
    elif apart.required is not None:
        terms = replace(terms, required=(*terms.required, term))
    spec = replace(template.spec, affinity=replace(affinity, pod_anti_affinity=terms))
    return PodTemplate(metadata=metadata, spec=spec)


def comparable(template: PodTemplate, item: ArgoRollout) -> PodTemplate:
    """Return a template in a form that is equal for a Rollout and for the ReplicaSet made from it.

    The controller adds labels and an anti-affinity term. The API server adds defaults and rewrites
    amounts, but only in the ReplicaSet.
    """
    template = template_defaults(template)
    roles = _role_metadata(item)
    added = {ROLLOUT_HASH_LABEL}.union(*({*role.labels, *role.annotations} for role in roles))
    metadata = ObjectMeta(
        labels={k: v for k, v in template.metadata.labels.items() if k not in added},
        annotations={k: v for k, v in template.metadata.annotations.items() if k not in added},
    )
    spec = template.spec
    affinity = spec.affinity or Affinity()
    terms = affinity.pod_anti_affinity or PodAffinity()
    terms = PodAffinity(
        tuple(term for term in terms.required if not _is_added(term)),
        tuple(term for term in terms.preferred if not _is_added(term.pod_affinity_term)),
    )
    spec = replace(
        spec,
        affinity=replace(affinity, pod_anti_affinity=terms),
        containers=tuple(map(_with_canonical_amounts, spec.containers)),
        init_containers=tuple(map(_with_canonical_amounts, spec.init_containers)),
    )
    return PodTemplate(metadata=metadata, spec=spec)


def _role_metadata(item: ArgoRollout) -> tuple[ObjectMeta, ObjectMeta]:
    """Return the extra labels and annotations of new pods, and those of stable pods."""
    new = item.canary.canary_metadata
    stable = item.canary.stable_metadata
    if (blue_green := item.spec.strategy.blue_green) is not None:
        new = blue_green.preview_metadata
        stable = blue_green.active_metadata
    return new or ObjectMeta(), stable or ObjectMeta()


def _is_added(term: PodAffinityTerm) -> bool:
    rules = term.label_selector.match_expressions if term.label_selector is not None else ()
    return any(rule.key == ROLLOUT_HASH_LABEL and rule.operator == "In" for rule in rules)


def _with_canonical_amounts(container: Container) -> Container:
    stated = container.resources
    resources = replace(
        stated,
        requests={name: canonical_quantity(amount) for name, amount in stated.requests.items()},
        limits={name: canonical_quantity(amount) for name, amount in stated.limits.items()},
    )
    return replace(container, resources=resources)
