"""Devices that several claims share: partitions, capacity. And devices that are tainted."""

from typing import Final

from tests.judges.kube_scheduler.devices.world import (
    API,
    GPU,
    NIC,
    OLD,
    World,
    amount,
    attribute,
    first_of,
    request,
    text,
    whole,
)
from tests.judges.kube_scheduler.devices.world import capacity as capacity_of
from tests.judges.kube_scheduler.generate.draw import Draw, Object, names_of

PROFILES: Final = {
    "1g.10gb": (1, [0, 1, 2, 3, 4, 5, 6], 1, "10Gi"),
    "2g.20gb": (2, [0, 2, 4], 2, "20Gi"),
    "3g.40gb": (3, [0, 4], 4, "40Gi"),
    "7g.80gb": (7, [0], 8, "80Gi"),
}
"""Partitions of a GPU: compute, places where one can begin, memory slices, memory."""
COMPUTE: Final = 7


def partitions(draw: Draw) -> list[Object]:
    """GPUs that are cut in parts, with counters."""
    world = World(draw)
    nodes = world.hosts(1, 4)
    world.classes()
    for node in names_of(nodes):
        numbers = range(draw.pick([1, 1, 2]))
        devices = [each for number in numbers for each in _parts(number)]
        counters = {"sharedCounters": [_counters(number) for number in numbers]}
        slices = 3 if draw.chance(0.06) else None
        world.slices(GPU, node, counters, devices, node=node, count=slices)
        small = [each for each in devices if "7g" not in each["name"]]
        choices = small if draw.chance(0.8) else devices
        for i, each in enumerate(_cut(draw, choices, draw.whole(0, 5) * len(numbers))):
            claim = world.claim(f"{node}-used{i}", request("r0", "gpu"))
            world.holder(f"{node}-p{i}", node, claim, each["name"])
    target = world.target()
    claims = []
    for number in range(draw.pick([1, 1, 2])):
        requests = [_partition(draw, f"r{i}") for i in range(draw.pick([1, 1, 2]))]
        rules = [{"matchAttribute": f"{GPU}/gpu"}] if draw.chance(0.3) else []
        claims.append(world.claim(f"want{number}", *requests, constraints=rules))
    world.use(target, *claims)
    return world.everything(nodes)


def _counters(gpu: int) -> Object:
    memory = {f"memory-slice-{i}": {"value": "1"} for i in range(8)}
    counters = {"compute": {"value": str(COMPUTE)}, **memory}
    return {"name": f"gpu-{gpu}-counters", "counters": counters}


def _parts(gpu: int) -> list[Object]:
    """Every partition that the GPU can have."""
    devices = []
    for profile, (compute, starts, width, memory) in PROFILES.items():
        for start in starts:
            slices = {f"memory-slice-{i}": {"value": "1"} for i in range(start, start + width)}
            counters = {"compute": {"value": str(compute)}, **slices}
            devices.append(
                {
                    "name": f"gpu-{gpu}-{profile.replace('.', '')}-{start}",
                    "attributes": {"profile": text(profile), "gpu": whole(gpu)},
                    "capacity": {"memory": amount(memory)},
                    "consumesCounters": [
                        {"counterSet": f"gpu-{gpu}-counters", "counters": counters}
                    ],
                }
            )
    return devices


def _cut(draw: Draw, devices: list[Object], most: int) -> list[Object]:
    """Partitions that fit together, as a scheduler would have chosen them."""
    used: dict[tuple[str, str], int] = {}
    taken: list[Object] = []
    for device in draw.sample(devices, len(devices)):
        if len(taken) == most:
            break
        needed = {
            (each["counterSet"], name): int(counter["value"])
            for each in device["consumesCounters"]
            for name, counter in each["counters"].items()
        }
        if all(
            used.get(key, 0) + value <= (COMPUTE if key[1] == "compute" else 1)
            for key, value in needed.items()
        ):
            used |= {key: used.get(key, 0) + value for key, value in needed.items()}
            taken.append(device)
    return taken


def _partition(draw: Draw, name: str) -> Object:
    profile = draw.pick([*PROFILES, None])
    selector = f"{attribute('profile')} == '{profile}'"
    if profile is None:
        least = draw.pick(["15Gi", "40Gi"])
        selector = f"{capacity_of('memory')}.compareTo(quantity('{least}')) >= 0"
    return request(name, "gpu", selector, count=draw.pick([1, 1, 2]))


def taints(draw: Draw) -> list[Object]:
    """Taints of drivers and of rules, and requests that tolerate some."""
    world = World(draw)
    nodes = world.hosts(1, 5)
    names = names_of(nodes)
    world.classes()
    for node in names:
        gpus = world.gpus(1, 4)
        for each in gpus:
            if draw.chance(0.5):
                each["taints"] = [_taint(draw) for _ in range(draw.pick([1, 1, 2]))]
        world.slices(GPU, node, gpus, node=node)
    for number in range(draw.pick([0, 0, 1, 2])):
        world.objects.append(_rule(draw, f"rule{number}", names))
    world.busy(nodes, 0, 4)
    target = world.target()
    more = [_tolerations(draw) if draw.chance(0.7) else {} for _ in range(2)]
    every = draw.chance(0.1)
    wanted = request("r0", "gpu", every=every, count=draw.pick([1, 1, 2]), **more[0])
    if draw.chance(0.3):
        easy = request("easy", "gpu", **more[1])
        wanted = first_of("r0", request("picky", "gpu", count=2), easy)
    world.use(target, world.claim("want0", wanted))
    return world.everything(nodes)


