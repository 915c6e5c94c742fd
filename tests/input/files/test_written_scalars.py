"""A dump that another program wrote is read; a manifest is refused as kubectl refuses it."""

from pathlib import Path

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from kschedx.base.errors import KschedxError
from kschedx.input.files.load import read_files
from kschedx.input.files.manifests import read_manifests
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.deployment import Deployment
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.with_without import apply_with_without

POD = """
apiVersion: v1
kind: Pod
metadata: {name: TEXT, uid: a, labels: {hash: TEXT, TEXT: a}}
spec:
  priority: 0x10
  hostNetwork: True
  containers: [{name: main, image: app, resources: {requests: {cpu: 1.50, memory: 1_000}}}]
"""
TEXTS = ["455343e38", "1234567e8", "1.10", "0755", "0o17", "12", "1.5", "true", "True", "y", "1e3"]


@pytest.mark.parametrize("text", TEXTS)
def test_a_text_field_takes_the_scalar_as_written(text: str, tmp_path: Path) -> None:
    (tmp_path / "dump.yaml").write_text(POD.replace("TEXT", text))

    (pod,) = read_files([str(tmp_path / "dump.yaml")]).all(Pod).values()

    assert (pod.name, pod.labels) == (text, {"hash": text, text: "a"})
    assert (pod.spec.priority, pod.spec.host_network) == (16, True)
    assert pod.spec.containers[0].resources.requests == {"cpu": 1.5, "memory": 1000}


def test_number_in_a_text_field_of_a_manifest_is_an_error(tmp_path: Path) -> None:
    file = tmp_path / "pod.yaml"
    file.write_text(POD.replace("TEXT", "455343e38"))

    with pytest.raises(KschedxError, match="expected a string, found a number"):
        read_manifests([str(file)])
    with pytest.raises(KschedxError, match="expected a string, found a number"):
        apply_with_without(Snapshot(), [str(file)])
    file.write_text(file.read_text().replace("uid: a, ", ""))
    with pytest.raises(KschedxError, match="expected a string, found a number"):
        read_files([str(file)])


def test_the_original_of_a_workload_has_plain_values(tmp_path: Path) -> None:
    text = "{kind: Deployment, metadata: {name: a, uid: a, labels: {v: 1.10}}, spec: {other: 0644}}"
    (tmp_path / "dump.yaml").write_text(f"# a dump\n{text}")

    original = read_files([str(tmp_path / "dump.yaml")]).original_documents[Deployment, "default/a"]

    assert isinstance(original, dict)
    assert (original["metadata"]["labels"], original["spec"]) == ({"v": "1.10"}, {"other": 420})


@given(st.dictionaries(*[st.text("0123456789eoxb._-+ynTRUE", min_size=1, max_size=10)] * 2))
def test_every_label_that_pyyaml_writes_is_read_back(
    tmp_path_factory: pytest.TempPathFactory, labels: dict[str, str]
) -> None:
    file = tmp_path_factory.getbasetemp() / "labels.yaml"
    pod = {"kind": "Pod", "metadata": {"name": "a", "labels": labels}}
    file.write_text(yaml.safe_dump({"items": [pod]}))

    assert read_files([str(file)]).all(Pod)["default/a"].labels == labels
