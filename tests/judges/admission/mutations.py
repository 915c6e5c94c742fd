"""Random mutations of pods, as edits that a webhook and a policy can both make."""

import random
from typing import Any, NamedTuple

from tests.judges.live.control_plane import Raw

Field = tuple[str | int, ...]
POOL, TIER, DISK = "example.com/pool", "example.com/tier", "example.com/disk"
INTERFACE = "example.com/interface"
"""An extended resource."""
MAIN_RESOURCES = ("spec", "containers", 0, "resources")
NODE_AFFINITY = ("spec", "affinity", "nodeAffinity")
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"


class Edit(NamedTuple):
    """`how` is set, append, prepend or remove; for a webhook also default or halve."""

    how: str
    field: Field
    value: Any = None


class Injector(NamedTuple):
    """A program that mutates pods. `place` is that of its switch, and `mark` is an annotation."""

    name: str
    sidecar: str
    init: str
    place: str
    switch: dict[str, str]
    mark: str = ""


KNOWN = (
    Injector(
        "istio",
        "istio-proxy",
        "istio-init",
        "namespace",
        {"istio-injection": "enabled"},
        "sidecar.istio.io/status",
    ),
    Injector(
        "linkerd",
        "linkerd-proxy",
        "linkerd-init",
        "annotations",
        {"linkerd.io/inject": "enabled"},
        "linkerd.io/proxy-version",
    ),
    Injector(
        "vault",
        "vault-agent",
        "vault-agent-init",
        "annotations",
        {"vault.hashicorp.com/agent-inject": "true"},
        "vault.hashicorp.com/agent-inject-status",
    ),
)


def draw_injector(r: random.Random) -> Injector:
    if r.random() < 0.15:
        return r.choice(KNOWN)
    name = "".join(r.choice("bdfgklmnprstvz") + r.choice("aeiou") for _ in range(3))
    return Injector(
        name,
        f"{name}-{r.choice(('proxy', 'agent', 'shipper'))}",
        f"{name}-{r.choice(('init', 'setup', 'certs'))}",
        r.choice(("namespace", "namespace", "namespace", "labels", "annotations")),
        {f"{name}.example/{r.choice(('inject', 'enabled', 'profile'))}": "true"},
        r.choice(("", f"{name}.example/status")),
    )


def draw_resources(r: random.Random) -> Raw:
    """Requests are below 1 cpu and 1Gi, and limits are not, so that any mixture is valid."""
    requests = {"cpu": f"{r.randrange(2, 50)}0m", "memory": f"{r.randrange(1, 16) * 32}Mi"}
    limits = {"cpu": r.choice(("1", "1500m")), "memory": r.choice(("1Gi", "1536Mi"))}
    return r.choice(
        (
            *[{"requests": requests}, {"requests": requests, "limits": limits}] * 2,
            {"requests": requests, "limits": {"memory": limits["memory"]}},
            {"requests": {"cpu": requests["cpu"]}},
            {"limits": limits},
            {},
        )
    )


def container(name: str, resources: Raw, **more: Any) -> Raw:
    return {"name": name, "image": f"{name}:1", "resources": resources, **more}


def expression(key: str, *values: str) -> Raw:
    return {"key": key, "operator": "In", "values": list(values)}


def require(key: str, *values: str) -> Edit:
    field = (*NODE_AFFINITY, REQUIRED, "nodeSelectorTerms", 0, "matchExpressions")
    return Edit("append", field, expression(key, *values))


def _end(r: random.Random) -> str:
    return r.choice(("append", "prepend"))


def _requests(r: random.Random, _: Injector) -> list[Edit]:
    values = {"cpu": f"{r.randrange(2, 90)}5m", "memory": f"{r.randrange(40, 900)}Mi"}
    how = r.choice(("set", "set", "set", "default", "halve"))
    names = r.sample(sorted(values), r.choice((1, 2)))
    return [Edit(how, (*MAIN_RESOURCES, "requests", name), values[name]) for name in names]


def _limits(r: random.Random, _: Injector) -> list[Edit]:
    name, value = r.choice((("cpu", "2"), ("memory", "2Gi")))
    return [Edit(r.choice(("set", "set", "remove")), (*MAIN_RESOURCES, "limits", name), value)]


