"""`try` reads the commands with which a fix tests, saves, copies or creates an object."""

import json

import pytest

from kschedx.base.errors import KschedxError
from kschedx.changes.deploy.shell.reading import read_script
from kschedx.model.cluster.wording.printed_commands import copy_command, create_command
from tests.advice.cards import output_of
from tests.advice.objects import namespaced, storage_class
from tests.replay.simulate.clusters import node, pod

CLUSTER = [node("n1"), storage_class("disk"), pod("p", "100")]
SAVE = "kubectl get pod p -o json >> saved-pod-p.json"
WAIT = "kubectl wait pod p --timeout=0 --for="
REPLACE = "kubectl replace --force -f -"


@pytest.mark.parametrize(
    ("script", "verdict"),
    [
        (copy_command(("storageclass", "disk"), {"metadata": {"name": "copy"}}), "ok"),
        (copy_command(("storageclass", "disk"), {"metadata": {"name": "disk"}}), "refused"),
        (f"kubectl get pod gone -o json | {REPLACE}", "refused"),
        (create_command(namespaced("ServiceAccount", "new")), "ok"),
        (f"{WAIT}condition=PodScheduled=false && {SAVE} && kubectl label node n1 a=b", "ok"),
        (f"{WAIT}condition=PodScheduled=true && kubectl label node n1 a=b", "refused"),
        (f"{WAIT}'jsonpath={{.metadata.uid}}=other' && kubectl label node n1 a=b", "refused"),
        (f"{WAIT}'jsonpath={{.status.phase}}=Pending' && kubectl label node n1 a=b", "ok"),
    ],
)
def test_script_gets_its_verdict(script, verdict):
    report = json.loads(output_of(CLUSTER, "try", "--no-fixes", "-o", "json", "-", script=script))

    assert report["assessment"]["verdict"] == verdict


@pytest.mark.parametrize(
    ("script", "problem"),
    [
        (f"{SAVE}; kubectl create -f saved-pod-p.json", "a file that the script writes"),
        (f"{SAVE}; kubectl apply -f .", "a file that the script writes"),
        (f"{SAVE} | {REPLACE}", "is redirected"),
        (f"kubectl get pods -o json | {REPLACE}", "only for one object"),
        (f"kubectl get pod p | {REPLACE}", "cannot read this pipe"),
        (f"kubectl get pod p -o json | kubectl patch -f - -p {{}} -o json | {REPLACE}", "--local"),
        (f"kubectl get pod p -o json --context=other | {REPLACE}", "another cluster"),
    ],
)
def test_script_that_would_be_misread_is_refused(script, problem):
    with pytest.raises(KschedxError, match=problem):
        read_script(script)
