"""Laws of the investigation, over every case in the tests that asks `why`."""

import json
import re
from datetime import datetime, timedelta

import pytest

from tests.diagnosis.cards import parts_of
from tests.diagnosis.leads import incidents
from tests.diagnosis.leads.every_case import (
    TIMESTAMP,
    Case,
    asked_objects,
    cases,
    forecast,
    name_of,
    report_of,
)
from tests.diagnosis.leads.incidents import (
    TAKEN_AT,
    Raw,
    all_leads,
    diagnoses,
    event,
    program,
)
from tests.lines import row_lines
from tests.sample import PARTS, part_of
from tests.screens import flat


def broken_actors(report: Raw) -> list[str]:
    leads = (lead for diagnosis in diagnoses(report) for lead in all_leads(diagnosis))
    return [lead["subject"] for lead in leads if lead["code"] == "actor-broken"]


PRODUCTS = """
    amazon aws cilium contiv couchdb etcd flannel kata linbit linstor minikube nginx nvidia piraeus
    sdn spegel squat weka zelkor zeropod
"""
NEEDS_ITS_NAME = {
    "reports/webhook-blocks-network-plugin": "only it tells DaemonSet aws-node from kube-proxy",
    "reports/sdn-failed-on-node": "the error names only multus as a plugin",
}
"""The cases in which no link is left without the product's name, and why."""


def renamed(text: str) -> str:
    """Replace each product's name by another word of the same length."""
    letters = str.maketrans("abcdefghijklmnopqrstuvwxyz", "ecdfighjoklmnpuqrstvawxzyb")
    return re.sub("|".join(PRODUCTS.split()), lambda word: word[0].translate(letters), text)


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_the_same_pod_is_named_if_every_product_is_renamed(part: int) -> None:
    blamed = {name: found for name in cases(part) if (found := broken_actors(report_of(name)))}
    differs = {}

    for name, before in blamed.items():
        other = Case(*json.loads(renamed(json.dumps(cases(part)[name]))))
        assert other.items != cases(part)[name].items, f"PRODUCTS lacks the product of {name}"
        if (after := broken_actors(other.report())) != [renamed(item) for item in before]:
            differs[name] = before, after

    assert differs.keys() == {name for name in NEEDS_ITS_NAME if part_of(name) == part}, differs
    assert len(blamed) - len(differs) >= 1


PROMISE = re.compile(
    r"(?i)It (will|may) fix itself|(Karpenter|Cluster Autoscaler) (would add|is adding) a node"
    r"(?! in vain)"
    r"|It (?:waits|stays down) until"
    r" (preemption has|the scheduler's next attempt|Kubernetes binds|[\w ]+ added a)"
    r"|reports that it is adding|would start once|gets the quota once|creates the pods next"
    r"|it is starting\b|to do 1\. Wait(?! for \w+ \S+, and ask)"
)
"""Matches what tells a forecast as the future. Waiting for running pods to end is no forecast."""
NORMALLY = re.compile(r"(?i)normally [^.]*(seconds|minute)|tries again (within|every)")
DOUBT = re.compile(
    r"will not fix itself|has (had|waited for) \d|is overdue|fails to|until .* works\."
)


def an_hour_later(case: Case) -> Case:
    """Return the case an hour later, in which only Leases and heartbeats have gone on."""
    items = json.loads(text := json.dumps(case.items))
    now = case.annotations.get(TAKEN_AT) or max(TIMESTAMP.findall(text), default=incidents.NOW)
    now = f"{now[:19]}Z"
    later = f"{(datetime.fromisoformat(now) + timedelta(hours=1)).isoformat()[:19]}Z"
    for item in items:
        item["metadata"].setdefault("creationTimestamp", now)
        if item["kind"] == "Lease":
            item["spec"]["renewTime"] = later
        for condition in (
            item.get("status", {}).get("conditions", ()) if item["kind"] == "Node" else ()
        ):
            condition["lastHeartbeatTime"] = later
            condition.setdefault("lastTransitionTime", now)
    return Case(case.question, items, case.annotations | {TAKEN_AT: later})


def has_forecast(report: Raw) -> bool:
    """Return whether the replay expects somebody to act, so that the fixes matter too."""
    situations = ("preemption-will-help", "waiting-for-terminating", "fits-now")
    pods = report.get("explanations", ())
    return any(pod["situation"] in situations or pod["scaleUp"] for pod in pods) or not pods


