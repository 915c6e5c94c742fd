"""Each printed change of a NodePool must get its promised pods a node from the real Karpenter.

`python -m tests.judges.karpenter.pool_changes ORACLE SEED COUNT` draws clusters with narrow
NodePools until COUNT of them print such a change. It applies the printed commands, and launches
what Karpenter orders, pass after pass. The worst of its results must reach the best outcome.
"""

import copy
import json
import shlex
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from itertools import count

import msgspec

from kschedx.advice.edits.autoscaler import NodePoolEdit
from kschedx.answers.pending.why import WhyQuestion, why
from kschedx.answers.question.setup import set_up
from kschedx.base.record import replace
from kschedx.model.api.karpenter import InstanceType
from kschedx.replay.autoscalers.autoscaler import AutoscalerSettings
from kschedx.replay.schedulers.choice import SchedulerChoice
from tests.judges.karpenter.generate.cluster import of_kind
from tests.judges.karpenter.generate.families import FAMILIES, case
from tests.judges.karpenter.generate.node_pools import template_of
from tests.judges.karpenter.generate.nodes import Machine, claimed
from tests.judges.karpenter.generate.words import (
    AWS,
    CAPACITY,
    POOL,
    TYPE,
    ZONES,
    condition,
    requirement,
)
from tests.judges.kube_scheduler.generate.draw import ZONE, Draw, Object, name_of
from tests.loading import read_text

MAX_PASSES = 30
RUNS = 10
"""How often Karpenter makes each pass."""
NODE_CLASS = {
    "apiVersion": f"{AWS}/v1",
    "kind": "EC2NodeClass",
    "metadata": {"name": "default"},
    "status": {"subnets": [{"zone": zone} for zone in ZONES]},
}


def narrow_cases(seed: str) -> Iterator[Object]:
    """Yield cases of all families with Karpenter's default flags, and narrower NodePools."""
    for number in count():
        for family in FAMILIES:
            drawn = case(family, seed, number)
            if "args" not in drawn:
                for pool in of_kind("NodePool", drawn["objects"]):
                    _narrow(Draw(f"{drawn['id']}/{name_of(pool)}"), pool)
                for pod in of_kind("Pod", drawn["objects"]):
                    _hand_to_scheduler(pod)
                yield drawn


def _hand_to_scheduler(pod: Object) -> None:
    """Let kube-scheduler try the pod. Karpenter waits for its mark, and the oracle runs none."""
    pod["spec"]["schedulerName"] = "default-scheduler"
    if not pod["spec"].get("nodeName") and not pod["status"].get("conditions"):
        pod["status"]["conditions"] = [condition("PodScheduled", "False", "Unschedulable")]


def _narrow(draw: Draw, pool: Object) -> None:
    if draw.chance(0.9):
        pool["spec"]["limits"] = {"cpu": str(draw.pick([1, 1, 2, 3, 4, 6]))}
        if draw.chance(0.4):
            pool["spec"]["limits"]["memory"] = draw.pick(["4Gi", "16Gi", "32Gi"])
    requirements = template_of(pool)["requirements"]
    for key, values in ((ZONE, ZONES), (f"{AWS}/instance-cpu", ["2"]), (CAPACITY, ["spot"])):
        if draw.chance(0.2) and all(each["key"] != key for each in requirements):
            requirements.append(requirement(key, "In", draw.pick(values)))


def printed_changes(drawn: Object) -> Iterator[Object]:
    """Yield the case after each printed change, for the first workload that gets one."""
    snapshot = read_text(json.dumps([*drawn["objects"], NODE_CLASS]).encode(), complete=True)
    types = msgspec.convert(drawn["instanceTypes"], tuple[InstanceType, ...])
    setup = replace(set_up(SchedulerChoice()), autoscaler=AutoscalerSettings(instance_types=types))
    workloads: dict[str, list[str]] = {}
    for pod in of_kind("Pod", drawn["objects"]):
        meta = pod["metadata"]
        if not pod["spec"].get("nodeName"):
            owner = f"{meta['namespace']}/{meta.get('ownerReferences', [meta])[0]['name']}"
            workloads.setdefault(owner, []).append(f"{meta['namespace']}/{meta['name']}")
    for pods in sorted(workloads.values(), key=len, reverse=True)[:2]:
        fixes = why(snapshot, WhyQuestion(pods[0], with_fixes=True), setup).explanations[0].fixes
        items = fixes.items if fixes else ()
        changes = [fix for fix in items if isinstance(fix.edits[0], NodePoolEdit) and fix.outcome]
        for fix in changes:
            changed = copy.deepcopy(drawn)
            for command in fix.commands:
                _run(shlex.split(command), changed["objects"])
            promise = {"pods": pods, "placed": fix.outcome.best_case.placed, "fix": fix.text}
            yield changed | {"promise": promise | {"codes": fix.codes}}
        if changes:
            return