_KEYS: Final = ["gpu.example.com/unhealthy", "maintenance", "reserved"]


def _taint(draw: Draw) -> Object:
    key, effect = draw.pick(_KEYS), draw.pick(["NoSchedule", "NoSchedule", "NoExecute", "None"])
    value = {"value": draw.pick(["a", "b"])} if draw.chance(0.5) else {}
    return {"key": key, "effect": effect, **value, "timeAdded": OLD}


def _rule(draw: Draw, name: str, nodes: list[str]) -> Object:
    choices = [
        {"driver": GPU},
        {"driver": GPU, "pool": draw.pick(nodes)},
        {"driver": GPU, "pool": draw.pick(nodes), "device": "gpu-0"},
        {"driver": NIC},
        {"device": "gpu-1"},
        None,
    ]
    chosen = draw.pick(choices)
    spec = {**({"deviceSelector": chosen} if chosen else {}), "taint": _taint(draw)}
    return {"apiVersion": API, "kind": "DeviceTaintRule", "metadata": {"name": name}, "spec": spec}


def _tolerations(draw: Draw) -> Object:
    return {"tolerations": [_toleration(draw) for _ in range(draw.pick([1, 2, 3]))]}


def _toleration(draw: Draw) -> Object:
    made = {"key": draw.pick(_KEYS)}
    if draw.chance(0.5):
        made["operator"] = "Exists"
    else:
        made |= {"operator": "Equal", "value": draw.pick(["a", "b"])}
    if draw.chance(0.5):
        made["effect"] = draw.pick(["NoSchedule", "NoExecute"])
    return {"operator": "Exists"} if draw.chance(0.1) else made


def capacity(draw: Draw) -> list[Object]:
    """Devices of which several claims have a share."""
    world = World(draw)
    nodes = world.hosts(1, 4)
    world.classes()
    shares = 0
    for node in names_of(nodes):
        devices = []
        for i in range(draw.whole(1, 3)):
            devices.append(_shared(world, i) if draw.chance(0.8) else world.gpu(i))
        world.slices(GPU, node, devices, node=node)
        for device in devices:
            if device.get("allowMultipleAllocations"):
                shares = _share(world, node, device, shares)
    target = world.target()
    requests = [_part(draw, f"r{i}") for i in range(draw.pick([1, 1, 2]))]
    rules = []
    if draw.chance(0.25):
        kind = draw.pick(["distinctAttribute", "matchAttribute"])
        rules.append({kind: f"{GPU}/{draw.pick(['index', 'slot', 'model'])}"})
    world.use(target, world.claim("want0", *requests, constraints=rules))
    return world.everything(nodes)


def _shared(world: World, number: int) -> Object:
    """A GPU for several claims, with or without rules for the size of a share."""
    draw = world.draw
    made = world.gpu(number, slot=whole(number))
    default = draw.pick(["10Gi", "5Gi", "40Gi"])
    most = {"max": "40Gi"} if draw.chance(0.5) else {}
    step = {"step": "5Gi"} if draw.chance(0.7) else {}
    policy = {"default": default, "validRange": {"min": "5Gi", **most, **step}}
    made["capacity"] = {"memory": amount("40Gi", policy if draw.chance(0.8) else None)}
    if draw.chance(0.5):
        cores = {"default": "1", "validValues": ["1", "2", "4"]}
        made["capacity"]["cores"] = amount("8", cores)
    if draw.chance(0.3):
        part = {"default": "250m", "validRange": {"min": "250m", "step": "250m"}}
        made["capacity"]["share"] = amount("1", part)
    made["allowMultipleAllocations"] = True
    return made


def _share(world: World, node: str, device: Object, shares: int) -> int:
    """Let running pods have shares of a device; returns how many shares there are now."""
    left = 40
    for _ in range(world.draw.pick([0, 1, 2, 3])):
        taken = world.draw.pick([5, 10, 20])
        if taken > left:
            continue
        left -= taken
        shares += 1
        consumed = {"memory": f"{taken}Gi"}
        if "cores" in device["capacity"]:
            consumed["cores"] = "1"
        if "share" in device["capacity"]:
            consumed["share"] = "250m"
        more = {"shareID": f"{shares:08}-0000-4000-8000-000000000000", "consumedCapacity": consumed}
        claim = world.claim(f"share{shares}", request("r0", "gpu"))
        world.holder(f"s{shares}", node, claim, device["name"], more=more)
    return shares


def _part(draw: Draw, name: str) -> Object:
    wanted = {}
    if draw.chance(0.75):
        wanted["memory"] = draw.pick(["3Gi", "12Gi", "20Gi", "38Gi", "45Gi"])
    if draw.chance(0.25):
        wanted["cores"] = draw.pick(["1", "3", "5"])
    if draw.chance(0.15):
        wanted["share"] = draw.pick(["300m", "1"])
    chosen = []
    if draw.chance(0.15):
        shared = "device.allowMultipleAllocations"
        chosen.append(draw.pick([shared, f"!{shared}"]))
    more = {"capacity": {"requests": wanted}} if wanted else {}
    every = draw.chance(0.08)
    return request(name, "gpu", *chosen, every=every, count=draw.pick([1, 1, 1, 2]), **more)
