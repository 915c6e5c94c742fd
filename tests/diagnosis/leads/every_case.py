"""Every case in the tests that asks `why`, and its report."""

import json
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from kschedx.model.snapshot.yaml_values import documents
from tests.diagnosis.leads import incidents
from tests.diagnosis.leads.incidents import TAKEN_AT, Raw
from tests.questions import FIXTURES, QUESTIONS, ask
from tests.sample import part_of


class Case(NamedTuple):
    question: tuple[str, ...]
    items: list[Raw]
    annotations: Raw

    def answer(self, *options: str) -> str:
        with TemporaryDirectory() as folder:
            file = incidents.save(Path(folder), self.items, self.annotations)
            answer = ask(*self.question, *options, "-f", file)
        assert answer.out, answer.err
        return answer.out

    def report(self) -> Raw:
        return json.loads(self.answer("--no-fixes", "-o", "json"))

    def of_kind(self, kind: str) -> list[Raw]:
        return [item for item in self.items if item["kind"] == kind]

    def plus(self, *items: Raw) -> Case:
        return self._replace(items=[*self.items, *items])


def read(question: tuple[str, ...], file: Path) -> Case:
    text = file.read_text()
    is_json = file.suffix == ".json"
    values = (
        [json.loads(text)]
        if is_json
        else [document.value for document in documents(text, file.name)]
    )
    items = [item for value in values if value for item in value.get("items", [value])]
    header = values[0].get("metadata", {}) if "items" in (values[0] or {}) else {}
    return Case(question, items, header.get("annotations", {}))


def forecast(name: str) -> Case:
    question = ("why", "shop/web", "--complete")
    return Case(question, incidents.FORECASTS[name], {TAKEN_AT: incidents.NOW})


@cache
def cases(part: int) -> dict[str, Case]:
    """Return a tenth of the cases."""
    asked = {n: q for n, q in QUESTIONS.items() if q[0] == "why" and part_of(n) == part}
    found = {name: read(words[:-2], Path(words[-1])) for name, words in asked.items()}
    return found | {name: case for name, case in _others().items() if part_of(name) == part}


@cache
def _others() -> dict[str, Case]:
    found = {}
    for file in sorted(FIXTURES.glob("volcano/*/cluster.yaml")):
        case = read((), file)
        group = next(
            n for pod_group in case.of_kind("PodGroup") if "train" in (n := name_of(pod_group))
        )
        found[f"volcano/{file.parent.name}"] = case._replace(question=("why", f"pg/{group}"))
    for need in incidents.NEEDS:
        question = ("why", incidents.target_of(need), "--complete")
        found[f"needs/{need}"] = Case(question, incidents.incident(need), {TAKEN_AT: incidents.NOW})
    return found | {f"forecasts/{name}": forecast(name) for name in incidents.FORECASTS}


@cache
def report_of(name: str) -> Raw:
    return cases(part_of(name))[name].report()


def name_of(item: Raw) -> str:
    return f"{item['metadata'].get('namespace', 'default')}/{item['metadata']['name']}"


TIMESTAMP = re.compile(r"20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d")


def asked_objects(case: Case) -> Iterator[Raw]:
    """Yield the object that a question names, and the last of its Pending pods."""
    target = case.question[1] if case.question[1:] else "-"
    if target.startswith("-"):
        return
    first, name = target.partition("/")[0], target.rpartition("/")[2]
    kind = "podgroup" if first == "pg" else first
    named = [item for item in case.items if item["metadata"].get("name") == name]
    pods = case.of_kind("Pod")
    if not any(candidate["kind"].lower() == kind for candidate in named):
        asked = [pod for pod in pods if pod in named]
        yield from [candidate for candidate in asked if name_of(candidate) == target] or asked[:1]
        return
    yield from (candidate for candidate in named if candidate["kind"].lower() == kind)
    pending = (pod for pod in pods if pod.get("status", {}).get("phase") == "Pending")
    yield from [
        candidate for candidate in pending if candidate["metadata"]["name"].startswith(name)
    ][-1:]
