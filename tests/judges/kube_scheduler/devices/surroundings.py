"""What is around a claim: templates, other nodes, pods to evict, pools, extended resources."""

from typing import Final

from tests.judges.kube_scheduler.devices.world import (
    API,
    GPU,
    NIC,
    OLD,
    Free,
    World,
    on,
    request,
    text,
    whole,
    zone,
)
from tests.judges.kube_scheduler.generate.draw import Draw, Object, name_of, names_of

FABRIC: Final = "fabric.example.com"
EACH: Final = {"perDeviceNodeSelection": True}
OWNER: Final = {
    "apiVersion": "v1",
    "kind": "Pod",
    "name": "target",
    "uid": "default-target",
    "controller": True,
}


def extended(draw: Draw) -> list[Object]:
    """Extended resources that device classes stand for."""
    world = World(draw)
    nodes = world.hosts(2, 5)
    world.device_class("gpu", f"device.driver == '{GPU}'", extendedResourceName="example.com/gpu")
    if draw.chance(0.25):
        model = f"device.driver == '{GPU}' && device.attributes['{GPU}'].model == 'A'"
        newer = world.device_class("new-gpu", model, extendedResourceName="example.com/gpu")
        newer["metadata"]["creationTimestamp"] = draw.pick([OLD, "2026-02-02T00:00:00Z"])
    world.device_class("nic", f"device.driver == '{NIC}'")
    for node in nodes:
        _equip(world, node)
    world.busy(nodes, 0, 4, chance=0.6)
    for each in world.pods:
        if "resourceClaims" not in each["spec"] and draw.chance(0.3):
            one = {"example.com/gpu": "1"}
            each["spec"]["containers"][0]["resources"] = {
                "requests": {"cpu": "1", **one},
                "limits": one,
            }
    target = world.target(inits=draw.chance(0.4))
    _ask_for_resources(draw, target)
    if draw.chance(0.2):
        wanted = request("r0", draw.pick(["gpu", "nic"]), count=draw.pick([1, 2]))
        world.use(target, world.claim("want0", wanted))
    if draw.chance(0.1):
        _leave_claim(world)
    return world.everything(nodes)


def _equip(world: World, node: Object) -> None:
    """GPUs by device plugin, by slices, by both or not at all."""
    draw = world.draw
    drawn = draw.random.random()
    if drawn < 0.3:
        for part in ("allocatable", "capacity"):
            node["status"][part]["example.com/gpu"] = draw.pick(["0", "1", "2", "4"])
    if drawn > 0.2:
        world.slices(GPU, name_of(node), world.gpus(1, 4), node=name_of(node))
    if draw.chance(0.4):
        world.slices(NIC, name_of(node), [world.nic(0)], node=name_of(node))


def _ask_for_resources(draw: Draw, target: Object) -> None:
    implicit = "deviceclass.resource.kubernetes.io/"
    gpu = "example.com/gpu"
    names = [gpu, gpu, f"{implicit}gpu", f"{implicit}nic", "example.com/other"]
    spec = target["spec"]
    for container in [*spec["containers"], *spec.get("initContainers", [])]:
        if container["name"] != "c0" and draw.chance(0.4):
            continue
        name = draw.pick(names) if draw.chance(0.9) else gpu
        many = draw.pick(["1", "1", "2", "3"])
        resources = container.setdefault("resources", {})
        resources.setdefault("limits", {})[name] = many
        resources.setdefault("requests", {})[name] = many


def _leave_claim(world: World) -> None:
    """A claim that an earlier attempt made for the pod's extended resources."""
    claim = world.claim(
        "target-extended-resources-x",
        request("container-0-request-0", "gpu"),
        annotations={"resource.kubernetes.io/extended-resource-claim": "true"},
        ownerReferences=[OWNER],
    )
    if world.free and world.draw.chance(0.5):
        free = world.draw.pick(world.free)
        world.allocate(claim, [("container-0-request-0", free)], on(free[0]))


def templates(draw: Draw) -> list[Object]:
    """Claims made from templates, claims of others, claims held already, claims going away."""
    world = World(draw)
    nodes = world.hosts(2, 5)
    world.classes()
    for node in names_of(nodes):
        if draw.chance(0.9):
            world.slices(GPU, node, world.gpus(1, 3), node=node)
    world.busy(nodes, 1, 5)
    target = world.target()
    spec = {"spec": {"devices": {"requests": [request("r0", "gpu")]}}}
    metadata = {"name": "one-gpu", "namespace": "default"}
    world.objects.append(
        {"apiVersion": API, "kind": "ResourceClaimTemplate", "metadata": metadata, "spec": spec}
    )
    count = draw.pick([1, 1, 2])
    statuses = [each for i in range(count) for each in _from_template(world, target, f"t{i}")]
    shared = [each for i in range(draw.pick([0, 1, 1])) for each in _held(world, f"bound{i}")]
    target["status"]["resourceClaimStatuses"] = statuses
    world.use(target, *shared, templates=["one-gpu"] * count)
    return world.everything(nodes)


