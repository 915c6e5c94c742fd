"""Clusters as the drivers of NVIDIA, AMD, Intel, dranet and the example driver publish them.

Names of attributes, devices, counters and classes are those of the drivers (December 2026):
kubernetes-sigs/dra-driver-nvidia-gpu, ROCm/k8s-gpu-dra-driver,
intel/intel-resource-drivers-for-kubernetes, kubernetes-sigs/dra-example-driver.
"""

from collections.abc import Callable
from typing import Any, Final

from tests.judges.kube_scheduler.devices.world import (
    World,
    amount,
    first_of,
    flag,
    request,
    text,
    version,
    whole,
)
from tests.judges.kube_scheduler.generate.draw import Draw, Object, names_of

ROOT: Final = "resource.kubernetes.io/pcieRoot"
BUS: Final = "resource.kubernetes.io/pciBusID"
NVIDIA: Final = "gpu.nvidia.com"
MIG: Final[dict[str, tuple[int, tuple[int, ...], int, tuple[int, ...], int]]] = {
    "1g.10gb": (19, (0, 1, 2, 3, 4, 5, 6), 1, (16, 1, 1, 1, 0), 9856),
    "1g.20gb": (15, (0, 2, 4, 6), 2, (26, 1, 1, 1, 0), 20096),
    "2g.20gb": (14, (0, 2, 4), 2, (32, 2, 2, 2, 0), 20096),
    "3g.40gb": (9, (0, 4), 4, (60, 3, 3, 3, 0), 40448),
    "4g.40gb": (5, (0,), 4, (64, 4, 4, 4, 0), 40448),
    "7g.80gb": (0, (0,), 8, (132, 8, 7, 7, 1), 81152),
}
"""Partitions of an H100: id, places where one can begin, memory slices, engines, memory in Mi."""
ENGINES: Final = ("multiprocessors", "copyEngines", "decoders", "jpegEngines", "ofaEngines")
COUNTERS: Final = {
    "multiprocessors": "multiprocessors",
    "copyEngines": "copy-engines",
    "decoders": "decoders",
    "encoders": "encoders",
    "jpegEngines": "jpeg-engines",
    "ofaEngines": "ofa-engines",
    "memory": "memory",
}


def realistic(draw: Draw) -> list[Object]:
    """The drivers' own devices, and what users ask of them."""
    world = World(draw)
    nodes = world.hosts(2, 6, cpu="64", mem="256Gi")
    _classes(world)
    for node in names_of(nodes):
        match draw.branch(0.3, 0.65, 0.75, 0.85):
            case 0:
                _nvidia_node(world, node, draw.pick([2, 4, 8]))
            case 1:
                _mig_node(world, node, draw.pick([1, 2]))
            case 2:
                _amd_node(world, node)
            case 3:
                _intel_node(world, node)
            case _:
                _example_node(world, node)
        if draw.chance(0.5):
            ports = [_port(i) for i in range(draw.pick([2, 4]))]
            world.slices("dra.net", node, ports, node=node)
    _train(world)
    target = world.target()
    made = draw.pick(REQUESTS)(draw)
    if made is None:
        many = {"nvidia.com/gpu": draw.pick(["1", "2"])}
        target["spec"]["containers"][0]["resources"] = {"limits": many, "requests": many}
    else:
        requests, rules = made
        world.use(target, world.claim("want0", *requests, constraints=rules))
    return world.everything(nodes)


def _classes(world: World) -> None:
    kind = f"device.driver == '{NVIDIA}' && device.attributes['{NVIDIA}'].type == "
    served = {"extendedResourceName": "nvidia.com/gpu"} if world.draw.chance(0.4) else {}
    world.device_class(NVIDIA, f"{kind}'gpu'", **served)
    world.device_class("mig.nvidia.com", f"{kind}'mig'")
    for driver in ("gpu.amd.com", "gpu.intel.com", "gpu.example.com"):
        world.device_class(driver, f"device.driver == '{driver}'")
    world.device_class("dranet", "device.driver == 'dra.net'")


def _nvidia(number: int, product: str) -> Object:
    new = "H100" in product
    return {
        "type": text("gpu"),
        "uuid": text(f"GPU-{number:08}-aaaa-bbbb-cccc-000000000000"),
        "productName": text(product),
        "brand": text("Nvidia"),
        "architecture": text("Hopper" if new else "Ampere"),
        "cudaComputeCapability": version("9.0.0" if new else "8.0.0"),
        "driverVersion": version("580.65.6"),
        "cudaDriverVersion": version("13.0.0"),
        BUS: text(f"0000:{number + 1:02x}:00.0"),
        ROOT: text(f"pci0000:{number // 2:02x}"),
    }


def _product(draw: Draw) -> str:
    return draw.pick(["NVIDIA H100 80GB HBM3", "NVIDIA A100-SXM4-80GB"])


def _nvidia_node(world: World, node: str, gpus: int) -> None:
    product = _product(world.draw)
    devices = [
        {
            "name": f"gpu-{i}",
            "attributes": _nvidia(i, product),
            "capacity": {"memory": amount("81559Mi")},
        }
        for i in range(gpus)
    ]
    world.slices(NVIDIA, node, devices, node=node)


