"""An item of a list that a patch replaces must be complete, even if the object is partly known.

The API server of 1.34 refuses the taint without an effect.
"""

import json

import pytest

from benchmarks.clusters import as_stored
from tests.questions import ask

NODE = f"node/{as_stored.node_name(0)}"


def in_template(**spec):
    return {"template": {"spec": spec}}


def preferring(term):
    preferred = [{"weight": 1, "podAffinityTerm": {"labelSelector": {}, **term}}]
    affinity = {"podAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": preferred}}
    return in_template(affinity=affinity)


@pytest.fixture(scope="module")
def snapshot(tmp_path_factory):
    folder = tmp_path_factory.mktemp("patched")
    items = list(as_stored.cluster(nodes=3, pods_per_node=5))
    (folder / "dump.json").write_text(json.dumps({"kind": "List", "items": items}))
    saved = str(folder / "saved.json")
    assert ask("snapshot", saved, "-f", str(folder / "dump.json"), "--complete").code == 0
    return saved


@pytest.mark.parametrize(
    ("target", "spec", "missing"),
    [
        (NODE, {"taints": [{"key": "a"}]}, "effect"),
        (NODE, {"taints": [{"key": "a", "effect": "PreferNoSchedule"}]}, ""),
        ("deploy/app-0", preferring({}), "topologyKey"),
        ("deploy/app-0", preferring({"topologyKey": "zone"}), ""),
        ("deploy/app-0", in_template(tolerations=[{"operator": "Exists"}]), ""),
        # The stored container has the other fields.
        ("deploy/app-0", in_template(containers=[{"name": "app", "tty": True}]), ""),
    ],
)
def test_only_an_incomplete_item_is_refused(snapshot, target, spec, missing):
    patch = "kubectl", "patch", target, "-n", "team-0", "-p", json.dumps({"spec": spec})

    answer = ask("try", "-f", snapshot, "--no-fixes", "--", *patch)

    assert answer.out.startswith("Refused") == bool(missing), answer
    assert f"{missing} is required" in answer.err if missing else not answer.err
