"""The fixes that a command prints for a cluster of a few objects, read from its JSON.

`of_new_workload` and `of_release` ask about one problem in two ways: `try` before it happens, and
`why` afterwards. The workloads are those of tests/replay/simulate/clusters.py.
"""

import copy
import io
import json
from contextlib import chdir
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple
from unittest import mock

import pytest

from tests.grid.cells import cell_named, output_for
from tests.questions import ask

in_why_and_try = pytest.mark.parametrize("command", ["why", "try"])

YESTERDAY = "2026-03-01T08:00:00Z"
TODAY = "2026-03-02T08:00:00Z"
_LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
_REVISION = "deployment.kubernetes.io/revision"


class PrintedFix(NamedTuple):
    codes: str
    """The codes of its steps, such as "raise-quota+add-node"."""
    action: str
    rule: str
    """The rule that keeps it off the card; empty if it is on the card."""
    is_complete: bool
    text: str
    """Its rows with their diffs, and its commands, on one line."""
    kind: str

    @classmethod
    def of(cls, fix):
        codes = dict.fromkeys(step["code"] for step in fix["steps"] if step["code"] != "wait")
        rows = (part for row in fix["rows"] for part in (row["text"], *row["lines"]))
        text = " ".join(" ".join(rows).split())
        return cls(
            "+".join(codes), fix["action"], fix["rule"], fix["complete"], text, fix["remedyKind"]
        )


class Card(NamedTuple):
    fixes: list[PrintedFix]
    """The fixes on the card, and then those that only --details shows."""

    @classmethod
    def of(cls, output):
        """Read the fixes for the first problem in the JSON of any command."""
        report = json.loads(output)
        if report.get("findings"):
            fixes = next((each["fixes"] for each in report["findings"] if each["fixes"]), [])
        elif report.get("creationFixes"):
            fixes = report["creationFixes"]["items"]
        elif report.get("explanations"):
            fixes = report["explanations"][0]["fixes"]["items"]
        else:
            fixes = report["fixes"]
            fixes = fixes["items"] if isinstance(fixes, dict) else fixes  # as `preempt` has them
        return cls([PrintedFix.of(fix) for fix in fixes])

    @property
    def shown(self):
        return [fix for fix in self.fixes if not fix.rule]

    @property
    def offered(self):
        """The codes of the steps of the fixes on the card."""
        return {code for fix in self.shown for code in fix.codes.split("+")}

    @property
    def mentioned(self):
        """The codes of the steps of all fixes, also of the details."""
        return {code for fix in self.fixes for code in fix.codes.split("+")}

    def fix(self, codes):
        """Return the fix on the card that has these steps. Fail if there is none."""
        return _first_with(codes, self.shown)

    def detail(self, codes):
        """Return the fix with these steps that a rule keeps off the card. Fail if there is none."""
        return _first_with(codes, [fix for fix in self.fixes if fix.rule])


def _first_with(codes, fixes):
    found = [fix for fix in fixes if fix.codes == codes]
    assert found, f"no {codes} among {[(fix.codes, fix.action) for fix in fixes]}"
    return found[0]


def output_of(items, *arguments, manifests=(), script=""):
    """Return what a command prints about a complete cluster. `manifests` are in change.json."""
    answer = answer_of(items, *arguments, manifests=manifests, script=script)
    assert answer.out, answer.err
    return answer.out


def answer_of(items, *arguments, manifests=(), script=""):
    """Like `output_of`, but return the whole answer, which may be an error."""
    verb, *rest = arguments
    stdin = io.TextIOWrapper(io.BytesIO(script.encode()))
    with TemporaryDirectory() as folder, chdir(folder), mock.patch("sys.stdin", stdin):
        Path("cluster.json").write_text(json.dumps(_as_list(items)))
        Path("change.json").write_text(json.dumps(_as_list(manifests)))
        return ask(verb, "-f", "cluster.json", "--complete", *rest)


def _as_list(items):
    return {"apiVersion": "v1", "kind": "List", "items": list(items)}


def asked(items, command, *arguments, **inputs):
    return Card.of(output_of(items, command, "-o", "json", *arguments, **inputs))


def why(items, target="deploy/web", *options):
    return asked(items, "why", target, *options)


def tried(items, script, manifests=()):
    return asked(items, "try", "-", script=script, manifests=manifests)


def applied(items, *objects, command="try"):
    """Return the card of `try` or `check` for the manifests of these objects."""
    manifests = [manifest_of(each) for each in objects]
    if command == "check":
        return asked(items, "check", "change.json", manifests=manifests)
    return tried(items, "kubectl apply -f change.json", manifests)


def of_cell(command, name):
    """Return the card of `why` or `try` for a cell of the grid, asked anew."""
    cell = cell_named(name)
    answer = cell.asked_why if command == "why" else cell.tried
    return Card.of(answer("-o", "json"))


def shared_card(command, name):
    """Like `of_cell`, for a test that patches nothing."""
    return Card.of(output_for(command, name))


def manifest_of(item):
    """Return a stored object without the fields that only the cluster sets."""
    manifest = copy.deepcopy({key: value for key, value in item.items() if key != "status"})
    manifest["metadata"].pop("uid", None)
    return manifest


def of_new_workload(command, others, workload, *, is_refused=False):
    """Return the card for a workload that is applied for the first time, and lacks a pod.

    `workload` has the pods as they are afterwards. `why` sees none of them if they are refused.
    """
    if command != "why":
        return applied(others, workload[0], command=command)
    stored = [each for each in workload if not (is_refused and each["kind"] == "Pod")]
    return why([*others, *stored], f"{workload[0]['kind']}/{workload[0]['metadata']['name']}")


def of_release(command, others, old, new, *, is_refused=False):
    """Return the card for the rollout of a Deployment whose first new pod does not run.

    `old` has the running pods. `new` is the same Deployment with the new template, and a Pending
    pod.
    """
    if command == "why":
        return why([*others, *stuck_rollout(old, new, is_refused=is_refused)])
    stored, *owned = copy.deepcopy(old)
    changed = copy.deepcopy(stored)
    changed["spec"]["template"] = new[0]["spec"]["template"]
    # Without this annotation, kubectl apply keeps the fields that the new manifest lacks.
    stored["metadata"]["annotations"] = {_LAST_APPLIED: json.dumps(manifest_of(stored))}
    return applied([*others, stored, *owned], changed, command=command)


def stuck_rollout(old, new, *, is_refused=False):
    """Return the objects of a Deployment whose revision 2 is `new`, a day after `old`."""
    item, old_set, *old_pods = copy.deepcopy(old)
    _, new_set, new_pod = json.loads(json.dumps(new).replace("-old", "-new"))
    item["spec"]["template"] = copy.deepcopy(new_set["spec"]["template"])
    item["metadata"] |= {"creationTimestamp": YESTERDAY, "annotations": {_REVISION: "2"}}
    _make_revision("1", YESTERDAY, old_set, old_pods)
    _make_revision("2", TODAY, new_set, [new_pod])
    return [item, old_set, *old_pods, new_set, *([] if is_refused else [new_pod])]


def _make_revision(number, time, replica_set, pods):
    label = {"pod-template-hash": f"hash{number}"}
    replica_set["metadata"]["annotations"] = {_REVISION: number}
    replica_set["spec"]["selector"]["matchLabels"] |= label
    replica_set["spec"]["template"]["metadata"]["labels"] |= label
    for each in (replica_set, *pods):
        each["metadata"]["creationTimestamp"] = time
        each["metadata"]["labels"] = each["metadata"].get("labels", {}) | label