def _mig_node(world: World, node: str, gpus: int) -> None:
    product = _product(world.draw)
    sets, devices = [], []
    for gpu in range(gpus):
        common = _nvidia(gpu, product)
        engines = dict(zip(ENGINES, ("132", "8", "7", "7", "1"), strict=True))
        capacity = {**engines, "encoders": "0", "memory": "81152Mi"}
        counters = _consumed(capacity, range(8))
        name = f"gpu-{gpu}-counter-set"
        sets.append({"name": name, "counters": counters})
        devices.append(_part(f"gpu-{gpu}", common, capacity, name, counters))
        devices += _partitions(f"gpu-{gpu}", common, name)
    world.slices(NVIDIA, node, {"sharedCounters": sets}, devices, node=node)
    small = [each for each in devices if "-mig-1g10gb" in each["name"] or "-mig-2g" in each["name"]]
    most = world.draw.pick([0, 1, 2, 4])
    for i, each in enumerate(_fitting(world.draw, small, most)):
        claim = world.claim(f"{node}-mig{i}", request("mig", "mig.nvidia.com"))
        world.holder(f"{node}-mig{i}", node, claim, each["name"], driver=NVIDIA)


def _consumed(capacity: dict[str, str], slices: range) -> Object:
    counters = {COUNTERS[name]: {"value": value} for name, value in capacity.items()}
    return {**counters, **{f"memory-slice-{i}": {"value": "1"} for i in slices}}


def _part(
    name: str, attributes: Object, capacity: dict[str, str], counter_set: str, counters: Object
) -> Object:
    return {
        "name": name,
        "attributes": attributes,
        "capacity": {key: amount(value) for key, value in capacity.items()},
        "consumesCounters": [{"counterSet": counter_set, "counters": counters}],
    }


def _partitions(gpu: str, common: Object, counter_set: str) -> list[Object]:
    devices = []
    for profile, (number, starts, width, engines, memory) in MIG.items():
        engine_counts = {key: str(value) for key, value in zip(ENGINES, engines, strict=True)}
        capacity = {**engine_counts, "encoders": "0", "memory": f"{memory}Mi"}
        attributes = {
            **{key: value for key, value in common.items() if key != "uuid"},
            "type": text("mig"),
            "parentUUID": common["uuid"],
            "profile": text(profile),
        }
        for start in starts:
            name = f"{gpu}-mig-{profile.replace('.', '')}-{number}-{start}"
            counters = _consumed(capacity, range(start, start + width))
            devices.append(_part(name, attributes, capacity, counter_set, counters))
    return devices


def _fitting(draw: Draw, devices: list[Object], most: int) -> list[Object]:
    """Partitions that have no memory slice in common."""
    taken: list[Object] = []
    used: set[tuple[str, str]] = set()
    for device in draw.sample(devices, len(devices)):
        needed = {
            (each["counterSet"], name)
            for each in device["consumesCounters"]
            for name in each["counters"]
            if name.startswith("memory-slice")
        }
        if len(taken) < most and not needed & used:
            taken.append(device)
            used |= needed
    return taken


