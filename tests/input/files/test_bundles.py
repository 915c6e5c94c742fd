"""Support bundles, as folders and archives, complete and damaged."""

from __future__ import annotations

import gzip
import io
import json
import stat
import tarfile
import zipfile
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, reject, settings
from hypothesis import strategies as st

from kschedx.base.errors import KschedxError
from kschedx.input.files import archives
from kschedx.input.files.limits import DEFAULT_MAX_BYTES
from kschedx.input.files.load import read_files
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.storage import PersistentVolumeClaim
from kschedx.model.snapshot.snapshot import Snapshot
from tests.laws import share_of

Files = Mapping[str, str]


def item(name: str, namespace: str = "", **more: Any) -> dict[str, Any]:
    return {"metadata": {"name": name, **({"namespace": namespace} if namespace else {})}, **more}


def listed(kind: str, *items: Any, api_version: str = "v1") -> str:
    return json.dumps({"kind": kind, "apiVersion": api_version, "items": items})


NODE = item("n1", kind="Node", apiVersion="v1")
POD = item("p1", "shop", kind="Pod", apiVersion="v1")

CLUSTER_INFO_DUMP: Files = {
    "dump/nodes.json": listed("NodeList", item("n1")),
    "dump/shop/pods.json": listed("PodList", item("p1", "shop")),
    "dump/shop/events.json": listed("EventList", item("e1", "shop")),
    "dump/shop/replication-controllers.json": listed("ReplicationControllerList"),
    "dump/shop/p1/logs.txt": "==== START logs\n{",
}
_GATHER = "must-gather.local.1/quay-io-openshift-sha256-ab"
MUST_GATHER: Files = {
    f"{_GATHER}/cluster-scoped-resources/core/nodes/n1.yaml": json.dumps(NODE),
    f"{_GATHER}/cluster-scoped-resources/machineconfiguration.openshift.io/a.yaml": "{{ broken",
    f"{_GATHER}/namespaces/shop/core/pods.yaml": listed("PodList", item("p1", "shop")),
    f"{_GATHER}/namespaces/shop/pods/p1/p1.yaml": "{{ broken",
    f"{_GATHER}/namespaces/shop/pods/p1/main/logs/current.log": "x",
    f"{_GATHER}/namespaces/all/namespaces/shop/core/persistentvolumeclaims.yaml": listed(
        "PersistentVolumeClaimList", item("c1", "shop")
    ),
    f"{_GATHER}/event-filter.html": "<html>",
    f"{_GATHER}/pod_network_connectivity_check/a.json": "broken",
}
_BUNDLE = "support-bundle-2026"
SUPPORT_BUNDLE: Files = {
    f"{_BUNDLE}/version.yaml": "apiVersion: troubleshoot.sh/v1beta2\nkind: SupportBundle\n",
    f"{_BUNDLE}/cluster-info/cluster_version.json": json.dumps(
        {"info": {"gitVersion": "v1.34.2"}, "string": "v1.34.2"}
    ),
    f"{_BUNDLE}/cluster-resources/nodes.json": json.dumps({"metadata": {}, "items": [item("n1")]}),
    f"{_BUNDLE}/cluster-resources/nodes-errors.json": '["no"]',
    f"{_BUNDLE}/cluster-resources/pods/shop.json": json.dumps([item("p1", "shop")]),
    f"{_BUNDLE}/cluster-resources/pods/empty.json": "null",
    f"{_BUNDLE}/cluster-resources/pods/logs/shop/p1/main.json": "broken",
    f"{_BUNDLE}/cluster-resources/pvcs/shop.json": listed(
        "PersistentVolumeClaimList", item("c1", "shop")
    ),
    f"{_BUNDLE}/cluster-resources/pod-disruption-budgets/shop.json": json.dumps(
        [item("b1", "shop", kind="PodDisruptionBudget", apiVersion="policy/v1")]
    ),
    f"{_BUNDLE}/cluster-resources/custom-resources/widgets.yaml": "{{ broken",
    f"{_BUNDLE}/analysis.json": "broken",
}
_YAMLS = "supportbundle_1/yamls"
HARVESTER: Files = {
    f"{_YAMLS}/cluster/v1/nodes.yaml": listed("List", item("n1")),
    f"{_YAMLS}/cluster/longhorn.io/v1beta1/nodes.yaml": listed("List", item("n1", kind="Node")),
    f"{_YAMLS}/namespaced/shop/v1/pods.yaml": listed("List", item("p1", "shop")),
    f"{_YAMLS}/namespaced/shop/metrics.k8s.io/v1beta1/pods.yaml": listed(
        "List", item("p2", "shop")
    ),
    f"{_YAMLS}/namespaced/shop/batch.example.com/v1alpha1/jobs.yaml": listed("List", item("j")),
    f"{_YAMLS}/namespaced/shop/v1/persistentvolumeclaims.yaml": listed("List"),
    f"{_YAMLS}/namespaced/shop/apps/v1/daemonsets.yaml": "apiVersion: v1\nitems: []\nkind: List\n",
    "supportbundle_1/logs/shop/p1/main.log": "{",
}
SONOBUOY: Files = {
    "sonobuoy/meta/config.json": "broken",
    "sonobuoy/resources/cluster/core_v1_nodes.json": json.dumps([item("n1")]),
    "sonobuoy/resources/ns/shop/core_v1_pods.json": json.dumps([item("p1", "shop")]),
    "sonobuoy/resources/ns/shop/longhorn.io_v1beta1_nodes.json": json.dumps([item("n2", "shop")]),
}
BUNDLES = {
    "Harvester": HARVESTER,
    "Sonobuoy": SONOBUOY,
    "cluster-info dump": CLUSTER_INFO_DUMP,
    "must-gather": MUST_GATHER,
    "support bundle": SUPPORT_BUNDLE,
}


