#!/usr/bin/env python3
"""Random Argo Rollouts cases for the oracle: gen.py FAMILY SEED COUNT > cases.jsonl

Families: counts (one moment of a canary update), canary, routed, bluegreen (a whole update), second
(an update that is followed by a fix, an undo or an abort).
"""

import json
import random
import sys

HASH = "rollouts-pod-template-hash"
REPLICAS = [1, 1, 2, 2, 3, 3, 4, 5, 6, 7, 10, 10, 12, 15, 20, 33]
WEIGHTS = [1, 5, 10, 10, 15, 20, 25, 30, 33, 40, 50, 50, 60, 70, 75, 80, 90, 95, 99, 100]


def template(version, cpu):
    container = {
        "name": "main",
        "image": f"web:{version}",
        "resources": {"requests": {"cpu": str(cpu)}},
    }
    return {
        "metadata": {"labels": {"app": "web", "version": version}},
        "spec": {"containers": [container]},
    }


def rollout(replicas, strategy, cpu=1):
    spec = {
        "replicas": replicas,
        "selector": {"matchLabels": {"app": "web"}},
        "template": template("v1", cpu),
        "strategy": strategy,
    }
    return {
        "apiVersion": "argoproj.io/v1alpha1",
        "kind": "Rollout",
        "metadata": {"name": "web", "namespace": "prod"},
        "spec": spec,
    }


def maybe(r, chance, into, key, values):
    if r.random() < chance:
        into[key] = r.choice(values)


