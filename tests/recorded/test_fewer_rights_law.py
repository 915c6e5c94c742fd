"""Fewer rights never give a better verdict, and never an alarm that all rights would not give.

Each recorded change is tried on a fake API server with all rights, and then by a user who may read
only the namespaces that it names, with and without the nodes.
"""

import json
import re
from importlib.resources import files

import yaml

from tests.questions import check_without_fixes
from tests.recorded.change import verdict_in
from tests.recorded.corpus import for_all_changes
from tests.recorded.servers import ask_server
from tests.unread.tenant_server import TenantServer


class Everything:
    """The plurals that somebody with all rights may list."""

    def __contains__(self, plural):
        return True


def assessment_of(server, folder, question, script):
    """Return the assessment; None if the command ends with an error, as a drain does."""
    answer = server.ask(folder, *question, "-o", "json", script=script, namespace=server.own[0])
    assert "error[internal]" not in answer.err, answer.err
    return json.loads(answer.out or "{}").get("assessment")


@for_all_changes()
def test_fewer_rights_give_no_better_verdict_and_no_false_alarm(change, part):
    content = change.content
    namespaces = [item["metadata"]["name"] for item in content.items if item["kind"] == "Namespace"]
    words = re.findall(
        r"[\w-]+", " ".join((*content.words, content.script, *content.files.values()))
    )
    own = [name for name in namespaces if name in words] or ["default"]

    for question in filter(None, (content.words, change.as_check)):
        options = "-o", "json", *(() if question[0] == "check" else ("--no-fixes",))

        def verdict_on(server, question=question, options=options):
            with check_without_fixes():
                answer = ask_server(change, server, *options, words=question, namespace=own[0])
            return verdict_in(answer)

        is_ok = verdict_on(TenantServer(content.items, own, Everything(), forbidden=())) == "ok"
        for everywhere in ((), ("nodes",)):
            verdict = verdict_on(TenantServer(content.items, own, everywhere))
            wrong = ("stuck", "refused", "unsafe") if is_ok else ("ok",)
            assert verdict not in wrong, (question, everywhere)


def test_the_deadlock_of_the_example_is_not_checked_for_the_owner_of_its_namespace(tmp_path):
    text = (files("kschedx") / "examples" / "upgrade.yaml").read_text()
    documents = filter(None, yaml.safe_load_all(text))
    items = [item for document in documents for item in document.get("items", [document])]
    items = json.loads(json.dumps(items, default=lambda time: f"{time:%Y-%m-%dT%H:%M:%SZ}"))
    question = "simulate-upgrade", "sts/db", "--image", "c=postgres:17.2", "--no-fixes"
    with_all_rights = TenantServer(items, ["prod"], Everything(), forbidden=())

    assert assessment_of(with_all_rights, tmp_path, question, "")["verdict"] == "stuck"
    found = assessment_of(TenantServer(items, ["prod"]), tmp_path, question, "")
    assert found["verdict"] == "not-checked"
    assert [doubt["code"] for doubt in found["doubts"]] == ["room"]
