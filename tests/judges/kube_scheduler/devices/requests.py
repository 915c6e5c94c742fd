"""What claims ask for: counts, alternatives, constraints, selectors."""

from typing import Final

from tests.judges.kube_scheduler.devices.world import (
    GPU,
    NIC,
    World,
    first_of,
    flag,
    request,
    text,
)
from tests.judges.kube_scheduler.generate.draw import Draw, Object, names_of

ROOT: Final = "resource.kubernetes.io/pcieRoot"
EXPRESSIONS: Final = [
    "true",
    "has({A}.model)",
    "'{D}' in device.attributes",
    "'model' in device.attributes['{D}']",
    "{A}.?fast.orValue(false)",
    "device.attributes['{D}'][?'fast'].orValue(true)",
    "{A}.?fast.hasValue()",
    "cel.bind(a, {A}, a.model == 'A' && a.numa == 0)",
    "{A}.model.matches('^[AB]$')",
    "{A}.model.lowerAscii() == 'a'",
    "{A}.model in ['A', 'C']",
    "{A}.driverVersion.major() == 1",
    "{A}.driverVersion.compareTo(semver('1.9.0')) > 0",
    "!{A}.driverVersion.isLessThan(semver('1.10.0'))",
    "{A}.driverVersion == semver('2.0.0')",
    "{C}.memory.isGreaterThan(quantity('16Gi'))",
    "{C}.memory == quantity('40Gi')",
    "{C}.memory.sub(quantity('8Gi')).compareTo(quantity('30Gi')) > 0",
    "{C}.memory.asInteger() > 20000000000",
    "isQuantity('10Gi') && sign({C}.memory) == 1",
    "device.attributes.exists(d, d == '{D}')",
    "{A}.all(k, k != 'broken')",
    "[0, 1, 2].exists(i, {A}.index == i)",
    "{A}.index % 2 == 0 || {A}.model == 'B'",
    "size({A}.model) == 1",
    "{A}.healthy ? {A}.numa == 0 : false",
    "device.attributes['other.example.com'].?x.orValue(1) == 1",
    "string({A}.index) == '1'",
    "{A}.fast",
    "{A}.fast == true || {A}.model == 'A'",
    "{A}.index == '1'",
    "{A}.model > 3",
    "device.attributes['other.example.com'].x == 1",
    "{C}.cores.compareTo(quantity('1')) > 0",
    "{A}.model == 'A' && {A}.fast",
    "{A}.model != 'A' || {A}.fast",
    "1 / {A}.numa > 0",
]


def plain(draw: Draw) -> list[Object]:
    """Requests for numbers of devices, for all, and with admin access."""
    world = World(draw)
    nodes = world.hosts(1, 6, taints=draw.chance(0.2))
    world.classes()
    for node in names_of(nodes):
        if draw.chance(0.9):
            world.slices(GPU, node, world.gpus(1, 6), node=node)
        if draw.chance(0.4):
            world.slices(NIC, node, world.nics(1, 2), node=node)
    world.busy(nodes, 0, 6)
    target = world.target(tols=draw.chance(0.2))
    claims = []
    for number in range(draw.pick([1, 1, 1, 2, 3])):
        requests = [_plain(world, f"r{i}") for i in range(draw.pick([1, 1, 2]))]
        claims.append(world.claim(f"want{number}", *requests))
    if draw.chance(0.05):
        claims[0]["spec"]["devices"]["requests"][0]["exactly"]["deviceClassName"] = "nope"
    world.use(target, *claims)
    return world.everything(nodes)


def _plain(world: World, name: str) -> Object:
    draw = world.draw
    device_class = draw.pick(["gpu", "gpu", "gpu", "big-gpu", "nic"])
    chosen = world.selectors() if device_class != "nic" and draw.chance(0.5) else []
    more = {"adminAccess": True} if draw.chance(0.08) else {}
    every = draw.chance(0.1)
    return request(name, device_class, *chosen, every=every, count=draw.pick([1, 1, 2, 3]), **more)


def alternatives(draw: Draw) -> list[Object]:
    """Prioritized lists, and the score they give."""
    world = World(draw)
    nodes = world.hosts(2, 6)
    world.classes()
    for node in names_of(nodes):
        if draw.chance(0.95):
            world.slices(GPU, node, world.gpus(1, 4), node=node)
        if draw.chance(0.5):
            world.slices(NIC, node, world.nics(1, 2), node=node)
    world.busy(nodes, 0, 5)
    target = world.target()
    claims = [_choices(world, f"want{number}") for number in range(draw.pick([1, 1, 2]))]
    if draw.chance(0.04):
        last = first_of("last", request("s0", "gpu"), request("s1", "nope"))
        claims[0]["spec"]["devices"]["requests"].append(last)
    if draw.chance(0.15):
        world.device_class("free")
        everywhere = world.claim("everywhere", request("r0", "free"))
        taken = [("r0", (None, "net.example.com", "net", "vlan-1"))]
        claims.append(world.allocate(everywhere, taken))
    world.use(target, *draw.sample(claims, len(claims)))
    return world.everything(nodes)


