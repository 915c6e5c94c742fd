"""A cluster with devices: classes, slices, claims, and the pods that use them."""

from collections.abc import Sequence
from typing import Any, Final, Unpack

from tests.judges.kube_scheduler.generate.draw import Draw, Object, name_of
from tests.judges.kube_scheduler.generate.nodes import NodeOptions, fleet
from tests.judges.kube_scheduler.generate.pods import PodOptions, load, pod

API: Final = "resource.k8s.io/v1"
GPU: Final = "gpu.example.com"
NIC: Final = "nic.example.com"
OLD: Final = "2026-02-01T00:00:00Z"
Free = tuple[str | None, str, str, str]
"""Node (None: a device of several), driver, pool, device."""


def text(value: str) -> Object:
    return {"string": value}


def whole(value: int) -> Object:
    return {"int": value}


def flag(value: bool) -> Object:
    return {"bool": value}


def version(value: str) -> Object:
    return {"version": value}


def cel(expression: str) -> Object:
    return {"cel": {"expression": expression}}


def amount(value: str, policy: Object | None = None) -> Object:
    return {"value": value, **({"requestPolicy": policy} if policy else {})}


def attribute(name: str, driver: str = GPU) -> str:
    return f"device.attributes['{driver}'].{name}"


def capacity(name: str, driver: str = GPU) -> str:
    return f"device.capacity['{driver}'].{name}"


def on(node: str | None) -> Object:
    fields = [{"key": "metadata.name", "operator": "In", "values": [node]}]
    return {"nodeSelectorTerms": [{"matchFields": fields}]}


def zone(*zones: str) -> Object:
    labels = [{"key": "topology.kubernetes.io/zone", "operator": "In", "values": list(zones)}]
    return {"nodeSelectorTerms": [{"matchExpressions": labels}]}


def request(
    name: str, device_class: str, *selectors: str, count: int = 1, every: bool = False, **more: Any
) -> Object:
    """A request for a number of devices of a class, or for all of them."""
    made: Object = {"deviceClassName": device_class, "allocationMode": "ExactCount", "count": count}
    if every:
        made = {"deviceClassName": device_class, "allocationMode": "All"}
    if selectors:
        made["selectors"] = [cel(each) for each in selectors]
    return {"name": name, "exactly": {**made, **more}}


def first_of(name: str, *requests: Object) -> Object:
    """A request with alternatives."""
    choices = [{"name": each["name"], **each["exactly"]} for each in requests]
    return {"name": name, "firstAvailable": choices}


