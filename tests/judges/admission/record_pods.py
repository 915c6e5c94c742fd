"""Records the pod that a real controller creates after a change. It does not run kschedx."""

import itertools
import random
import time
from pathlib import Path

from tests.judges.admission.mutations import (
    DISK,
    KNOWN,
    POOL,
    TIER,
    Edit,
    Injector,
    draw_edits,
    draw_injector,
    draw_names,
)
from tests.judges.admission.mutators import POLICY_CAN
from tests.judges.admission.tenant import WORKLOADS, Tenant, running_platform, write_records
from tests.judges.admission.workloads import RESTART, draw_change, draw_workload, edited
from tests.judges.helm.release import is_complete, is_observed
from tests.judges.helm.troubles import now
from tests.judges.live.control_plane import Raw

CHANGES = ("none", "restart", "image", "requests", "container", "selector", *["new workload"] * 2)
HISTORIES = (*["always"] * 11, *["arrived"] * 4, "retuned")
"""Since when the mutators act. After a change to them, one pod is replaced, and so shows it."""
WITHOUT_MUTATORS = ("removed", *["never"] * 3)
REVISIONS = ("pod-template-hash", "controller-revision-hash")
LIMITS = {
    "type": "Container",
    "default": {"cpu": "1", "memory": "1Gi"},
    "defaultRequest": {"cpu": "50m", "memory": "64Mi"},
}


def divide(r: random.Random, mutations: list[list[Edit]]) -> tuple[list[Edit], list[Edit]]:
    """The edits of the policy, which acts first, and those of the webhook."""
    possible = list(itertools.takewhile(lambda edits: edits[0].how in POLICY_CAN, mutations))
    count = r.choice((0, 0, len(possible), r.randint(0, len(possible))))
    policy, webhook = mutations[:count], mutations[count:]
    return list(itertools.chain(*policy)), list(itertools.chain(*webhook))


def pods_of(tenant: Tenant, item: Raw) -> list[Raw]:
    app = item["metadata"]["name"]
    return [pod for pod in tenant.items("Pod") if pod["metadata"]["labels"]["app"] == app]


def stored(tenant: Tenant, item: Raw) -> Raw:
    return tenant.api.call("GET", tenant.path(item["kind"], item["metadata"]["name"]))[1]


def _await_pods(tenant: Tenant, item: Raw) -> list[Raw]:
    """Waits until the workload has its Ready pods, or one of them waits for good."""

    def waits(pod: Raw) -> bool:
        reasons = [condition.get("reason") for condition in pod["status"].get("conditions", ())]
        return "Unschedulable" in reasons or pod["spec"]["schedulerName"] != "default-scheduler"

    def at_rest() -> list[Raw]:
        current, pods = stored(tenant, item), pods_of(tenant, item)
        if any("deletionTimestamp" in pod["metadata"] for pod in pods):
            return []
        running = [pod for pod in pods if pod["status"]["phase"] == "Running"]
        if item["kind"] == "Job":
            is_done = len(running) == item["spec"]["parallelism"]
        else:
            is_done = is_complete(current) and len(running) == len(pods)
        return pods if is_done or any(map(waits, pods)) else []

    return tenant.wait_for("its pods", at_rest)


def _change(tenant: Tenant, item: Raw) -> Raw:
    """Gives the workload this template, and returns the first pod that has it."""
    old = pods_of(tenant, item)
    if item["kind"] == "Job":  # its template is immutable
        tenant.delete(item)
        tenant.wait_for("the end of its Job", lambda: not pods_of(tenant, item))
        tenant.add(item)
    else:
        template = {"spec": {"template": item["spec"]["template"]}}
        tenant.patch(item["kind"], item["metadata"]["name"], template)
        tenant.wait_for("its controller", lambda: is_observed(stored(tenant, item)))
        if item["kind"] == "StatefulSet" and any(p["status"]["phase"] != "Running" for p in old):
            for pod in old:
                tenant.delete(pod)
    known = {_revision(pod) for pod in old}
    return tenant.wait_for(
        "a new pod", lambda: [p for p in pods_of(tenant, item) if _revision(p) not in known]
    )[0]


