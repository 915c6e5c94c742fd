"""A Released volume is named even if it has another class, as its owner expects it to bind."""

from tests.replay.simulate.clusters import node, pod
from tests.replay.simulate.drains import answer
from tests.screens import flat


def test_released_volume_of_another_class_is_named_with_both_obstacles() -> None:
    size, modes = {"storage": "1Gi"}, {"accessModes": ["ReadWriteOnce"]}
    claim = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data", "namespace": "default"},
        "spec": modes | {"resources": {"requests": size}},
        "status": {"phase": "Pending"},
    }
    former = {"storageClassName": "manual", "claimRef": {"namespace": "default", "name": "trial"}}
    volume = {
        "apiVersion": "v1",
        "kind": "PersistentVolume",
        "metadata": {"name": "disk"},
        "spec": modes | former | {"capacity": size},
        "status": {"phase": "Released"},
    }
    user = pod("db", "1", volumes=[{"name": "a", "persistentVolumeClaim": {"claimName": "data"}}])

    screen = flat(answer([node("n1"), claim, volume, user], "why db").text)

    assert "disk, is Released, and still reserved for the former claim trial" in screen
    assert "also has the class manual" in screen
    assert "claimRef" not in screen
