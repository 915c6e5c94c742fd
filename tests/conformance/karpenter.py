"""Karpenter's decisions in the judge's form: `python -m tests.conformance.karpenter < cases.jsonl`.

A case is {"id", "objects": [...], "instanceTypes": [...], "args": [...]}. The verdict has one
outcome; where Karpenter picks at random, it is one that Karpenter has shown.
"""

import sys
from collections.abc import Sequence
from typing import Any

import msgspec

from kschedx.model.api.karpenter import InstanceType
from kschedx.model.api.pod import Pod
from kschedx.model.ecosystem.karpenter import CAPACITY_TYPE, INITIALIZED, INSTANCE_TYPE, REGISTERED
from kschedx.replay.autoscalers.karpenter.machines import (
    UNPRICED,
    parse_instance_type,
    sort_by_price,
)
from kschedx.replay.autoscalers.karpenter.planned import PlannedNode
from kschedx.replay.autoscalers.karpenter.provisioner import KarpenterSettings, Plan, Provisioner
from kschedx.replay.autoscalers.karpenter.refusals import (
    NodePoolRefusals,
    NoInstanceType,
    PassedChecks,
)
from kschedx.replay.autoscalers.karpenter.requirements import (
    KarpenterRequirement,
    exact_requirement,
    intersect_requirements,
)
from kschedx.replay.autoscalers.karpenter.upstream_messages import refusal_text
from tests.conformance.karpenter_messages import kind_of, texts_of
from tests.loading import read_text


class Case(msgspec.Struct, rename="camel"):
    """One line of a case file."""

    id: str
    objects: list[msgspec.Raw]
    instance_types: list[InstanceType] = []
    args: list[str] = []


_DECODER = msgspec.json.Decoder(Case)


def replay_line(line: bytes) -> dict[str, Any]:
    """The verdict on one case."""
    case = _DECODER.decode(line)
    content = b"[" + b",".join(map(bytes, case.objects)) + b"]"
    snapshot = read_text(content, complete=True)
    settings = KarpenterSettings(
        respect_preferences="--preference-policy=Ignore" not in case.args,
        strict_min_values="--min-values-policy=BestEffort" not in case.args,
    )
    found = Provisioner(tuple(map(parse_instance_type, case.instance_types)), settings).plan(
        snapshot
    )
    before = snapshot.all(Pod)
    placed = [pod for pods in found.pods_by_existing_node.values() for pod in pods]
    placed += [pod for node in found.new_nodes for pod in node.pods]
    relaxed = {pod.key: given_up for pod in placed if (given_up := _given_up(before[pod.key], pod))}
    outcome = {
        "existing": {
            node: sorted(p.key for p in pods) for node, pods in found.pods_by_existing_node.items()
        },
        "new": [
            _new_node(node, _shares_relaxation(node, found.new_nodes)) for node in found.new_nodes
        ],
        "errors": {
            pod: _error(refused, before[pod]) for pod, refused in found.refusals_by_pod.items()
        },
        "relaxed": relaxed,
    }
    return {
        "id": case.id,
        "notSynced": found.waits_for_launch or None,
        "nodePools": list(found.node_pools),
        "skippedNodePools": {name: _why_skipped(name, found) for name in found.skip_reason_by_pool},
        "rejected": found.rejected,
        "notConsidered": list(found.not_considered),
        "outcomes": [outcome],
    }


def _why_skipped(name: str, found: Plan) -> str:
    if name not in found.unmet_min_values:
        return found.skip_reason_by_pool[name]
    labels = " ".join(found.unmet_min_values[name])
    unmet = f"minValues requirement is not met for label(s) (label(s)=[{labels}])"
    return f"{found.skip_reason_by_pool[name]}: {unmet}"


def _shares_relaxation(node: PlannedNode, planned: Sequence[PlannedNode]) -> bool:
    """Karpenter's annotation is one for all new nodes of a NodePool: the last one decides."""
    same = [other for other in planned if other.template is node.template]
    return max(same, key=lambda other: other.host).min_values_relaxed


