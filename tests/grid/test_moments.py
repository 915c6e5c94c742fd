"""A cluster does not hold still while it is asked, and the answer is right at every moment.

A recording has each state of a rollout, a scale-up, a drain or a preemption on a real control
plane. The truth is how the story ended. Each of its questions says at which moments it is fair.
"""

import json

import pytest

from tests.grid.recordings import ask_in, names_in, recording, save_cluster

STORIES = names_in("moments")


def answers(name, source, folder, commands, *, as_json):
    """Yield each question of the story that uses one of the commands, its moment and its answer."""
    played = recording("moments", name)
    for file, text in played["files"].items():
        (folder / file).write_text(text)
    for number, moment in enumerate(played["moments"]):
        save_cluster(folder, moment, source)
        for question in played["questions"]:
            if number in question["at"] and question["words"][0] in commands:
                words = question["words"]
                yield question, number, ask_in(folder, words, question["script"], as_json=as_json)


@pytest.mark.parametrize("source", ["dump", "snapshot"])
@pytest.mark.parametrize("name", STORIES)
def test_the_verdict_is_the_same_at_every_moment(name, source, tmp_path):
    asked = answers(name, source, tmp_path, ("simulate-upgrade", "try"), as_json=True)

    wrong = [
        (number, question["words"][0], report["message"])
        for question, number, answer in asked
        if (report := json.loads(answer.out))["assessment"]["verdict"] not in question["verdicts"]
    ]

    assert wrong == []


@pytest.mark.parametrize("source", ["dump", "snapshot"])
@pytest.mark.parametrize("name", STORIES)
def test_why_asks_for_a_fix_only_if_the_workload_does_not_recover(name, source, tmp_path):
    played = recording("moments", name)
    completes = played["completes"]
    # If a rollout completes by taking another workload down, `why` offers ways to avoid that.
    rollout_questions = (q for q in played["questions"] if q["words"][0] == "simulate-upgrade")
    takes_other_down = any("unsafe" in question["verdicts"] for question in rollout_questions)

    for _, number, answer in answers(name, source, tmp_path, ("why",), as_json=False):
        assert answer.code == 0, (number, answer.err)
        if not takes_other_down:
            assert ("What to do" in answer.out) is not completes, (number, answer.out)
        if completes:
            assert "will not fix itself" not in answer.out, (number, answer.out)
            assert "is stuck" not in answer.out, (number, answer.out)