def _amd_node(world: World, node: str) -> None:
    devices = []
    for i in range(world.draw.pick([4, 8])):
        attributes = {
            "type": text("amdgpu"),
            "productName": text("AMD_Instinct_MI300X_OAM"),
            "numaNode": whole(i // 4),
            "driverVersion": version("6.12.12"),
            "driverVersionFull": text("6.12.12"),
            "deviceID": text("0x74a1"),
            "partitionProfile": text("spx_nps1"),
            BUS: text(f"0000:{i + 5:02x}:00.0"),
            ROOT: text(f"pci0000:{i:02x}"),
        }
        units = {"computeUnits": amount("304"), "simdUnits": amount("1216")}
        capacity = {"memory": amount("196592Mi"), **units}
        name = f"gpu-{i}-{128 + i}"
        devices.append({"name": name, "attributes": attributes, "capacity": capacity})
    world.slices("gpu.amd.com", node, devices, node=node)


def _intel_node(world: World, node: str) -> None:
    devices = []
    for i in range(world.draw.pick([1, 2, 4])):
        sick = world.draw.chance(0.2)
        device: Object = {
            "name": f"0000-{i + 1:02x}-00-0-0x0bda",
            "attributes": {
                "model": text("Max 1100"),
                "family": text("Data Center Max"),
                "driver": text("xe"),
                "sriov": flag(True),
                "pciId": text("0x0bda"),
                "pciAddress": text(f"0000:{i + 1:02x}:00.0"),
                "health": text("Unhealthy" if sick else "Healthy"),
                "pciRoot": text(f"{i:02x}"),
                ROOT: text(f"pci0000:{i:02x}"),
                BUS: text(f"0000:{i + 1:02x}:00.0"),
            },
            "capacity": {"memory": amount("49136Mi"), "millicores": amount("1000")},
        }
        if sick:
            key, since = "HealthIssues-memorytemperature", "2026-02-01T00:00:00Z"
            device["taints"] = [{"key": key, "effect": "NoExecute", "timeAdded": since}]
        devices.append(device)
    world.slices("gpu.intel.com", node, devices, node=node)


def _example_node(world: World, node: str) -> None:
    devices = [
        {
            "name": f"gpu-{i}",
            "attributes": {
                "index": whole(i),
                "uuid": text(f"gpu-{i:04}"),
                "model": text("LATEST-GPU-MODEL"),
                "driverVersion": version("1.0.0"),
            },
            "capacity": {"memory": amount("80Gi")},
        }
        for i in range(8)
    ]
    world.slices("gpu.example.com", node, devices, node=node)


def _port(number: int) -> Object:
    attributes = {
        "dra.net/ifName": text(f"eth{number}"),
        "dra.net/rdma": flag(number > 0),
        "dra.net/numaNode": whole(number // 2),
        ROOT: text(f"pci0000:{number:02x}"),
    }
    return {"name": f"eth{number}", "attributes": attributes}


def _train(world: World) -> None:
    """Let pods have some of the whole GPUs."""
    draw = world.draw
    gpus = [each for each in world.free if each[1] == NVIDIA and "-mig-" not in each[3]]
    results = [
        each["status"]["allocation"]["devices"]["results"][0]
        for each in world.claims()
        if "status" in each
    ]
    cut = {(each["pool"], each["device"].split("-mig-")[0]) for each in results}
    taken = draw.sample(gpus, len(gpus) * 2 // 3 if draw.chance(0.6) else 0)
    for i, (node, _, pool, device) in enumerate(taken):
        if node and (pool, device) not in cut:
            claim = world.claim(f"train{i}", request("gpu", NVIDIA))
            world.holder(f"train{i}", node, claim, device, driver=NVIDIA)


# WHAT USERS ASK

Wanted = tuple[list[Object], list[Object]] | None
"""Requests and constraints; None: an extended resource."""
_ATTRIBUTES: Final = f"device.attributes['{NVIDIA}']"
_MEMORY: Final = f"device.capacity['{NVIDIA}'].memory"


def _one(device_class: str, *selectors: str, counts: tuple[int, ...] = (), **more: Any) -> Any:
    """A request for one device, or for one of these numbers of them."""
    name = "mig" if device_class == "mig.nvidia.com" else "gpu"

    def make(draw: Draw) -> Wanted:
        count = draw.pick(counts) if counts else 1
        return [request(name, device_class, *selectors, count=count, **more)], []

    return make


def _profile(draw: Draw) -> Wanted:
    selector = f"{_ATTRIBUTES}.profile == '{draw.pick(list(MIG))}'"
    return [request("mig", "mig.nvidia.com", selector, count=draw.pick([1, 2]))], []


def _any_gpu(draw: Draw) -> Wanted:
    half = request("half", "mig.nvidia.com", f"{_ATTRIBUTES}.profile == '3g.40gb'")
    whole_gpu, amd = request("whole", NVIDIA), request("amd", "gpu.amd.com")
    return [first_of("gpu", whole_gpu, half, amd)], []


def _near_network(draw: Draw) -> Wanted:
    port = request("nic", "dranet", "device.attributes['dra.net'].rdma")
    return [request("gpu", NVIDIA), port], [{"matchAttribute": ROOT}]


def _neighbours(draw: Draw) -> Wanted:
    return [request("gpu", NVIDIA, count=2)], [{"matchAttribute": ROOT}]


def _intel(draw: Draw) -> Wanted:
    family = "device.attributes['gpu.intel.com'].family == 'Data Center Max'"
    count = draw.pick([1, 2])
    sick = {"tolerations": [{"operator": "Exists", "effect": "NoExecute"}]}
    more: Object = sick if draw.chance(0.4) else {}
    return [request("gpu", "gpu.intel.com", family, count=count, **more)], []


def _parts_of_one(draw: Draw) -> Wanted:
    small = f"{_ATTRIBUTES}.profile.startsWith('1g')"
    requests = [request("mig", "mig.nvidia.com", small, count=draw.pick([2, 4]))]
    return requests, [{"matchAttribute": "gpu.nvidia.com/parentUUID"}]


def _by_device_plugin(draw: Draw) -> Wanted:
    return None


REQUESTS: Final[list[Callable[[Draw], Wanted]]] = [
    _one(NVIDIA, counts=(1, 2, 4, 8)),
    _one(NVIDIA, f"{_ATTRIBUTES}.productName.contains('H100')"),
    _one(NVIDIA, f"{_MEMORY}.compareTo(quantity('80Gi')) >= 0"),  # 81559Mi is a little less
    _profile,
    _one(NVIDIA, f"{_ATTRIBUTES}.memoryGiB >= 20"),  # no such attribute
    _one("mig.nvidia.com", f"{_ATTRIBUTES}.migProfile == '3g.40gb'"),  # it is called profile
    _any_gpu,
    _near_network,
    _neighbours,
    _one("gpu.amd.com", counts=(4, 8)),
    _intel,
    _one("gpu.example.com", counts=(1, 9)),
    _parts_of_one,
    _by_device_plugin,
]