def canary(r, replicas, routed, fine_weights=False):
    s, steps, scale = {}, [], 1
    maybe(r, 0.3 if routed else 0.7, s, "maxSurge", [0, 0, 1, 1, 2, 3, "10%", "50%", "100%"])
    maybe(
        r,
        0.3 if routed else 0.7,
        s,
        "maxUnavailable",
        [1, 2, "10%", "50%"] + ([0, 0, 0] if s.get("maxSurge") != 0 else []),
    )
    if routed:
        s |= {"stableService": "web", "canaryService": "web-canary", "trafficRouting": {"smi": {}}}
        if fine_weights:
            scale, s["trafficRouting"] = (
                10,
                {"nginx": {"stableIngress": "web"}, "maxTrafficWeight": 1000},
            )
        maybe(r, 0.45, s, "dynamicStableScale", [True])
        maybe(r, 0.2, s, "minPodsPerReplicaSet", [2, 3])
        maybe(r, 0.2, s, "abortScaleDownDelaySeconds", [0, 60])
        if "dynamicStableScale" not in s:
            maybe(r, 0.3, s, "scaleDownDelaySeconds", [0, 120])
    maybe(
        r,
        0.08,
        s,
        "replicaProgressThreshold",
        [{"type": "Percent", "value": 70}, {"type": "Pods", "value": max(1, replicas // 2)}],
    )
    for weight in sorted(set(r.choices(WEIGHTS, k=r.choice([0, 1, 2, 2, 3, 4])))):
        if routed and r.random() < 0.25:
            steps.append(
                {
                    "setCanaryScale": r.choice(
                        [
                            {"replicas": r.randint(1, replicas + 1)},
                            {"weight": r.choice(WEIGHTS) * scale},
                            {"matchTrafficWeight": True},
                        ]
                    )
                }
            )
        steps.append({"setWeight": weight * scale})
        if r.random() < 0.5:
            steps.append({"pause": r.choice([{}, {"duration": "1m"}, {"duration": 30}])})
    return {"canary": s | ({"steps": steps} if steps else {})}


def blue_green(r, replicas):
    s = {"activeService": "web"}
    maybe(r, 0.6, s, "previewService", ["web-preview"])
    maybe(r, 0.4, s, "previewReplicaCount", [1, 1, max(1, replicas // 2)])
    maybe(r, 0.4, s, "autoPromotionEnabled", [False])
    maybe(r, 0.15, s, "autoPromotionSeconds", [60])
    maybe(r, 0.3, s, "scaleDownDelaySeconds", [0, 120])
    maybe(r, 0.3, s, "maxUnavailable", [1, "25%", "50%"])
    return {"blueGreen": s}


def replica_set(r, name, replicas):
    available = r.choice(
        [replicas, replicas, replicas, r.randint(0, replicas), r.randint(0, replicas + 1)]
    )
    status = {"replicas": max(replicas, available), "availableReplicas": available}
    return {
        "metadata": {"name": f"web-{name}", "labels": {HASH: name}},
        "spec": {"replicas": replicas},
        "status": status,
    }


def moment(r):
    replicas, routed = r.choice(REPLICAS), r.random() < 0.3
    ro = rollout(replicas, canary(r, replicas, routed, r.random() < 0.1))
    s = ro["spec"]["strategy"]["canary"]
    status = ro["status"] = {"currentPodHash": "new", "stableRS": "stable"}
    if "steps" in s:
        status["currentStepIndex"] = r.randint(0, len(s["steps"]))
    maybe(r, 0.12, status, r.choice(["abort", "abort", "promoteFull"]), [True])
    if routed:
        full = s["trafficRouting"].get("maxTrafficWeight", 100)
        weight = r.choice(
            [0] + [step["setWeight"] for step in s.get("steps", []) if "setWeight" in step]
        )
        status["canary"] = {
            "weights": {"canary": {"weight": weight}, "stable": {"weight": full - weight}}
        }
    new = r.choice([0, r.randint(0, replicas), r.randint(0, replicas)])
    sets = [
        replica_set(r, "new", new),
        replica_set(r, "stable", max(0, replicas - new + r.choice([-1, 0, 0, 0, 1, 2]))),
    ]
    if r.random() < 0.15:
        sets.append(replica_set(r, "older", r.randint(0, 3)))
    return {"rollout": ro, "replicaSets": sets}


def update(r, family):
    second = family == "second"
    kind = r.choice(["canary", "canary", "routed", "routed", "bluegreen"]) if second else family
    replicas, old = r.choice(REPLICAS), r.choice([1, 2, 2, 3])
    strategy = (
        blue_green(r, replicas) if kind == "bluegreen" else canary(r, replicas, kind == "routed")
    )
    maybe(
        r,
        0.1,
        next(iter(strategy.values())),
        "antiAffinity",
        [{"requiredDuringSchedulingIgnoredDuringExecution": {}}],
    )
    ro = rollout(replicas, strategy, old)
    maybe(r, 0.1, ro["spec"], "progressDeadlineAbort", [True])
    new = r.choice([old, old, old + 1, max(1, old - 1)])
    spare = r.choice(
        [0, 1, 2, replicas // 2, replicas - 1, replicas, replicas]
        if kind != "canary"
        else [0, 0, 0, 1, 1, 2, replicas]
    )
    room = replicas * r.choice([old, max(old, new)]) + spare * new
    if second and r.random() < 0.6:
        new = r.choice([room + 1, old + 2])
    changes = [{"template": template("v2", new)}]
    if second:
        changes.append(
            r.choice(
                [
                    {"template": template("v3", old)},
                    {"template": template("v3", 1)},
                    {"template": template("v1", old)},
                    {"abort": True},
                ]
            )
        )
    return {"rollout": ro, "room": room, "promote": r.random() < 0.75, "changes": changes}


def main():
    if len(sys.argv) != 4 or sys.argv[1] not in (
        "counts",
        "canary",
        "routed",
        "bluegreen",
        "second",
    ):
        raise SystemExit(__doc__)
    family, seed, count = sys.argv[1:]
    for i in range(int(count)):
        r = random.Random(f"{family}/{seed}/{i}")
        case = moment(r) if family == "counts" else update(r, family)
        sys.stdout.write(
            json.dumps({"id": f"{family}/{seed}/{i}"} | case, separators=(",", ":")) + "\n"
        )


if __name__ == "__main__":
    main()