def _extended_resource(_: random.Random, __: Injector) -> list[Edit]:
    return [Edit("set", (*MAIN_RESOURCES, side, INTERFACE), "1") for side in ("requests", "limits")]


def _sidecar(r: random.Random, injector: Injector) -> list[Edit]:
    ports = r.choice(([], [{"containerPort": 15090, "name": "metrics"}]))
    added = container(injector.sidecar, draw_resources(r), ports=ports)
    return [Edit(_end(r), ("spec", "containers"), added)]


def _native_sidecar(r: random.Random, injector: Injector) -> list[Edit]:
    added = container(f"{injector.name}-native", draw_resources(r), restartPolicy="Always")
    return [Edit(_end(r), ("spec", "initContainers"), added)]


def _init_container(r: random.Random, injector: Injector) -> list[Edit]:
    return [Edit(_end(r), ("spec", "initContainers"), container(injector.init, draw_resources(r)))]


def _selector(r: random.Random, _: Injector) -> list[Edit]:
    key, value = r.choice(((POOL, "batch"), (TIER, "secure")))
    return [Edit("set", ("spec", "nodeSelector", key), value)]


def _affinity(r: random.Random, _: Injector) -> list[Edit]:
    preference = {"matchExpressions": [expression(POOL, "batch")]}
    term = {"weight": r.randrange(1, 100), "preference": preference}
    preferred = Edit("append", (*NODE_AFFINITY, PREFERRED), term)
    return [r.choice((preferred, require(TIER, "secure", "audited")))]


def _toleration(r: random.Random, injector: Injector) -> list[Edit]:
    key = f"{injector.name}.example/dedicated"
    exists = {"key": key, "operator": "Exists"}
    equal = {"key": key, "operator": "Equal", "value": "yes", "effect": "NoSchedule"}
    for_a_time = {**exists, "effect": "NoExecute", "tolerationSeconds": 60}
    return [Edit(_end(r), ("spec", "tolerations"), r.choice((exists, equal, for_a_time)))]


def _label(_: random.Random, injector: Injector) -> list[Edit]:
    return [Edit("set", ("metadata", "labels", f"{injector.name}.example/managed"), "yes")]


def _priority(r: random.Random, _: Injector) -> list[Edit]:
    """The API server refuses a pod that still has the priority of its former class."""
    return [
        Edit("set", ("spec", "priorityClassName"), r.choice(("high", "patient"))),
        *(Edit("remove", ("spec", field)) for field in ("priority", "preemptionPolicy")),
    ]


def _spread(_: random.Random, __: Injector) -> list[Edit]:
    constraint = {
        "maxSkew": 2,
        "topologyKey": POOL,
        "whenUnsatisfiable": "ScheduleAnyway",
        "labelSelector": {"matchLabels": {"team": "shop"}},
    }
    return [Edit("append", ("spec", "topologySpreadConstraints"), constraint)]


def _runtime(_: random.Random, __: Injector) -> list[Edit]:
    return [Edit("set", ("spec", "runtimeClassName"), "sandbox")]


def _scheduler(_: random.Random, injector: Injector) -> list[Edit]:
    return [Edit("set", ("spec", "schedulerName"), f"{injector.name}-scheduler")]


MUTATIONS = {
    "requests": (_requests, 0.22),
    "limits": (_limits, 0.12),
    "extended resource": (_extended_resource, 0.05),
    "sidecar": (_sidecar, 0.45),
    "native sidecar": (_native_sidecar, 0.3),
    "init container": (_init_container, 0.35),
    "selector": (_selector, 0.22),
    "affinity": (_affinity, 0.2),
    "toleration": (_toleration, 0.22),
    "label": (_label, 0.2),
    "priority": (_priority, 0.12),
    "spread": (_spread, 0.06),
    "runtime class": (_runtime, 0.06),
    "scheduler": (_scheduler, 0.03),
}
"""How each is drawn, and how often. Edits of the first container precede those that shift it."""


def draw_names(r: random.Random, injector: Injector) -> list[str]:
    """At least one mutation. An injector that exists always adds its sidecar."""
    always = ("sidecar",) if injector in KNOWN else ()
    names = [name for name, (_, often) in MUTATIONS.items() if r.random() < often or name in always]
    return names or draw_names(r, injector)


def draw_edits(r: random.Random, injector: Injector, names: list[str]) -> list[list[Edit]]:
    return [MUTATIONS[name][0](r, injector) for name in names]
