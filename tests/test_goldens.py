"""The golden file of a JSON report changes with its facts, and not with its wording."""

import json

from tests.goldens import PROSE, codes_and_facts, without_prose
from tests.questions import ask


def stuck_rollout():
    return ask("simulate-upgrade", "sts/db", "-f", "example:upgrade", "-o", "json").out


def test_sentences_are_left_out_but_names_and_commands_stay():
    facts = {"workload": "StatefulSet prod/db", "command": "kubectl uncordon n1", "count": 2}
    worded = {"result": "not simulated", "reason": "no node has room", "outlook": ["One.", "Two."]}

    assert without_prose([facts | worded]) == [
        facts | {"result": PROSE, "reason": PROSE, "outlook": [PROSE]}
    ]


def test_facts_change_with_a_count_but_not_with_a_sentence_or_a_new_field():
    report = json.loads(stuck_rollout())
    facts = codes_and_facts(report)

    report["fixes"][0] |= {"action": "Do something else", "newField": 1}
    assert codes_and_facts(report) == facts

    report["fixes"][0]["outcome"]["lowestReady"] += 1
    assert codes_and_facts(report) != facts