def _from_template(world: World, target: Object, entry: str) -> list[Object]:
    """What the pod's status says of a claim, after making it."""
    draw = world.draw
    drawn = draw.random.random()
    name = f"target-{entry}-abcde"
    if drawn < 0.1:  # the controller has not made it yet
        return []
    if drawn < 0.16:  # not needed
        return [{"name": entry}]
    status = {"name": entry, "resourceClaimName": name}
    if drawn < 0.21:  # made, and gone
        return [status]
    owner = OWNER if drawn > 0.26 else {**OWNER, "name": "older", "uid": "other"}
    claim = world.claim(name, request("r0", "gpu"), ownerReferences=[owner])
    if drawn > 0.94:
        claim["metadata"] |= {
            "deletionTimestamp": "2026-03-03T00:00:00Z",
            "finalizers": ["resource.kubernetes.io/delete-protection"],
        }
    elif drawn > 0.7 and world.free:  # allocated in an earlier attempt
        free = draw.pick(world.free)
        users = [target] if draw.chance(0.5) else []
        world.allocate(claim, [("r0", free)], on(free[0]), users)
    return [status]


def _held(world: World, name: str) -> list[Object]:
    """A claim that has its devices, of another pod or of nobody; none if no device is free."""
    draw = world.draw
    used = world.claims("used")
    if used and draw.chance(0.5):
        return [draw.pick(used)]
    if not world.free:
        return []
    free = draw.pick(world.free)
    claim = world.claim(name, request("r0", "gpu"))
    conditions: Object = {}
    if draw.chance(0.5):
        conditions = {
            "bindingConditions": ["example.com/attached"],
            "bindingFailureConditions": ["example.com/broken"],
        }
    users = []
    if draw.chance(0.4) and len(world.pods) > 1:
        users = draw.sample(world.pods[:-1], 1)
    where = on(free[0])
    world.allocate(claim, [("r0", free)], where, users, conditions, allocationTimestamp=OLD)
    if conditions and draw.chance(0.7):
        claim["status"]["devices"] = [_device_status(draw, free)]
    return [claim]


def _device_status(draw: Draw, device: Free) -> Object:
    condition = {
        "type": draw.pick(["example.com/attached", "example.com/broken"]),
        "status": draw.pick(["True", "True", "False"]),
        "lastTransitionTime": OLD,
        "reason": "Test",
        "message": "",
    }
    _, driver, pool, name = device
    return {"driver": driver, "pool": pool, "device": name, "conditions": [condition]}


def network(draw: Draw) -> list[Object]:
    """Devices that more than one node can reach."""
    world = World(draw)
    nodes = world.hosts(2, 6, ragged=draw.chance(0.2))
    names = names_of(nodes)
    world.classes()
    world.device_class("fabric", f"device.driver == '{FABRIC}'")
    _fabric(world, names)
    for node in names:
        if draw.chance(0.5):
            world.slices(GPU, node, world.gpus(1, 2), node=node)
    world.busy(nodes, 0, 3)
    shared = [each for each in world.free if each[0] is None]
    taken = draw.sample(shared, min(len(shared), draw.pick([0, 1, 2, 3])))
    for i, each in enumerate(taken):
        where = zone("z1") if each[2] == "fabric-z1" else None
        claim = world.claim(f"net{i}", request("r0", "fabric"))
        world.allocate(claim, [("r0", each)], where, world.pods[:1])
    target = world.target()
    chosen = []
    if draw.chance(0.5):
        least = draw.pick([50, 100, 400])
        chosen.append(f"device.attributes['{FABRIC}'].speed >= {least}")
    count = draw.pick([1, 1, 2, 3])
    requests = [request("port", "fabric", *chosen, count=count, every=draw.chance(0.08))]
    if draw.chance(0.4):
        requests.append(request("gpu", "gpu"))
    claims = [world.claim("want0", *requests)]
    held = world.claims("net")
    if held and draw.chance(0.3):
        claims = [draw.pick(held), *(claims if draw.chance(0.5) else [])]
    world.use(target, *claims)
    return world.everything(nodes)


def _fabric(world: World, nodes: list[str]) -> None:
    draw = world.draw
    for each in draw.some(["z1", "z2", "z3"], 0.7):
        ports = [_port(draw, f"port-{i}", each) for i in range(draw.whole(1, 3))]
        world.slices(FABRIC, f"fabric-{each}", ports, reach={"nodeSelector": zone(each)})
    if draw.chance(0.5):
        world.slices(FABRIC, "everywhere", [_vlan(draw, i) for i in range(draw.whole(1, 2))])
    if draw.chance(0.5):
        mixed = [_mixed(draw, f"mixed-{i}", nodes) for i in range(draw.whole(1, 4))]
        world.slices(FABRIC, "mixed", mixed, reach=EACH)
    if draw.chance(0.3):
        far = {
            "name": "far-0",
            "attributes": {"speed": whole(100)},
            "bindsToNode": True,
            "bindingConditions": ["example.com/attached"],
            "bindingFailureConditions": ["example.com/broken"],
        }
        world.slices(FABRIC, "slow", [far])


