"""The results of the simulated API server, and what their versions say is known."""

import pytest

from kschedx.model.api.release import Release
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.method import WriteMethod
from kschedx.replay.apiserver.objects.named import RequestedObject, kind_of_manifest
from kschedx.replay.apiserver.objects.version import NO_VERSION, Knowledge
from kschedx.replay.apiserver.server import Server
from kschedx.replay.apiserver.write import Deleted, Refused, Stored


def requested(kind, api_version="v1", **fields):
    manifest = {"apiVersion": api_version, "kind": kind, "metadata": {"name": "web"}, **fields}
    return RequestedObject(kind_of_manifest(api_version, kind), "web", "shop", manifest)


def quota(memory):
    return requested("ResourceQuota", spec={"hard": {"memory": memory}})


def cluster_queue(cpu):
    flavor = {"name": "spot", "resources": [{"name": "cpu", "nominalQuota": cpu}]}
    spec = {"resourceGroups": [{"coveredResources": ["cpu"], "flavors": [flavor]}]}
    return requested("ClusterQueue", "kueue.x-k8s.io/v1beta1", spec=spec)


@pytest.mark.parametrize("named", [quota("1Gi"), requested("ConfigMap", data={"mode": "fast"})])
def test_an_object_is_stored_and_then_deleted(named):
    server = Server(Snapshot(is_invented=True), Release())

    creation = server.send(named, WriteMethod())
    deletion = server.delete(named)

    assert isinstance(creation, Stored)
    assert (creation.before, creation.after.known_fields) == (NO_VERSION, Knowledge.WHOLE)
    assert isinstance(deletion, Deleted)
    assert (deletion.before.document, deletion.after) == (creation.after.document, NO_VERSION)


# No schema describes a custom resource, so its wrong value shows only when it gets its typed form.
@pytest.mark.parametrize("named", [quota("1 gigabyte"), cluster_queue("lots")])
def test_a_new_object_that_cannot_be_read_is_refused(named):
    server = Server(Snapshot(), Release())

    write = server.send(named, WriteMethod())

    assert isinstance(write, Refused)
    assert server.find_stored(named) is None


def test_the_last_manifest_stands_in_for_an_object_that_the_input_lacks():
    last = requested("ConfigMap", data={"mode": "fast"}).manifest
    new = requested("ConfigMap", data={"mode": "safe"})

    write = Server(Snapshot(), Release()).send(new, WriteMethod(), last)

    assert write.before.known_fields is Knowledge.MANIFEST_ONLY
    assert [change.path for change in write.changes] == [("data", "mode")]