def _run(words: list[str], objects: list[Object]) -> None:
    """Do what `kubectl patch` does."""
    (pool,) = (each for each in of_kind("NodePool", objects) if name_of(each) == words[3])
    patch = json.loads(words[-1])
    if "--type=merge" in words:
        pool["spec"]["limits"] |= patch["spec"]["limits"]
        return
    for operation in patch:
        *path, last = (int(p) if p.isdigit() else p for p in operation["path"].split("/")[1:])
        place = pool
        for part in path:
            place = place[part]
        if operation["op"] == "test":
            assert place[last] == operation["value"], operation
        elif operation["op"] == "add" and isinstance(place, list):
            place.insert(len(place) if last == "-" else last, operation["value"])
        else:
            place[last] = operation["value"]


def _served(outcome: Object, pods: list[str]) -> int:
    lists = [*outcome.get("existing", {}).values(), *(n["pods"] for n in outcome.get("new", []))]
    return len({key for keys in lists for key in keys}.intersection(pods))


def _launch(drawn: Object, order: Object) -> None:
    """Add the NodeClaim of the cheapest offering that an order allows."""
    terms = {key: each[0].split() for key, each in order["requirements"].items()}
    allowed = {key: words[-1].split(",") for key, words in terms.items() if words[0] == "In"}
    excluded = {key: words[-1].split(",") for key, words in terms.items() if words[0] == "NotIn"}

    def allows(key: str, value: str) -> bool:
        return value in allowed.get(key, [value]) and value not in excluded.get(key, [])

    bought, offering = min(
        (
            (each, offering)
            for each in drawn["instanceTypes"]
            if each["name"] in order["instanceTypes"]
            for offering in each["offerings"]
            if not offering.get("unavailable")
            and allows(ZONE, offering["zone"])
            and allows(CAPACITY, offering["capacityType"])
        ),
        key=lambda pair: pair[1]["price"],
    )
    (pool,) = (p for p in of_kind("NodePool", drawn["objects"]) if name_of(p) == order["nodePool"])
    labels = {key: values[0] for key, values in allowed.items()}
    labels |= {each["key"]: each["values"][0] for each in bought["requirements"]}
    labels |= {TYPE: bought["name"], ZONE: offering["zone"], CAPACITY: offering["capacityType"]}
    name = f"launched-{len(drawn['objects']):03}"
    labels[POOL] = order["nodePool"]
    machine = Machine(name, bought, offering["zone"], labels, template_of(pool))
    drawn["objects"] += claimed(machine, "launched")


def judge(oracle: str, changes: list[Object]) -> None:
    """Set `served` in each case to the number of its promised pods that get a node."""
    for _ in range(MAX_PASSES):
        lines = "".join(json.dumps(each | {"runs": RUNS}) + "\n" for each in changes)
        done = subprocess.run([oracle], input=lines, capture_output=True, text=True, check=True)
        unfinished = []
        for drawn, line in zip(changes, done.stdout.splitlines(), strict=True):
            pods = drawn["promise"]["pods"]
            outcomes = json.loads(line).get("outcomes") or [{}]
            worst = min(outcomes, key=lambda outcome, pods=pods: _served(outcome, pods))
            drawn["served"] = _served(worst, pods)
            if worst.get("new") and drawn["served"] < drawn["promise"]["placed"]:
                for order in worst["new"]:
                    _launch(drawn, order)
                unfinished.append(drawn)
        if not (changes := unfinished):
            return


def main() -> int:
    """Print the promises that Karpenter does not keep, and the counts."""
    _, oracle, seed, wanted = sys.argv
    cases, changes, drawn, printing = narrow_cases(seed), [], 0, 0
    while printing < int(wanted):
        found = list(printed_changes(next(cases)))
        changes += found
        drawn, printing = drawn + 1, printing + bool(found)
    judge(oracle, changes)
    broken = [each for each in changes if each["served"] < each["promise"]["placed"]]
    for each in broken:
        promise = each["promise"]
        print(f"--- {each['id']}: {each['served']} of {promise['placed']} pods: {promise['fix']}")
    kinds = Counter(code for each in changes for code in each["promise"]["codes"])
    print(
        f"{len(changes) - len(broken)} of {len(changes)} changes hold, for "
        f"{sum(each['promise']['placed'] for each in changes)} pods in {printing} of {drawn} cases "
        f"(seed {seed}; edits: {dict(sorted(kinds.items()))})"
    )
    return 1 if broken else 0


if __name__ == "__main__":
    raise SystemExit(main())
