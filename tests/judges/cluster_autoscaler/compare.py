"""Compares what `why` says about each waiting workload with ten runs of Cluster Autoscaler.

node     Does a node come for its pods at all?
all      How many of its waiting pods get a node in the end? That is `waitingOutcome`.
maximum  With each proposed change of node groups, do as many get one as its `outcome` says? And
         would two nodes fewer not do as well?

An answer agrees only if every run bears it out. If it names two ends, every run must lie between
them. It is "wider" if one of these ends has all pods placed and the other not, but no two runs
differ so. A maximum is "wider" if two nodes fewer would do, unless the workload's pods were the
newest. Both count as wrong.
"""

import copy
import io
import json
import re
from contextlib import redirect_stdout
from typing import NamedTuple

from kschedx.cli.main import run
from tests.judges.cluster_autoscaler.generate import DISK_ZONE, ZONE, run_on

RANKS = AGREES, OPEN, WIDER, BY_CHANCE, DIFFERS = (
    "agrees",
    "left open",
    "wider",
    "by chance",
    "differs",
)
WRONG = WIDER, BY_CHANCE, DIFFERS
_RAISE = re.compile(
    r"raise the maximum to (?P<max>\d+) nodes?(?: per zone)? "
    r"in node group (?P<pool>\S+)(?: in (?P<zone>\S+))?"
)
_ADD = re.compile(
    r"give pool (?P<pool>\S+) another node group(?:, in zone (?P<zone>\S+))?"
    r"(?:, of nodes with at least (?P<size>.+) allocatable)?, with a maximum of (?P<max>\d+) nodes?"
)
_OF_POOL = re.compile(r"Raise the maximum of pool (?P<pool>\S+) from \d+ to (?P<max>\d+)")


class Answer(NamedTuple):
    rank: str
    detail: str = ""


def _key(metadata):
    return f"{metadata.get('namespace')}/{metadata['name']}"


def _workloads(objects, waiting):
    """Return the keys of the waiting pods, by the namespace and KIND/NAME of their top owner."""
    by_uid, found = {item["metadata"].get("uid"): item for item in objects}, {}
    for pod in objects:
        if pod["kind"] == "Pod" and _key(pod["metadata"]) in waiting:
            top = pod
            while owners := top["metadata"].get("ownerReferences"):
                top = by_uid[owners[0]["uid"]]
            name = top["metadata"]["namespace"], f"{top['kind'].lower()}/{top['metadata']['name']}"
            found.setdefault(name, []).append(_key(pod["metadata"]))
    return found


def _placed(end, pods=None):
    return sum(bool(end[pod]["placed"]) for pod in pods or end)


def _rank(borne_out):
    return AGREES if all(borne_out) else BY_CHANCE if any(borne_out) else DIFFERS


def node_comes(scale_up, pods, ends):
    """A node for other pods bears out a promise if it takes one of these, and refutes no denial."""
    if scale_up is None or (scale_up["adds"] is None and not scale_up["trouble"]):
        return Answer(OPEN)
    triggered = [any(end[pod]["triggered"] for pod in pods) for end in ends]
    if scale_up["adds"] is False:
        return Answer(_rank([not each for each in triggered]), "denied, but one comes")
    on_new = [any(end[pod]["placed"] not in ("", "existing") for pod in pods) for end in ends]
    return Answer(
        _rank(list(map(max, triggered, on_new, strict=False))), "promised, but none comes"
    )


def as_many(outcome, pods, ends):
    """Judge the number of a workload's waiting pods that an outcome gives a node."""
    if outcome is None or outcome["notChecked"]:
        return Answer(OPEN)
    low, high = outcome["placed"], (outcome["otherwise"] or outcome)["placed"]
    counts = sorted({_placed(end, pods) for end in ends})
    rank = _rank([outcome["waiting"] == len(pods) and low <= n <= high for n in counts])
    if rank == AGREES and low < high == len(pods) and not counts[0] < counts[-1] == high:
        rank = WIDER
    return Answer(rank, f"{low} to {high} of {outcome['waiting']} pods, but in fact {counts}")


def _all_get_one(explanation, pods, ends):
    if explanation["waitingOutcome"] or (explanation["scaleUp"] or {}).get("adds") is not False:
        return as_many(explanation["waitingOutcome"], pods, ends)
    return Answer(_rank([_placed(end, pods) < len(pods) for end in ends]), "denied, but all")


