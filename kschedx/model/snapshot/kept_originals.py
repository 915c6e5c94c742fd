"""Which objects are kept with all their fields."""

from typing import Any

from kschedx.model.api.meta import Object
from kschedx.model.api.workloads.revision import Revision
from kschedx.model.snapshot.snapshot import Original


class KeptOriginals:
    """Of a workload's ReplicaSets without pods, only the newest is kept: there may be ten."""

    def __init__(self) -> None:
        self.by_place: dict[tuple[type[Object], str], Original] = {}
        self._newest: dict[object, tuple[tuple[int, str], tuple[type[Object], str]]] = {}

    def add(self, place: tuple[type[Object], str], item: Object, original: Any) -> None:
        if isinstance(item, Revision) and item.owns_pods and not item.replicas:
            number = item.metadata.annotations.get("deployment.kubernetes.io/revision", "")
            owner = (item.namespace, item.metadata.controller)
            age = (len(number), number)
            if (other := self._newest.get(owner)) is not None:
                if other[0] > age:
                    return
                self.by_place.pop(other[1], None)
            self._newest[owner] = age, place
        self.by_place[place] = original if isinstance(original, dict) else bytes(original)
