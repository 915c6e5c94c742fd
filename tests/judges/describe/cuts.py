"""Cuts pieces out of what kubectl printed, and checks the answers against the cluster."""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from functools import cache
from random import Random
from typing import Final, NamedTuple

from tests.judges.describe.compare import WRONG, Raw, Result, answer, verdict
from tests.lines import row_lines

_BETWEEN: Final = ("\n", "\n\n", "\n...\n", "\n```\nand then\n```\n")
_NO_NAME: Final = re.compile(
    r"<unknown>|node its node|\b(?:on|container|node|pod|claim) +[.,:](?: |$)|\w  \w"
)
_ROW: Final = re.compile(r" +(Normal|Warning) +(\w+) +\S+(?: \(x.*?\))? +\S*  +(.*)")
_OF_ANY_KIND: Final = re.compile(r"(?:Name|Namespace|Labels|Annotations):| |$")
_REQUESTS: Final = re.compile(r"Needs: \d")
_NOTHING_READ: Final = re.compile(r"error\[(?!internal)")


class Line(NamedTuple):
    text: str
    kind: str
    """The kind of the object that the line describes, as far as it matters; empty in a table."""
    key: str


class Judge:
    """Knows the lines of one record, and the truth about its pods."""

    def __init__(self, record: Raw, texts: dict[str, str]) -> None:
        self._cluster = json.dumps(record["cluster"])
        pods = (item for item in record["cluster"]["items"] if item["kind"] == "Pod")
        self._pods = {"{namespace}/{name}".format(**pod["metadata"]): pod for pod in pods}
        self._objects = list(map(_lines_of, re.split(r"(?m)^(?=Name: )", texts["describe"])[1:]))
        tables = (text for name, text in texts.items() if name != "describe")
        self._tables = [
            [Line(line, "", "") for line in text.splitlines()] for text in tables if text
        ]
        self._whole = cache(self._from_json)

    def cuts(self, draw: Random, count: int) -> Iterator[tuple[list[Line], str]]:
        """Yield runs of lines, and pairs of them, each with its text."""
        stuck = [
            block for block in self._objects if any("  Warning " in line.text for line in block)
        ]
        everything = [line for block in self._objects for line in block]
        for number in range(count if everything else 0):
            main = draw.choice(stuck or self._objects)
            if number % 3 == 0:
                at = everything.index(main[0])
                near = everything[max(0, at - 60) : at + len(main) + 60]
                pieces = [_run(draw, draw.choice((main, near, everything)))]
            else:
                # Nothing tells the end of one object from that of another one of its kind.
                others = [block for block in self._objects if block[0].kind != main[0].kind]
                other = draw.choice((main, draw.choice([*others, *self._tables, main])))
                second = _run(draw, other)
                if other is not main and all(_OF_ANY_KIND.match(line.text) for line in second):
                    second = other  # those lines might be the start of the first piece
                pieces = draw.sample([_run(draw, main), second], 2)
            texts = ("\n".join(line.text for line in piece) for piece in pieces)
            yield [line for piece in pieces for line in piece], draw.choice(_BETWEEN).join(texts)

    def faults(self, lines: Sequence[Line], text: str) -> Iterator[str]:
        """Yield what is wrong with the answer to a cut text."""
        said = answer(["why"], text, fixes=True)
        if not said.report and not _NOTHING_READ.search(said.error):
            yield f"fails: {said.error[-300:]}"
        for sentence in _texts(said.report):
            is_command = sentence.startswith(("kubectl ", "kschedx "))
            if "unnamed" in sentence if is_command else _NO_NAME.search(sentence):
                yield f"no name: {sentence}"
        explained = said.report.get("explanations", ())
        waiting = [
            candidate
            for candidate in explained
            if candidate["diagnosis"]["state"].startswith("is Pending")
        ]
        if sum(len(candidate["pods"]) for candidate in waiting) > len(self._pods):
            yield "more pods than there are"
        for explanation in explained:
            yield from self._false_statements(explanation, lines, said)
        yield from self._lost_causes(lines, said)

    def _false_statements(
        self, explanation: Raw, lines: Sequence[Line], said: Result
    ) -> Iterator[str]:
        pod, diagnosis = explanation["pods"][0], explanation["diagnosis"]
        shown = dict.fromkeys(line.key for line in lines if line.kind == "Pod")
        keys = [key for key in self._pods if key.endswith(f"/{pod['name']}")]
        if pod["name"] == "unnamed":
            keys = [key for key in shown if key in self._pods] or list(self._pods)
        if not keys:
            yield f"no such pod: {explanation['message']}"
        # The text then shows an earlier state, and nothing shows that.
        if any(self._lacks_later_events(key, lines) for key in keys):
            return
        found = [list(self._differences(key, diagnosis, explanation, said)) for key in keys]
        yield from min(found, key=len, default=())

    def _differences(
        self, key: str, diagnosis: Raw, explanation: Raw, said: Result
    ) -> Iterator[str]:
        pod, state = self._pods[key], diagnosis["state"]
        node = pod["spec"].get("nodeName", "")
        if state.startswith("is Pending") and pod["status"]["phase"] != "Pending":
            yield f"is not Pending: {explanation['message']}"
        if (named := re.search(r" on (\S+)$", state)) and not node.startswith(named[1]):
            yield f"is on another node: {explanation['message']}"
        whole = self._whole(key)
        explanations = [explanation | {"pods": [pod["metadata"]]}]
        alone = said._replace(codes={key: diagnosis["code"]}, report={"explanations": explanations})
        if (found := verdict(whole, alone))[0] == WRONG:
            yield f"another cause, {found[1]}: {explanation['message']}"
        block = next((lines for lines in self._objects if lines[0][1:] == ("Pod", key)), [])
        for sentence in row_lines(diagnosis) if diagnosis["code"].endswith("-not-read") else ():
            if _misstates_selector(sentence, pod["spec"].get("nodeSelector") or {}):
                yield f"another field: {sentence}"
            elif _REQUESTS.match(sentence):
                full = answer(["why"], "\n".join(line.text for line in block)).report
                story = [x for each in full["explanations"] for x in row_lines(each["diagnosis"])]
                told = list(filter(_REQUESTS.match, story))
                yield from [f"another field: {sentence}"] if told and sentence not in told else []

    def _from_json(self, key: str) -> Result:
        whole = answer(["why", f"pod/{key}", "--complete"], self._cluster)
        return whole._replace(codes={key: whole.codes.get(key, "")})

    def _rows(self, kind: str, key: str) -> list[Line]:
        block = next(
            (described for described in self._objects if described[0][1:] == (kind, key)), []
        )
        return [line for line in block if _ROW.fullmatch(line.text)]

    def _lacks_later_events(self, key: str, lines: Sequence[Line]) -> bool:
        rows = self._rows("Pod", key)
        has_node = self._pods[key]["spec"].get("nodeName")
        shown = [row for row in rows if row in lines]
        is_last = shown and shown[-1] == rows[-1] and "FailedScheduling" not in shown[-1].text
        return bool(has_node and shown and not is_last)

    def _lost_causes(self, lines: Sequence[Line], said: Result) -> Iterator[str]:
        """Yield a fault if the text has the only Warning that decides, and the answer lacks it."""
        rows = [
            line for line in lines if (row := _ROW.fullmatch(line.text)) and row[1] == "Warning"
        ]
        if len({line[1:] for line in rows}) != 1 or (last := rows[0]).kind == "Node":
            return
        every = self._rows(last.kind, last.key)
        pod = self._pods.get(last.key) if last.kind == "Pod" else None
        is_over = pod is not None and (
            pod["status"]["phase"] != "Pending" or "deletionTimestamp" in pod["metadata"]
        )
        is_over = is_over or (pod is None and bool(said.report.get("explanations")))
        if is_over or not every or every[-1] not in rows:
            return
        _, reason, message = _ROW.findall(every[-1].text)[0]
        told = " ".join(_texts(said.report, with_all=True))
        words = re.findall(r"[A-Za-z]{5,}", message.partition(". ")[0])[-1:]
        has_cause = any(not code.endswith("-not-read") for code in said.codes.values())
        if words and not (has_cause or reason in told or words[0] in told):
            yield f"lost {reason}: {said.report.get('message', said.error)}"