def _new_node(node: PlannedNode, relaxed_choice: bool) -> dict[str, Any]:
    machines = sort_by_price(node.instance_types, node.requirements)
    price = machines[0].price(node.requirements)
    verdict = {
        "nodePool": node.template.name,
        "pods": sorted(pod.key for pod in node.pods),
        "instanceTypes": [machine.name for machine in machines],
        "price": 3.4028234663852886e38 if price == UNPRICED else price,
        "requirements": {
            requirement.key: _terms(requirement)
            for requirement in _claim_requirements(node)
            if requirement.key not in (REGISTERED, INITIALIZED)
        },
        "requests": {name: f"{value}m" for name, value in node.requests.items()},
    }
    return verdict | ({"minValuesRelaxed": True} if relaxed_choice else {})


def _claim_requirements(node: PlannedNode) -> list[KarpenterRequirement]:
    """The requirements of the NodeClaim that Karpenter would create."""
    capacity_types = {
        value
        for machine in node.instance_types
        for offering in machine.offerings
        if offering.launchable and offering.is_compatible(node.requirements)
        for value in offering.requirements[CAPACITY_TYPE].values
    }
    more = [exact_requirement(INSTANCE_TYPE, *(machine.name for machine in node.instance_types))]
    if capacity_types:
        more.append(exact_requirement(CAPACITY_TYPE, *capacity_types))
    return list(intersect_requirements(node.requirements, more).values())


def _terms(requirement: KarpenterRequirement) -> list[str]:
    """The requirement as it would appear in a NodeClaim: ["In a,b"], or one text for each bound."""
    choice = f" (minValues {requirement.min_values})" if requirement.min_values is not None else ""
    bounds = (("Gte", requirement.at_least), ("Lte", requirement.at_most))
    terms = [f"{operator}{choice} {n}" for operator, n in bounds if n is not None]
    return terms or [
        f"{requirement.operator}{choice} {','.join(sorted(requirement.values))}".strip()
    ]


def _error(refused: NodePoolRefusals, pod: Pod) -> dict[str, Any]:
    if refused.for_all_pools is not None:
        return {"text": refusal_text(refused.for_all_pools), "kind": kind_of(refused.for_all_pools)}
    by_pool = []
    for name, reason in refused.by_pool.items():
        entry: dict[str, Any] = {
            "nodePool": name,
            "kind": kind_of(reason),
            "texts": texts_of(reason, pod),
        }
        if isinstance(reason, NoInstanceType):
            passed = _passed(reason.passed_checks) | (
                {"minValues": True} if reason.unmet_min_values else {}
            )
            entry |= {"filter": passed} if passed else {}
        by_pool.append(entry)
    kinds = [entry["kind"] for entry in by_pool]
    kind = next(
        (
            refusal_kind
            for refusal_kind in ("reservedCapacity", "instanceTypes")
            if refusal_kind in kinds
        ),
        kinds[0],
    )
    message = "; ".join(text for entry in by_pool for text in entry["texts"])
    return {"text": message, "kind": kind, "nodePools": by_pool}


def _passed(tests: PassedChecks) -> dict[str, bool]:
    names = {
        "requirementsMet": tests.requirements_met,
        "fits": tests.fits,
        "hasOffering": tests.has_offering,
        "requirementsAndOffering": tests.requirements_and_offering,
        "fitsAndOffering": tests.fits_and_offering,
    }
    return {name: True for name, passed in names.items() if passed}


def _given_up(before: Pod, after: Pod) -> dict[str, int | bool]:
    """What a pod had to do without."""
    was, now = _preferences(before), _preferences(after)
    lost: dict[str, int | bool] = {
        name: count - now[name] for name, count in was.items() if count != now[name]
    }
    if len(after.spec.tolerations) > len(before.spec.tolerations):
        lost["preferNoSchedule"] = True
    return lost


def _preferences(pod: Pod) -> dict[str, int]:
    affinity = pod.spec.affinity
    nodes = affinity.node_affinity if affinity else None
    near = affinity.pod_affinity if affinity else None
    apart = affinity.pod_anti_affinity if affinity else None
    required = nodes.required.node_selector_terms if nodes and nodes.required else ()
    return {
        "requiredNodeAffinity": len(required),
        "preferredPodAffinity": len(near.preferred) if near else 0,
        "preferredPodAntiAffinity": len(apart.preferred) if apart else 0,
        "preferredNodeAffinity": len(nodes.preferred) if nodes else 0,
        "scheduleAnyway": len(pod.spec.topology_spread_constraints),
    }


def main() -> None:
    """Replay the cases on standard input."""
    for line in sys.stdin.buffer:
        if line.strip():
            sys.stdout.write(msgspec.json.encode(replay_line(line)).decode() + "\n")


if __name__ == "__main__":
    main()
