"""The messages of Karpenter's events, made from the replay's reasons, and their names in the judge.

Upstream: sigs.k8s.io/karpenter pkg/controllers/provisioning/scheduling/{nodeclaim,topology,
scheduler}.go, pkg/scheduling/{requirements,taints}.go, pkg/utils/resources/resources.go (v1.15.0).
Differences: parts that upstream prints in random order are sorted. A sum is printed in the unit of
its first non-zero term.
"""

import json
from collections.abc import Iterable, Mapping
from functools import reduce
from typing import Final

from kschedx.model.api.pod import Pod
from kschedx.model.api.quantity import CPU, PODS, format_as_stored, suffix_of
from kschedx.replay.autoscalers.karpenter import refusals, room
from kschedx.replay.autoscalers.karpenter import upstream_messages as messages
from kschedx.replay.autoscalers.karpenter.refusals import NodePoolRefusal, NoDomain, NoInstanceType
from kschedx.replay.autoscalers.karpenter.upstream_messages import refusal_text, requirement_text

_MAX_COUNTS_SHOWN: Final = 25
_CPU_LOOKS_LIKE_A_TYPO: Final = 10**9
"""The CPU request at which Karpenter suspects a typo, in millicores (a million cores)."""
_TOO_LARGE: Final = "no instance type has enough resources"

_KINDS: Final = {
    refusals.Untolerated: "taint",
    refusals.UnknownLabel: "requirements",
    refusals.Clashes: "topology",
    refusals.NoDomain: "topology",
    refusals.TooManyVolumes: "volumeLimit",
    refusals.NoInstanceType: "instanceTypes",
    refusals.Postponed: "reservedCapacity",
    refusals.MinValuesNotMet: "minValues",
}
_GENERAL_KINDS: Final = {
    messages.NO_NODE_POOLS: "noNodePools",
    messages.NO_USABLE_POOL: "noInstanceTypes",
    messages.DEVICE_CLAIMS: "dynamicResources",
}


def kind_of(reason: NodePoolRefusal) -> str:
    match reason:
        case refusals.Incompatible():
            return "volumeTopology" if reason.is_about_volumes else "requirements"
        case refusals.LimitReached():
            return "nodeLimit" if reason.is_node_limit else "limits"
        case refusals.GeneralRefusal():
            return _GENERAL_KINDS[reason]
    return _KINDS[type(reason)]


def texts_of(reason: NodePoolRefusal, pod: Pod) -> list[str]:
    """Karpenter's messages for this reason, which it joins with "; "."""
    if isinstance(reason, refusals.Untolerated):
        return [f"did not tolerate taint (taint={taint})" for taint in reason.taints]
    return [_text(reason, pod)]


def _text(reason: NodePoolRefusal, pod: Pod) -> str:
    match reason:
        case refusals.Clashes():
            return "; ".join(map(_clash, reason.clashes))
        case refusals.Incompatible():
            volume = "volume " if reason.is_about_volumes else ""
            return f"incompatible {volume}requirements, {_text(reason.reason, pod)}"
        case NoDomain():
            return _no_domain(reason)
        case refusals.LimitReached():
            problem = (
                "node limits have been exhausted"
                if reason.is_node_limit
                else "all available instance types exceed limits"
            )
            return f"{problem} for nodepool (NodePool={reason.node_pool})"
        case refusals.TooManyVolumes():
            details = (
                f" (provisioner={reason.driver}, volume-count={reason.volumes}, "
                f"volume-limit={reason.limit})"
            )
            text = "would exceed volume limit for all instance type options"
            return text + details if reason.driver else text
        case NoInstanceType():
            return _no_instance_type(reason, pod)
        case refusals.Postponed():
            return reason.reason
    return refusal_text(reason)


def _clash(clash: refusals.Clash) -> str:
    wanted, offered = requirement_text(clash.wanted), requirement_text(clash.offered)
    return f"key {clash.label}, {wanted} not in {offered}"


def _no_domain(reason: NoDomain) -> str:
    shown = [f"{domain}: {reason.counts[domain]}" for domain in sorted(reason.counts)]
    counts = ", ".join(shown[:_MAX_COUNTS_SHOWN])
    if len(shown) > _MAX_COUNTS_SHOWN:
        counts += f" and {len(shown) - _MAX_COUNTS_SHOWN} other(s)"
    return (
        f"unsatisfiable topology constraint for {reason.rule}, key={reason.topology_key} (counts = "
        f"{counts}, podDomains = {requirement_text(reason.pod_domains)}, "
        f"nodeDomains = {requirement_text(reason.node_domains)}"
    )


def _no_instance_type(reason: NoInstanceType, pod: Pod) -> str:
    requirements = ", ".join(sorted(map(requirement_text, reason.requirements.values())))
    problem = _problem(reason)
    typo = problem == _TOO_LARGE and reason.requests.get(CPU, 0) >= _CPU_LOOKS_LIKE_A_TYPO
    return (
        f"{problem}, requirements={requirements}, resources={_resources(reason, pod)}"
        f"{' (CPU request >= 1 Million, m vs M typo?)' if typo else ''}"
    )


def _problem(reason: NoInstanceType) -> str:
    if reason.unmet_min_values:
        labels = " ".join(reason.unmet_min_values)
        return f"minValues requirement is not met for label(s) (label(s)=[{labels}])"
    tests = reason.passed_checks
    never = [
        test
        for test, passed in (
            ("met the scheduling requirements", tests.requirements_met),
            ("had enough resources", tests.fits),
            ("had a required offering", tests.has_offering),
        )
        if not passed
    ]
    if len(never) > 1:
        return f"no instance type {' or '.join(never)}"
    if never:
        return _TOO_LARGE if tests.requirements_met else "no instance type met all requirements"
    if tests.fits_and_offering:
        return (
            "no instance type which had enough resources and the required offering met the "
            "scheduling requirements"
        )
    if tests.requirements_and_offering:
        return (
            "no instance type which met the scheduling requirements and the required offering "
            "had the required resources"
        )
    return "no instance type met the requirements/resources/offering tuple"


def _resources(reason: NoInstanceType, pod: Pod) -> str:
    """The needed resources, as a range if the DaemonSet overhead varies by type."""
    units = _units([*(daemon for group in reason.daemons for daemon in group), pod])
    overheads = [room.total(*map(room.requests_of, group)) for group in reason.daemons if group]
    if not overheads:
        return _show(reason.requests, units)
    low = _show(room.total(reduce(room.smallest, overheads), reason.requests), units)
    high = _show(room.total(room.largest(overheads), reason.requests), units)
    return low if low == high else f"min={low}, max={high}"


def _units(pods: Iterable[Pod]) -> dict[str, str]:
    """The first suffix that these pods use for each resource."""
    units = {PODS: "e1"}
    for spec in (pod.spec for pod in pods):
        requests = (
            container.resources.requests for container in (*spec.containers, *spec.init_containers)
        )
        for amounts in (*requests, spec.overhead):
            for name, written in amounts.items():
                units.setdefault(name, suffix_of(written))
    return units


def _show(amounts: Mapping[str, int], units: Mapping[str, str]) -> str:
    texts = {name: format_as_stored(amounts[name], units.get(name, "")) for name in sorted(amounts)}
    return json.dumps(texts, separators=(",", ":"))