def _lines_of(block: str) -> list[Line]:
    signs = {"Pod": "Node", "Node": "Roles", "claim": "Volume", "volume": "Claim"}
    kind = next((field for field, label in signs.items() if f"\n{label}:" in block), "other")
    name, namespace = (
        "".join(re.findall(rf"(?m)^{label}: +(\S+)", block)[:1]) for label in ("Name", "Namespace")
    )
    return [Line(line, kind, f"{namespace}/{name}") for line in block.splitlines()]


def _run(draw: Random, lines: list[Line]) -> list[Line]:
    """Return a run of lines, which often keeps the start or the end."""
    start, end = sorted(draw.sample(range(len(lines) + 1), 2))
    return lines[draw.choice((0, start, start)) : draw.choice((end, len(lines)))]


def _texts(value: object, name: str = "", *, with_all: bool = False) -> Iterator[str]:
    """Yield the sentences and the commands of a report, or all its texts."""
    if isinstance(value, dict):
        for key, part in value.items():
            yield from _texts(part, key, with_all=with_all)
    elif isinstance(value, list):
        for part in value:
            yield from _texts(part, name, with_all=with_all)
    elif isinstance(value, str) and (with_all or name in _TOLD):
        yield value


_TOLD: Final = ("message", "text", "lines", "outlook", "action", "command", "confirm", "notes")


def _misstates_selector(sentence: str, selector: dict[str, str]) -> bool:
    if sentence.startswith("Needs: a node with "):
        labels = re.findall(r"(\S+)=([^\s,]*)", sentence.removesuffix("."))
        return not set(labels) <= selector.items()
    return bool(selector) and "has no nodeSelector" in sentence


def cut_faults(record: Raw, seed: str, count: int) -> Iterator[tuple[str, list[str]]]:
    """Yield `count` cut texts for each kubectl of a record, each with the faults of its answer."""
    for kubectl, texts in record["texts"].items():
        judge = Judge(record, texts)
        for lines, text in judge.cuts(Random(f"{seed} {record['id']} {kubectl}"), count):
            yield text, list(dict.fromkeys(judge.faults(lines, text)))