@pytest.mark.parametrize("name", incidents.FORECASTS)
def test_waiting_is_the_answer_before_the_deadline(name: str) -> None:
    screen = forecast(name).answer()

    assert parts_of(screen)["outlook"].startswith(
        ("It will fix itself:", "It waits until", "It stays down until")
    ), screen
    assert not DOUBT.search(flat(screen)), screen


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_nothing_that_has_not_begun_is_promised_an_hour_later(part: int) -> None:
    promises, forecasts = {}, 0

    for name, case in cases(part).items():
        later = an_hour_later(case)
        report = later.report()
        told = [report["message"], *row_lines(report), *report.get("outlook", ())]
        told += [" ".join((*row_lines(d), *d.get("outlook", ()))) for d in diagnoses(report)]
        if has_forecast(report):
            forecasts += 1
            told = [flat(later.answer())]
        text = " ".join(told)
        if found := PROMISE.search(text) or (not DOUBT.search(text) and NORMALLY.search(text)):
            promises[name] = found[0], text

    assert promises == {}
    assert len(cases(part)) >= 20
    assert forecasts >= 5


EVENTS_NOT_READ = ("batch.volcano.sh/", "scheduling.volcano.sh/", "kueue.x-k8s.io/")
"""The groups whose objects have no events in a snapshot. Their pods and Kubernetes' Jobs have."""


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_an_unknown_warning_reaches_the_short_screen(part: int) -> None:
    lost, count = [], 0

    for name, case in cases(part).items():
        items = [*asked_objects(case)]
        keys = [
            (owner["kind"], name_of(item).partition("/")[0], owner["name"])
            for item in items
            for owner in item["metadata"].get("ownerReferences", ())
        ]
        items += [o for o in case.items if (o["kind"], *name_of(o).split("/")) in keys]
        items = [item for item in items if not item["apiVersion"].startswith(EVENTS_NOT_READ)]
        warned = dict(zip(("MoonRises", "TideTurns"), items, strict=False))
        events = (
            event(item, why, f"{why} again", lastTimestamp=None) for why, item in warned.items()
        )
        screen = case.plus(*events).answer("--no-fixes") if warned else ""
        lost += [
            (name, warned[why]["kind"]) for why in warned if f"{why} again" not in flat(screen)
        ]
        count += len(warned)

    assert lost == []
    assert count >= 30


def unrelated(case: Case) -> list[Raw]:
    """Return broken workloads of other products. Their pods are old, and request nothing.

    They are spread evenly and hold up no drain, so that the replay has the same result.
    """
    hosts = [node for node in case.of_kind("Node") if not node.get("spec", {}).get("unschedulable")]
    open_nodes = [host["metadata"]["name"] for host in hosts] or ["gone"]
    nodes = [node["metadata"]["name"] for node in case.of_kind("Node")] or ["gone"]
    pending = (pod for pod in case.of_kind("Pod") if not pod.get("spec", {}).get("nodeName"))
    here = name_of(next(pending, case.items[-1])).partition("/")[0]
    crashing = incidents.CRASHING
    found = [
        *program("DaemonSet", "kube-system/oxbrim", crashing, nodes, hostNetwork=True),
        *program("DaemonSet", "quiltor/quiltor-csi-node", crashing, nodes),
        *program("DaemonSet", "kube-system/yarvel-device-plugin", crashing, nodes),
        *program("Deployment", "quiltor/quiltor-csi-controller", crashing, open_nodes),
        *program("Deployment", "kube-system/ulmith-controller", crashing, open_nodes),
        *program("Deployment", "kube-system/jentra-scheduler", crashing, open_nodes),
        *program("Deployment", "kube-system/pemble-autoscaler", crashing, open_nodes),
        *program("Deployment", f"{here}/hoxley-operator", crashing, open_nodes),
        *program("StatefulSet", f"{here}/ixworth", incidents.NO_IMAGE, open_nodes),
    ]
    for item in found:
        item["metadata"]["creationTimestamp"] = "2001-01-01T00:00:00Z"
    return found


def essence(report: Raw) -> list[tuple]:
    return [
        (diagnosis.get("code"), diagnosis.get("facts"), diagnosis.get("leads"))
        for diagnosis in diagnoses(report)
    ]


@pytest.mark.law
@pytest.mark.parametrize("part", PARTS)
def test_unrelated_broken_pods_change_nothing(part: int) -> None:
    changed, count = {}, 0

    for name, case in cases(part).items():
        if not any(asked_objects(case)) or case.question[1].startswith("node/"):
            continue  # an overview lists the new pods too, and so does their node
        count += 1
        before, after = essence(report_of(name)), essence(case.plus(*unrelated(case)).report())
        if after != before:
            changed[name] = before, after

    assert changed == {}
    assert count >= 20
