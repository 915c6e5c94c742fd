"""Asks `why` at the moments of a recorded story."""

import json

from tests.recorded.change import Content, RecordedChange
from tests.recorded.corpus import recording


def answers_of_why(story, source):
    """Yield each moment at which it is fair to ask `why`, with its report."""
    played = recording("moments", story)
    for question in played["questions"]:
        for number in question["at"] if question["words"][0] == "why" else ():
            content = Content(played["moments"][number]["items"], words=tuple(question["words"]))
            asked = RecordedChange(f"why/{story}/{number}/{content.words}", lambda c=content: c)
            answer = asked.answer_from(source, "-o", "json")
            assert answer.code == 0, (number, answer.err)
            yield number, json.loads(answer.out)
