"""Which pods a policy of Cilium or Calico selects. Their rules are not evaluated.

Such a policy denies all that it does not allow, even if it has only rules that deny. So writing one
is a doubt. It can also allow what a NetworkPolicy does not.
"""

import re
from collections.abc import Iterator, Mapping
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.detection.links.policy_rules import Labels, Pods
from kschedx.model.api.meta import LabelSelector, Object
from kschedx.model.api.network_policies import (
    CalicoGlobalNetworkPolicy,
    CalicoNetworkPolicy,
    CalicoPolicy,
    CiliumClusterwideNetworkPolicy,
    CiliumNetworkPolicy,
    CiliumPolicy,
)

NAMESPACED_KINDS: Final[tuple[type[Object], ...]] = (CiliumNetworkPolicy, CalicoNetworkPolicy)
CLUSTER_KINDS: Final[tuple[type[Object], ...]] = (
    CiliumClusterwideNetworkPolicy,
    CalicoGlobalNetworkPolicy,
)
_CILIUM_NAMESPACE: Final = "io.kubernetes.pod.namespace"
_CALICO_NAMESPACE: Final = "projectcalico.org/namespace"
_ADDED_PREFIXES: Final = ("io.cilium.", "projectcalico.org/")
"""The beginnings of the other labels that the plugins add, such as that of the ServiceAccount."""
_CALICO_EQUALITY: Final = re.compile(r"""\s*([\w./-]+)\s*==\s*['"]([^'"]*)['"]\s*""")


def may_select(policy: Object, pods: Pods) -> bool:
    """Return False if a policy of Cilium or Calico surely does not select these pods."""
    if isinstance(policy, NAMESPACED_KINDS) and policy.namespace != pods.namespace:
        return False
    namespace = dict.fromkeys((_CILIUM_NAMESPACE, _CALICO_NAMESPACE), pods.namespace)
    labels = Labels({**pods.labels.values, **namespace}, pods.labels.are_complete)
    return any(labels.match(selector) is not False for selector in _selectors(policy))


def _selectors(policy: Object) -> Iterator[LabelSelector]:
    """Yield selectors that match at least the pods of a policy."""
    if isinstance(policy, CiliumPolicy):
        for rule in filter(None, (policy.spec, *policy.specs)):
            if rule.endpoint_selector is not None:
                yield _for_pod_labels(rule.endpoint_selector)
    elif isinstance(policy, CalicoPolicy):
        yield _for_pod_labels(LabelSelector(_required_labels(policy.spec.selector)))


def _required_labels(expression: str) -> dict[str, str]:
    """Return the labels of a Calico selector such as "a == 'b' && c == 'd'"; none for any other."""
    terms = [_CALICO_EQUALITY.fullmatch(term) for term in expression.split("&&")]
    return {term[1]: term[2] for term in terms if term} if all(terms) else {}


def _for_pod_labels(selector: LabelSelector) -> LabelSelector:
    """Drop Cilium's prefixes, as in k8s:app, and the requirements for labels that are not known."""
    labels: Mapping[str, str] = {_key(key): value for key, value in selector.match_labels.items()}
    expressions = (replace(each, key=_key(each.key)) for each in selector.match_expressions)
    return LabelSelector(
        {key: value for key, value in labels.items() if _is_known(key)},
        tuple(each for each in expressions if _is_known(each.key)),
    )


def _key(key: str) -> str:
    return key.removeprefix("k8s:").removeprefix("any:")


def _is_known(key: str) -> bool:
    return key == _CALICO_NAMESPACE or not key.startswith(_ADDED_PREFIXES)