def as_folder(files: Files, folder: Path) -> Path:
    for name, text in files.items():
        path = folder / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    return folder / next(iter(files)).partition("/")[0]


def packed(files: Files, *extra: tarfile.TarInfo) -> bytes:
    made = io.BytesIO()
    with tarfile.open(fileobj=made, mode="w") as archive:
        for member in extra:
            archive.addfile(member)
        for name, text in files.items():
            member = tarfile.TarInfo(name)
            member.size = len(text.encode())
            archive.addfile(member, io.BytesIO(text.encode()))
    return made.getvalue()


def as_tar(files: Files, folder: Path) -> Path:
    path = folder / "bundle.tar"
    path.write_bytes(packed(files))
    return path


def as_tar_gz(files: Files, folder: Path) -> Path:
    path = folder / "bundle.tar.gz"
    path.write_bytes(gzip.compress(packed(files)))
    return path


def as_nameless(files: Files, folder: Path) -> Path:
    """An archive without a file extension."""
    path = folder / "download"
    path.write_bytes(gzip.compress(packed(files)))
    return path


def zipped(files: Files) -> bytes:
    made = io.BytesIO()
    with zipfile.ZipFile(made, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, text in files.items():
            archive.writestr(name, text)
    return made.getvalue()


def as_zip(files: Files, folder: Path) -> Path:
    path = folder / "bundle.zip"
    path.write_bytes(zipped(files))
    return path


FORMS = (as_folder, as_tar, as_tar_gz, as_nameless, as_zip)


def names(snapshot: Snapshot) -> dict[str, list[str]]:
    return {kind.__name__: list(items) for kind, items in snapshot.objects.items() if items}


EXPECTED = {
    "Harvester": {"Node": ["n1"], "Pod": ["shop/p1"], "PodMetrics": ["shop/p2"]},
    "Sonobuoy": {"Node": ["n1"], "Pod": ["shop/p1"]},
    "cluster-info dump": {"Node": ["n1"], "Pod": ["shop/p1"]},
    "must-gather": {"Node": ["n1"], "PersistentVolumeClaim": ["shop/c1"], "Pod": ["shop/p1"]},
    "support bundle": {
        "Node": ["n1"],
        "PersistentVolumeClaim": ["shop/c1"],
        "Pod": ["shop/p1"],
        "PodDisruptionBudget": ["shop/b1"],
    },
}


@pytest.mark.parametrize("form", FORMS, ids=lambda form: form.__name__)
@pytest.mark.parametrize("bundle", BUNDLES)
def test_bundle_is_read_in_every_form(
    bundle: str, form: Callable[[Files, Path], Path], tmp_path: Path
) -> None:
    snapshot = read_files([str(form(BUNDLES[bundle], tmp_path))])

    keys = names(snapshot)
    assert {kind: keys[kind] for kind in sorted(keys)} == EXPECTED[bundle]
    assert snapshot.version == ("v1.34.2" if bundle == "support bundle" else None)
    assert not snapshot.coverage.complete


def member(name: str, kind: bytes, target: str = "") -> tarfile.TarInfo:
    made = tarfile.TarInfo(name)
    made.type = kind
    made.linkname = target
    return made


PLAIN: Files = {"pods.json": listed("PodList", item("p1", "shop"))}


@pytest.mark.parametrize("kind", [tarfile.SYMTYPE, tarfile.LNKTYPE, tarfile.FIFOTYPE])
def test_links_and_devices_are_not_followed(kind: bytes, tmp_path: Path) -> None:
    path = tmp_path / "a.tar"
    path.write_bytes(packed(PLAIN, member("nodes.json", kind, "/etc/passwd")))

    assert names(read_files([str(path)])) == {"Pod": ["shop/p1"]}


def test_links_in_zip_archives_are_not_followed(tmp_path: Path) -> None:
    path = tmp_path / "a.zip"
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr("pods.json", PLAIN["pods.json"])
        link = zipfile.ZipInfo("nodes.json")
        link.external_attr = (stat.S_IFLNK | 0o777) << 16
        archive.writestr(link, "/etc/passwd")

    assert names(read_files([str(path)])) == {"Pod": ["shop/p1"]}


def refused(
    content: bytes, folder: Path, name: str = "a.tar.gz", max_bytes: int = DEFAULT_MAX_BYTES
) -> tuple[str, str]:
    path = folder / name
    path.write_bytes(content)
    with pytest.raises(KschedxError) as caught:
        read_files([str(path)], max_bytes=max_bytes)
    assert caught.value.exit_code == 3
    assert "\n" not in caught.value.message
    return caught.value.code, caught.value.message.removeprefix(f"{path}: ")


@pytest.mark.parametrize(
    "path", ["../pods.json", "/etc/pods.json", "a/../../pods.json", "..\\p.json"]
)
def test_path_that_leaves_the_archive_is_an_error(path: str, tmp_path: Path) -> None:
    code, message = refused(packed({path: PLAIN["pods.json"]}), tmp_path)

    assert (code, message) == (
        "unsafe-archive",
        f"a path in this archive points outside it: {path!r}",
    )
    assert refused(zipped({path: PLAIN["pods.json"]}), tmp_path)[0] == "unsafe-archive"


def test_truncated_archive_is_an_error(tmp_path: Path) -> None:
    whole = gzip.compress(packed({"pods.json": listed("PodList", *[POD] * 500)}))

    assert refused(whole[: len(whole) // 2], tmp_path)[0] == "broken-archive"
    whole = zipped({"pods.json": listed("PodList", *[POD] * 500)})
    assert refused(whole[: len(whole) // 2], tmp_path)[0] == "broken-archive"


def test_archives_inside_are_not_opened(tmp_path: Path) -> None:
    inner = gzip.compress(packed(PLAIN))
    logs = packed_bytes("inner.tar.gz", inner)
    dressed = packed_bytes("pods.json.gz", inner)

    assert refused(logs, tmp_path)[0] == "empty-archive"
    assert refused(dressed, tmp_path)[0] == "archive-in-archive"
    assert refused(gzip.compress(inner), tmp_path, "x.gz")[0] == "not-yaml"
    assert refused(packed_bytes("pods.json", zipped(PLAIN)), tmp_path)[0] == "archive-in-archive"


def packed_bytes(name: str, content: bytes) -> bytes:
    made = io.BytesIO()
    with tarfile.open(fileobj=made, mode="w") as archive:
        member = tarfile.TarInfo(name)
        member.size = len(content)
        archive.addfile(member, io.BytesIO(content))
    return made.getvalue()


def test_archive_that_unpacks_beyond_the_limit_is_an_error(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    bomb = gzip.compress(packed({"logs/a.log": "0" * 100_000, **PLAIN}))
    monkeypatch.setattr(archives, "SKIPPED_FACTOR", 5)
    assert refused(bomb, tmp_path, max_bytes=10_000)[0] == "too-large"

    large = packed({"pods.json": " " * 10_000 + PLAIN["pods.json"]})
    assert refused(large, tmp_path, max_bytes=5_000)[0] == "too-large"
    several = {f"{n}.json": " " * 3_000 + "{}" for n in range(3)}
    assert refused(zipped(several), tmp_path, max_bytes=5_000)[0] == "too-large"
    monkeypatch.setattr(archives, "MAX_FILES", 1)
    assert refused(packed({"a.log": "", **PLAIN}), tmp_path)[0] == "too-large"
    assert refused(zipped({"a.log": "", **PLAIN}), tmp_path)[0] == "too-large"


def test_utf_16_file_and_latin_1_file_are_read(tmp_path: Path) -> None:
    path = tmp_path / "dump" / "pods.json"
    path.parent.mkdir()
    path.write_bytes(PLAIN["pods.json"].encode("utf-16"))
    assert names(read_files([str(path.parent)])) == {"Pod": ["shop/p1"]}

    path.write_bytes("kind: Pod\nmetadata: {name: p2} # \xe4".encode("latin-1"))
    assert names(read_files([str(path.parent)])) == {"Pod": ["default/p2"]}


WHOLE = {name: packed(files) for name, files in BUNDLES.items()}


@settings(max_examples=share_of(150), deadline=None)
@given(data=st.data(), name=st.sampled_from(sorted(WHOLE)), squeezed=st.booleans())
def test_damaged_bundles_cause_one_error_message(
    tmp_path_factory: pytest.TempPathFactory, data: st.DataObject, name: str, squeezed: bool
) -> None:
    content = bytearray(gzip.compress(WHOLE[name]) if squeezed else WHOLE[name])
    for _ in range(data.draw(st.integers(0, 4))):
        content[data.draw(st.integers(0, len(content) - 1))] = data.draw(st.integers(0, 255))
    cut = data.draw(st.integers(0, len(content)))
    path = tmp_path_factory.mktemp("damaged") / "bundle.tar.gz"
    path.write_bytes(bytes(content[:cut] if data.draw(st.booleans()) else content))
    try:
        read_files([str(path)])
    except KschedxError as error:
        refusal = error
    else:
        reject()  # the damage hit nothing that is read

    assert refusal.exit_code == 3
    assert "\n" not in refusal.message
    assert refusal.message.startswith(str(path))


def test_kinds_in_a_bundle_count_as_read(tmp_path: Path) -> None:
    snapshot = read_files([str(as_folder(SUPPORT_BUNDLE, tmp_path))])

    assert snapshot.was_read(Pod)
    assert snapshot.was_read(Node)
    assert snapshot.was_read(PodDisruptionBudget)
    assert snapshot.was_read(PersistentVolumeClaim)


NODE_WITH_IMAGES = item(
    "n1", kind="Node", apiVersion="v1", status={"images": [{"names": ["a"], "sizeBytes": 1}]}
)
MISSING_PODS: dict[str, tuple[Files, str]] = {
    "cluster-info dump of two namespaces": (
        {**CLUSTER_INFO_DUMP, "dump/kube-system/pods.json": listed("PodList")},
        "only pods of kube-system and shop were read: nodes with other pods",
    ),
    "cluster-info dump of all namespaces": (
        {
            **CLUSTER_INFO_DUMP,
            "dump/kube-node-lease/pods.json": listed("PodList"),
            "dump/kube-public/pods.json": listed("PodList"),
        },
        "",
    ),
    "a bundle without some namespaces": (
        {
            **HARVESTER,
            f"{_YAMLS}/cluster/v1/namespaces.yaml": listed(
                "List", item("shop"), item("bank"), item("kube-public")
            ),
        },
        "the pods of 1 namespace (bank) were not read: nodes with such pods",
    ),
    "kubectl get without -A": (
        {"a/all.json": listed("List", NODE_WITH_IMAGES, POD)},
        "only pods of shop were read: nodes with other pods",
    ),
    "kubectl get with -A": (
        {"a/all.json": listed("List", NODE_WITH_IMAGES, POD, {**POD, **item("d", "kube-system")})},
        "",
    ),
}


@pytest.mark.parametrize(("files", "note"), MISSING_PODS.values(), ids=MISSING_PODS.keys())
def test_note_names_the_namespaces_that_were_not_read(
    files: Files, note: str, tmp_path: Path
) -> None:
    notes = read_files([str(as_folder(files, tmp_path))]).notes

    assert notes == ((f"{note} have less room than shown",) if note else ())


def test_an_empty_list_in_a_bundle_means_that_there_are_none(tmp_path: Path) -> None:
    snapshot = read_files([str(as_folder(HARVESTER, tmp_path))])

    assert snapshot.was_read(PersistentVolumeClaim, "shop")
    assert not snapshot.was_read(PersistentVolumeClaim, "bank")
    assert not snapshot.was_read(PodDisruptionBudget)


def test_cluster_info_dump_in_one_file_is_read(tmp_path: Path) -> None:
    log = (
        "==== START logs for container c of pod shop/p1 ====\n{\n"
        "==== END logs for container c ====\n"
    )
    path = tmp_path / "dump.txt"
    path.write_text(
        "\n".join((listed("NodeList", item("n1")), listed("PodList", item("p1", "shop")), log))
    )

    assert names(read_files([str(path)])) == {"Node": ["n1"], "Pod": ["shop/p1"]}


@pytest.mark.parametrize("form", FORMS, ids=lambda form: form.__name__)
@pytest.mark.parametrize("folder", ["statefulsets-errors.json", "pod-disruption-budgets"])
def test_list_is_known_by_its_content_and_not_by_its_folder(
    folder: str, form: Callable[[Files, Path], Path], tmp_path: Path
) -> None:
    sets = listed("ReplicaSetList", item("r1", "blog"), api_version="apps/v1")
    manifests = listed("List", item("p2", "blog", kind="Pod", apiVersion="v1"))
    more = {f"{_BUNDLE}/cluster-resources/{folder}/blog.json": sets, f"{_BUNDLE}/a.json": manifests}

    snapshot = read_files([str(form({**SUPPORT_BUNDLE, **more}, tmp_path))])

    assert names(snapshot) == {**EXPECTED["support bundle"], "ReplicaSet": ["blog/r1"]}
    assert not snapshot.was_read(PodDisruptionBudget, "blog")


_QUERY = {"queryobj": "pods", "namespace": "default"}


@pytest.mark.parametrize(
    ("queries", "lacks_pods"),
    [([_QUERY], False), ([_QUERY | {"error": {}}, _QUERY], True), ([], True), ([7], True)],
)
def test_sonobuoy_has_read_the_empty_lists_that_it_has_asked_for(
    queries: list[Any], lacks_pods: bool, tmp_path: Path
) -> None:
    namespaces = json.dumps([item("shop"), item("default")])
    more = {
        "sonobuoy/meta/query-time.json": json.dumps(queries),
        "sonobuoy/resources/cluster/core_v1_namespaces.json": namespaces,
    }

    assert (
        read_files([str(as_folder({**SONOBUOY, **more}, tmp_path))]).coverage.lacks_pods
        is lacks_pods
    )