def _revision(pod: Raw) -> str:
    labels = pod["metadata"]["labels"]
    return next(labels[key] for key in (*REVISIONS, "controller-uid") if key in labels)


def _build(r: random.Random, tenant: Tenant, injector: Injector, items: list[Raw]) -> Raw:
    """Gives the namespace its workloads and its past, and returns what was drawn for it."""
    history = r.choice(HISTORIES if injector in KNOWN else (*HISTORIES, *WITHOUT_MUTATORS))
    names = [] if history == "never" else draw_names(r, injector)
    earlier, present = (divide(r, draw_edits(r, injector, names)) for _ in range(2))
    earlier = {"always": present, "arrived": ([], [])}.get(history, earlier)
    present = ([], []) if history == "removed" else present
    limit_range = r.choice((*["none"] * 6, *["before the pods"] * 3, "after the pods"))
    if limit_range == "before the pods":
        _add_limit_range(tenant)
    tenant.mutate(injector, *earlier)
    for item in items:
        tenant.add(item)
    for item in items:
        _await_pods(tenant, item)
    if r.random() < 0.2 and items[0]["kind"] != "Job" and "scheduler" not in names:
        items[0] = edited(items[0], RESTART._replace(value="2025-01-01T00:00:00Z"))
        _change(tenant, items[0])
        _await_pods(tenant, items[0])
    if earlier != present:
        tenant.mutate(injector, *present)
        for item in items:
            tenant.replace_a_pod(r.choice(_await_pods(tenant, item)))
            _await_pods(tenant, item)
    if limit_range == "after the pods":
        time.sleep(1.1)
        _add_limit_range(tenant)
    return {
        "injector": injector._asdict(),
        "history": history,
        "mutations": names,
        "policy": present[0],
        "webhook": present[1],
        "limitRange": limit_range,
    }


def _add_limit_range(tenant: Tenant) -> None:
    tenant.create("LimitRange", "defaults", spec={"limits": [LIMITS]})
    bare = {"metadata": {}, "spec": {"containers": [{"name": "c", "image": "c"}]}}
    tenant.wait_for(
        "its LimitRange",
        lambda: (
            "kubernetes.io/limit-ranger" in tenant.dry_run(bare)["metadata"].get("annotations", ())
        ),
    )


def play(tenant: Tenant, seed: str) -> Raw:
    r = random.Random(seed)
    injector, change = draw_injector(r), r.choice(CHANGES)
    kinds = ("Deployment", *WORKLOADS)
    # A pod's own switch may be off. A new workload always has a neighbour with the same switch.
    is_on = injector.place == "namespace" or r.random() < 0.85
    switches = (injector, None) if is_on else (None, injector)
    items = [draw_workload(r, r.choice(kinds), "web", switches[0])]
    if r.random() < 0.35:
        items.append(draw_workload(r, r.choice(kinds), "other", r.choice(switches)))
    record = _build(r, tenant, injector, items)
    record |= {"change": change, "switchedOn": is_on, "version": tenant.version()}
    record |= {"dump": tenant.dump(), "time": now(), "before": items[0]}
    if change == "new workload":
        item = draw_workload(r, r.choice(kinds), "worker", switches[0])
        tenant.add(item)
        pod = tenant.wait_for("a first pod", lambda: pods_of(tenant, item))[0]
    elif change == "none":
        item = items[0]
        pod = tenant.replace_a_pod(pods_of(tenant, item)[0])
    else:
        item = edited(items[0], *draw_change(r, change))
        pod = _change(tenant, item)
    metadata = {**item["metadata"], "namespace": tenant.name}
    return {**record, "item": {**item, "metadata": metadata}, "pod": pod}


def record_pods(binaries: Path, count: int, seed: str, file: Path) -> int:
    with running_platform(binaries) as platform, Tenant(platform, "nodes") as shared:
        for pool, number in itertools.product(("general", "batch"), (1, 2)):
            shared.add_node(f"{pool}-{number}", {POOL: pool, TIER: "secure", DISK: "ssd"})

        def play_one(number: int) -> Raw:
            with Tenant(platform, f"case-{number}") as tenant:
                tenant.nodes_of = shared.name
                return play(tenant, f"{seed}-{number}")

        return write_records(file, seed, count, play_one)