def _changes(fix):
    """Return what a fix says about each node group, or nothing if it is about something else."""
    codes = {step["code"] for step in fix["steps"]}
    if codes == {"add-node"}:
        return list(filter(None, [_OF_POOL.match(fix["action"])]))
    if not codes or not codes <= {"raise-node-group-maximum", "add-node-group"}:
        return []
    patterns = (_ADD if step["code"] == "add-node-group" else _RAISE for step in fix["steps"])
    return [p.fullmatch(step["message"]) for p, step in zip(patterns, fix["steps"], strict=True)]


def _changed_groups(case, changes, fewer=None):
    """Make the changes as a user of GKE would. The one in `fewer` gets two nodes less."""
    groups = case["groups"]
    for change in changes:
        size, zone = int(change["max"]) - 2 * (change is fewer), change.groupdict().get("zone")
        if change.re is _ADD:
            groups = [*groups, _new_group(case, change, max(size, 0), len(groups))]
            continue
        groups = [
            {**group, "max": max(size, group["max"])}
            if group["pool"] == change["pool"] and zone in (None, group["zone"])
            else group
            for group in groups
        ]
    return groups


def _new_group(case, change, maximum, number):
    like = next(g for g in case["groups"] if g["pool"] == change["pool"] and g["nodes"])
    nodes = (item for item in case["objects"] if item["kind"] == "Node")
    node = copy.deepcopy(next(n for n in nodes if n["metadata"]["name"] == like["nodes"][0]))
    zone = change["zone"] or like["zone"]
    node["metadata"]["labels"] |= {ZONE: zone, DISK_ZONE: zone}
    for amount, resource in re.findall(r"(\d\w*) (cpu|memory)", change["size"] or ""):
        node["status"]["allocatable"][resource] = node["status"]["capacity"][resource] = amount
    group = {
        "name": f"added-{number}",
        "pool": like["pool"],
        "zone": zone,
        "min": 0,
        "max": maximum,
    }
    return {**group, "nodes": [], "template": node, "size": change["size"] or ""}


def _maximum(fix, changes, pods, verdicts):
    groups = _changed_groups(verdicts.case, changes)
    ends = verdicts.of(groups)["outcomes"]
    answer = as_many(fix["outcome"], pods, ends)
    if answer.rank not in (AGREES, WIDER):
        return answer._replace(detail=f"{fix['message']}: {answer.detail}")
    own, total = min(_placed(end, pods) for end in ends), max(map(_placed, ends))
    for change in changes:
        lower = _changed_groups(verdicts.case, changes, fewer=change)
        if lower == verdicts.case["groups"] or lower == _changed_groups(
            verdicts.case, [each for each in changes if each is not change]
        ):
            continue
        # A lower maximum has to serve the other workloads as well.
        others = verdicts.of(lower)["outcomes"]
        if all(_placed(end, pods) >= own and _placed(end) >= total for end in others):
            if all(_placed(end, pods) >= own for end in verdicts.of(lower, pods)["outcomes"]):
                return Answer(DIFFERS, f"{change[0]}: two nodes fewer would do")
            answer = Answer(WIDER, f"{change[0]}: two nodes fewer would do in this order")
    return answer


def _why(namespace, name, path):
    arguments = ["why", name, "-n", namespace, "-f", str(path), "--complete", "--all-fixes"]
    with redirect_stdout(io.TextIOWrapper(io.BytesIO(), encoding="utf-8")) as out:
        assert run([*arguments, "-o", "json"]) == 0, f"kschedx failed on {path}"
    out.seek(0)
    return json.load(out)["explanations"]


def compare(verdicts, folder):
    """Yield (workload, question, answer). kschedx reads the status from before the scale-up."""
    case = verdicts.case
    verdict = verdicts.of(case["groups"])
    fits, ends = verdict["fitsNow"], verdict["outcomes"]
    objects = [
        run_on(item, node)
        if item["kind"] == "Pod" and (node := fits.get(_key(item["metadata"])))
        else item
        for item in case["objects"]
    ]
    verdicts.case, path = {**case, "objects": objects}, folder / f"{case['id']}.json"
    items = [*objects, verdict["status"]]
    path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    for (namespace, name), pods in sorted(_workloads(objects, ends[0]).items()):
        found = {"node": [], "all": [], "maximum": []}
        for explanation in _why(namespace, name, path):  # its pods can wait for different reasons
            explained = list(map(_key, explanation["pods"]))
            found["node"].append(node_comes(explanation["scaleUp"], explained, ends))
            found["all"].append(_all_get_one(explanation, pods, ends))
            for fix in (explanation["fixes"] or {}).get("items", []):
                if changes := _changes(fix):
                    found["maximum"].append(_maximum(fix, changes, pods, verdicts))
        for question, answers in found.items():
            if answers:
                yield name, question, max(answers, key=lambda answer: RANKS.index(answer.rank))
