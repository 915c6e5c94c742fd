"""The law that fix 1 mends a broken link, for every broken case of the tests in this folder.

The fix is followed as a user would: its patch is applied, or its commands are run. The change must
then be OK. A fix in words is only for an address, as no value of a variable is printed, and for a
new request, whose amount is not known.
"""

import contextlib
import json
import re

import yaml

from kschedx.model.api.json_patch import patched_document
from tests.input.repository.trees import commit, git, write
from tests.lines import fix_result
from tests.questions import ask, check_without_fixes

THEN_OK = "the change is then OK"


def assert_fix_1_mends(case, folder):
    """Assert the law for a `Case` that breaks a link, in `try` and in `check --diff`."""
    _assert_for_try(case, folder)
    (folder / "repository").mkdir(exist_ok=True)
    with contextlib.chdir(folder / "repository"):
        _assert_for_patch(case)


def assessment_of(command, *arguments):
    """Return the assessment of a command line, without a search for fixes."""
    options = () if command == "check" else ("--no-fixes",)
    with check_without_fixes():
        answer = ask(command, "-o", "json", *options, *arguments)
    assert answer.out, answer.err
    return json.loads(answer.out)["assessment"]


def links_in(assessment):
    return [risk for risk in assessment["risks"] if risk["code"] == "broken-link"]


def is_in_words(fix):
    return not fix["replayed"] and re.search("variable|argument|request$", fix["action"])


def assert_mended(fix, before, after):
    """Assert that the change is OK, or that the fix admits a milder risk that no value avoids."""
    assert fix["replayed"]
    if THEN_OK in fix_result(fix):
        assert after["verdict"] == "ok", after
        return
    text = " ".join(row["text"] for row in fix["rows"])
    old_messages = [link["message"] for link in links_in(before)]
    for link in links_in(after):
        assert link["message"].partition(": ")[0] in text
        is_milder = link["verdict"] == "caution" and before["verdict"] != "caution"
        assert is_milder or (link["message"] in old_messages and len(old_messages) > 1)


def follow(fix, manifests, file):
    """Write the manifests with the fix's edits, and return the script that deploys them."""
    lines = []
    apply = f"kubectl apply -f {file}"
    for step in fix["steps"]:
        if step["command"]:
            lines.append(step["command"])
        elif not step["target"]:  # it waits for the change
            lines.append(apply)
        else:
            wanted = step["target"]["kind"].partition(".")[0], step["target"]["name"]
            (index,) = (
                index
                for index, each in enumerate(manifests)
                if (each["kind"], each["metadata"]["name"]) == wanted
            )
            manifests[index] = patched_document(manifests[index], step["patch"])
    file.write_text(yaml.safe_dump_all(manifests))
    return "\n".join(lines if apply in lines else [*lines, apply])


def _assert_for_try(case, folder):
    """Only the changed objects are applied, so that the fix has to reach the others."""
    *command, script = case.commands(folder)["try"]
    left_out = list(yaml.safe_load_all(case.base))
    manifests = [each for each in yaml.safe_load_all(case.new) if each and each not in left_out]
    if not manifests:
        return  # the case only removes an object, which `kubectl apply` does not do
    file = folder / "new.yaml"
    file.write_text(yaml.safe_dump_all(manifests))

    report = json.loads(ask(*command, "-o", "json", script).out)
    if not links_in(report["assessment"]):
        return  # likewise
    fix = report["fixes"][0]
    if is_in_words(fix):
        assert not any(step["patch"] or step["command"] for step in fix["steps"])
        return
    after = assessment_of(*command, follow(fix, manifests, file))

    assert_mended(fix, report["assessment"], after)


def _assert_for_patch(case):
    commit({"app.yaml": case.base})
    write({"app.yaml": case.new})
    command = "check", ".", "--no-config", "--no-cluster", "--base-ref", "HEAD"

    report = json.loads(ask(*command, "-o", "json").out)
    findings = [each for each in report["findings"] if each["rule"] == "broken-link"]
    fixes = [finding["fixes"][0] for finding in findings]
    patch = ask(*command, "--diff")
    if all(map(is_in_words, fixes)):
        assert not patch.out
        return
    assert patch.out, patch.err
    git("apply", text=patch.out)

    assert_mended(fixes[0], report["assessment"], assessment_of(*command))