def _port(draw: Draw, name: str, place: str) -> Object:
    speed = whole(draw.pick([100, 400]))
    return {"name": name, "attributes": {"zone": text(place), "speed": speed}}


def _vlan(draw: Draw, number: int) -> Object:
    shared = {"allowMultipleAllocations": True} if draw.chance(0.3) else {}
    return {"name": f"vlan-{number}", "attributes": {"speed": whole(10)}, **shared}


def _mixed(draw: Draw, name: str, nodes: list[str]) -> Object:
    reach: list[Object] = [
        {"nodeName": draw.pick(nodes)},
        {"nodeSelector": zone(draw.pick(["z1", "z2"]))},
        {"allNodes": True},
    ]
    return {"name": name, "attributes": {"speed": whole(50)}, **draw.pick(reach)}


def preemption(draw: Draw) -> list[Object]:
    """Does evicting pods free their devices? (It does not, for the scheduler.)"""
    world = World(draw)
    nodes = world.hosts(1, 5, cpu="4")
    world.classes()
    for node in names_of(nodes):
        if draw.chance(0.9):
            world.slices(GPU, node, world.gpus(1, 3), node=node)
    world.busy(nodes, 2, 12, chance=0.5, most=1, prios=[0, 10, 100, 1000])
    target = world.target(big=True, prio=draw.pick([0, 100, 500]))
    cpu = draw.pick(["1", "2", "3"])
    target["spec"]["containers"][0]["resources"] = {"requests": {"cpu": cpu}}
    claims = [world.claim("want0", request("r0", "gpu", count=draw.pick([1, 1, 2])))]
    held = [each for each in world.claims() if "status" in each]
    if held and draw.chance(0.25):
        claims = [draw.pick(held)]
    elif world.free and draw.chance(0.25):
        free = draw.pick(world.free)
        kept = world.claim("kept", request("r0", "gpu"))
        claims = [world.allocate(kept, [("r0", free)], on(free[0]))]
    world.use(target, *claims)
    if draw.chance(0.4):
        app = {"matchLabels": {"app": draw.pick(["web", "db"])}}
        world.objects.append(
            {
                "apiVersion": "policy/v1",
                "kind": "PodDisruptionBudget",
                "metadata": {"name": "pdb", "namespace": "default"},
                "spec": {"selector": app},
                "status": {"disruptionsAllowed": draw.pick([0, 1])},
            }
        )
    return world.everything(nodes)


def pools(draw: Draw) -> list[Object]:
    """Generations, incomplete and invalid pools."""
    world = World(draw)
    nodes = world.hosts(1, 5)
    names = names_of(nodes)
    world.classes()
    for node in names:
        _pool(world, node)
        if draw.chance(0.3):
            world.slices(NIC, node, [world.nic(0)], node=node)
    if draw.chance(0.3):  # one pool over several nodes
        devices = [{"name": f"d-{node}", "nodeName": node} for node in names]
        world.slices(FABRIC, "shared", devices, reach=EACH)
        if draw.chance(0.5):
            newer = [{"name": "d-new", "nodeName": "elsewhere"}]
            world.slices(FABRIC, "shared", newer, reach=EACH, generation=2)
    world.device_class("fabric", f"device.driver == '{FABRIC}'")
    world.busy(nodes, 0, 4)
    target = world.target()
    device_class = draw.pick(["gpu", "gpu", "gpu", "nic", "fabric"])
    every = draw.chance(0.25)
    wanted = request("r0", device_class, every=every, count=draw.pick([1, 1, 2, 3]))
    world.use(target, world.claim("want0", wanted))
    return world.everything(nodes)


def _pool(world: World, node: str) -> None:
    draw = world.draw
    drawn = draw.branch(0.35, 0.5, 0.65, 0.78, 0.9)
    gpus = world.gpus(2, 5)
    half = len(gpus) // 2
    match drawn:
        case 0:
            world.slices(GPU, node, gpus[:half], gpus[half:], node=node)
        case 1:  # one slice is missing
            world.slices(GPU, node, gpus, node=node, count=2)
        case 2:  # an older generation is still there
            world.slices(GPU, node, [world.gpu(9)], node=node)
            count = draw.pick([1, 1, 2])
            world.slices(GPU, node, gpus, node=node, generation=2, count=count)
        case 3:  # a name twice
            world.slices(GPU, node, gpus, [world.gpu(0)], node=node)
        case 4:
            world.slices(GPU, node, gpus, node=node)