class World:
    """Everything but the nodes, and which devices are free."""

    def __init__(self, draw: Draw) -> None:
        self.draw = draw
        self.objects: list[Object] = []
        self.pods: list[Object] = []
        self.free: list[Free] = []

    def everything(self, nodes: Sequence[Object]) -> list[Object]:
        return [*nodes, *self.objects, *self.pods]

    def hosts(self, low: int, high: int, **options: Unpack[NodeOptions]) -> list[Object]:
        alike: NodeOptions = {"cpu": "16", "mem": "32Gi", "pods": "110"}
        alike.update(options)
        return fleet(self.draw, low, high, **alike)

    # DEVICES

    def device_class(self, name: str, *expressions: str, **spec: Any) -> Object:
        selectors = {"selectors": [cel(each) for each in expressions]} if expressions else {}
        made = {
            "apiVersion": API,
            "kind": "DeviceClass",
            "metadata": {"name": name, "creationTimestamp": OLD},
            "spec": {**selectors, **spec},
        }
        self.objects.append(made)
        return made

    def classes(self) -> None:
        large = f"{capacity('memory')}.compareTo(quantity('40Gi')) >= 0"
        self.device_class("gpu", f"device.driver == '{GPU}'")
        self.device_class("big-gpu", f"device.driver == '{GPU}' && {large}")
        self.device_class("nic", f"device.driver == '{NIC}'")

    def slices(
        self,
        driver: str,
        pool: str,
        *parts: list[Object] | Object,
        node: str | None = None,
        reach: Object | None = None,
        generation: int = 1,
        count: int | None = None,
    ) -> None:
        """A ResourceSlice for each part: devices, or an object with shared counters."""
        where = {"nodeName": node} if node else reach or {"allNodes": True}
        for number, part in enumerate(parts):
            slices = len(parts) if count is None else count
            numbers = {"generation": generation, "resourceSliceCount": slices}
            spec: Object = {"driver": driver, "pool": {"name": pool, **numbers}, **where}
            if isinstance(part, dict):
                spec |= part
            else:
                spec["devices"] = part
                self.free += [(node, driver, pool, each["name"]) for each in part]
            name = f"{pool}-{driver.split('.')[0]}-g{generation}-{number}"
            self.objects.append(
                {
                    "apiVersion": API,
                    "kind": "ResourceSlice",
                    "metadata": {"name": name, "creationTimestamp": OLD},
                    "spec": spec,
                }
            )

    def gpu(self, number: int, **attributes: Object) -> Object:
        return {
            "name": f"gpu-{number}",
            "attributes": {
                "model": text(self.draw.pick("AAB")),
                "index": whole(number),
                "driverVersion": version(self.draw.pick(["1.2.0", "1.10.3", "2.0.0"])),
                "healthy": flag(self.draw.chance(0.9)),
                "numa": whole(number // 2),
                **attributes,
            },
            "capacity": {"memory": amount(self.draw.pick(["16Gi", "40Gi", "80Gi"]))},
        }

    def gpus(self, low: int, high: int) -> list[Object]:
        return [self.gpu(number) for number in range(self.draw.whole(low, high))]

    def nic(self, number: int, **attributes: Object) -> Object:
        return {
            "name": f"nic-{number}",
            "attributes": {
                "speed": whole(self.draw.pick([10, 100, 400])),
                "numa": whole(number),
                f"{GPU}/numa": whole(number),
                "rdma": flag(self.draw.chance(0.5)),
                **attributes,
            },
        }

    def nics(self, low: int, high: int) -> list[Object]:
        return [self.nic(number) for number in range(self.draw.whole(low, high))]

    def selectors(self) -> list[str]:
        choices = [
            f"{attribute('model')} == 'A'",
            attribute("healthy"),
            f"{capacity('memory')}.compareTo(quantity('40Gi')) >= 0",
            f"{attribute('driverVersion')}.isGreaterThan(semver('1.9.0'))",
            f"{attribute('index')} in [0, 2]",
            f"{attribute('numa')} < 1",
        ]
        return self.draw.sample(choices, self.draw.pick([1, 1, 2]))

    # CLAIMS

    def claim(
        self, name: str, *requests: Object, constraints: Sequence[Object] = (), **metadata: Any
    ) -> Object:
        devices: Object = {"requests": list(requests)}
        if constraints:
            devices["constraints"] = list(constraints)
        made = {
            "apiVersion": API,
            "kind": "ResourceClaim",
            "metadata": {"name": name, "namespace": "default", "uid": f"uid-{name}", **metadata},
            "spec": {"devices": devices},
        }
        self.objects.append(made)
        return made

    def claims(self, prefix: str = "") -> list[Object]:
        """Those whose name begins so."""
        return [
            each
            for each in self.objects
            if each["kind"] == "ResourceClaim" and name_of(each).startswith(prefix)
        ]

    def allocate(
        self,
        claim: Object,
        results: Sequence[tuple[str, Free]],
        where: Object | None = None,
        pods: Sequence[Object] = (),
        more: Object | None = None,
        **allocation: Any,
    ) -> Object:
        """Give devices to requests of a claim. `more`: further fields of each result."""
        devices = [
            {"request": name, "driver": driver, "pool": pool, "device": device, **(more or {})}
            for name, (_, driver, pool, device) in results
        ]
        allocation = {"devices": {"results": devices}, **allocation}
        if where:
            allocation["nodeSelector"] = where
        claim["status"] = {"allocation": allocation}
        if pods:
            claim["status"]["reservedFor"] = [
                {"resource": "pods", "name": name_of(each), "uid": f"default-{name_of(each)}"}
                for each in pods
            ]
        taken = {each[1:] for _, each in results}
        self.free = [each for each in self.free if each[1:] not in taken]
        return claim

    def use(self, user: Object, *claims: Object, templates: Sequence[str] = ()) -> None:
        """Let a pod name claims and templates, in its first container too."""
        named = [
            {"name": f"c{number}", "resourceClaimName": name_of(each)}
            for number, each in enumerate(claims)
        ] + [
            {"name": f"t{number}", "resourceClaimTemplateName": name}
            for number, name in enumerate(templates)
        ]
        user["spec"]["resourceClaims"] = named
        resources = user["spec"]["containers"][0].setdefault("resources", {})
        resources["claims"] = [{"name": each["name"]} for each in named]

    # PODS

    def holder(
        self,
        name: str,
        node: str,
        claim: Object,
        device: str,
        *,
        driver: str = GPU,
        more: Object | None = None,
    ) -> None:
        """A running pod with one GPU for the only request of a claim."""
        made = pod(self.draw, name, "default", node)
        self.pods.append(made)
        wanted = claim["spec"]["devices"]["requests"][0]["name"]
        taken = [(wanted, (node, driver, node, device))]
        self.use(made, self.allocate(claim, taken, on(node), [made], more))

    def busy(
        self,
        nodes: Sequence[Object],
        low: int,
        high: int,
        chance: float = 0.75,
        most: int = 2,
        **options: Unpack[PodOptions],
    ) -> None:
        """Running pods, most of them with devices of their node."""
        pods = load(self.draw, nodes, (low, high), **options)
        self.draw.random.shuffle(self.free)
        for number, each in enumerate(pods):
            node = each["spec"]["nodeName"]
            taken = [one for one in self.free if one[0] == node][: self.draw.whole(1, most)]
            if taken and self.draw.chance(chance):
                claim = self.claim(f"used{number}", request("r0", "gpu", count=len(taken)))
                self.allocate(claim, [("r0", one) for one in taken], on(node), [each])
                self.use(each, claim)
        self.pods += pods

    def target(self, **options: Unpack[PodOptions]) -> Object:
        made = pod(self.draw, "target", **options)
        self.pods.append(made)
        return made