def _choices(world: World, name: str) -> Object:
    """A claim with alternatives."""
    draw = world.draw
    requests, rules = [], []
    for i in range(draw.pick([1, 1, 2])):
        options = [_choice(world, f"s{j}") for j in range(draw.pick([2, 2, 3, 4]))]
        several = draw.chance(0.85)
        requests.append(first_of(f"r{i}", *options) if several else request(f"r{i}", "gpu"))
    if draw.chance(0.25):
        rule: Object = {"matchAttribute": f"{GPU}/{draw.pick(['numa', 'model'])}"}
        if draw.chance(0.5):
            several = "firstAvailable" in requests[0]
            rule["requests"] = [draw.pick(["r0", "r0/s0"] if several else ["r0"])]
        rules.append(rule)
    return world.claim(name, *requests, constraints=rules)


def _choice(world: World, name: str) -> Object:
    draw = world.draw
    device_class = draw.pick(["gpu", "gpu", "big-gpu", "nic"])
    chosen = world.selectors() if device_class != "nic" and draw.chance(0.6) else []
    every = draw.chance(0.2)
    return request(name, device_class, *chosen, every=every, count=draw.pick([1, 1, 2, 3, 4]))


def constraints(draw: Draw) -> list[Object]:
    """What devices must share or must not, across drivers too."""
    world = World(draw)
    nodes = world.hosts(1, 5)
    world.classes()
    for node in names_of(nodes):
        gpus = []
        for i in range(draw.whole(2, 6)):
            root = {ROOT: text(f"pci0000:0{i // 2}")} if draw.chance(0.9) else {}
            gpus.append(world.gpu(i, **root))
        world.slices(GPU, node, gpus, node=node)
        if draw.chance(0.85):
            roots = [{ROOT: text(f"pci0000:0{i}")} for i in range(draw.whole(1, 3))]
            nics = [world.nic(i, **root) for i, root in enumerate(roots)]
            world.slices(NIC, node, nics, node=node)
    world.busy(nodes, 0, 4, chance=0.5, most=1)
    target = world.target()
    device_class = draw.pick(["gpu", "gpu", "big-gpu"])
    chosen = world.selectors() if draw.chance(0.3) else []
    every = draw.chance(0.08)
    count = draw.pick([1, 1, 2, 2, 3])
    requests = [request("gpus", device_class, *chosen, every=every, count=count)]
    if draw.chance(0.6):
        requests.append(request("nics", "nic", count=draw.pick([1, 1, 1, 2])))
    if draw.chance(0.2):
        requests.append(request("more", "gpu"))
    distinct = draw.chance(0.25)
    names = [each["name"] for each in requests]
    rules = [_rule(draw, names, distinct=distinct) for _ in range(draw.pick([1, 1, 2]))]
    world.use(target, world.claim("want0", *requests, constraints=rules))
    return world.everything(nodes)


def _rule(draw: Draw, requests: list[str], *, distinct: bool) -> Object:
    kind = draw.pick(["matchAttribute", "distinctAttribute"]) if distinct else "matchAttribute"
    attributes = [f"{GPU}/{name}" for name in ("numa", "numa", "healthy", "model", "nothing")]
    rule: Object = {kind: draw.pick([ROOT, ROOT, ROOT, *attributes])}
    if draw.chance(0.5):
        rule["requests"] = draw.sample(requests, draw.whole(1, len(requests)))
    return rule


def selectors(draw: Draw) -> list[Object]:
    """CEL of every sort, with attributes that only some devices have."""
    world = World(draw)
    nodes = world.hosts(1, 4)
    world.classes()
    for node in names_of(nodes):
        fast = draw.chance(0.4)
        gpus = []
        for i in range(draw.whole(1, 4)):
            more = {"fast": flag(draw.chance(0.7))} if fast else {}
            gpus.append(world.gpu(i, **more))
        world.slices(GPU, node, gpus, node=node)
    world.busy(nodes, 0, 3)
    target = world.target()
    odd = draw.chance(0.2)
    if odd:
        world.device_class("odd", _filled(draw.pick(EXPRESSIONS)))
    device_class = "odd" if odd else draw.pick(["gpu", "big-gpu"])
    chosen = [_filled(each) for each in draw.sample(EXPRESSIONS, draw.pick([1, 1, 2]))]
    wanted = request("r0", device_class, *chosen, count=draw.pick([1, 1, 2]))
    world.use(target, world.claim("want0", wanted))
    return world.everything(nodes)


def _filled(expression: str) -> str:
    """{A}, {C} and {D} stand for the attributes, capacities and name of the driver."""
    attributes, capacities = f"device.attributes['{GPU}']", f"device.capacity['{GPU}']"
    return expression.replace("{A}", attributes).replace("{C}", capacities).replace("{D}", GPU)
