"""Changes each field of each kind on a real API server, and derives the rows of the tables."""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import permutations
from pathlib import Path as FilePath
from typing import Any, Final, NamedTuple

from kschedx.base.nested_values import Address
from kschedx.replay.apiserver.validation.update_rules import (
    ALL,
    ANY,
    UpdateRules,
    find_refused_changes,
    is_in_state,
)
from tests.judges.live.control_plane import MERGE, Api, Raw
from tests.judges.updates.fields import Field
from tests.judges.updates.server import ServedKind, resources_of

Row = tuple[str, ...]
Votes = dict[Address[str], dict[str, set[bool]]]
"""For each path and action, whether the server has refused it. Both answers may have been given."""
_EMPTY: Final = frozenset({'""', "0", "false", "{}"})
_MOSTLY: Final = 2 / 3
"""The share of an object's fields that must be immutable for untried fields to count as such."""


class Probe(NamedTuple):
    old: Raw
    new: Raw
    is_refused: bool


class Walk:
    """The updates of one kind that were tried. Both objects of each are valid on their own."""

    def __init__(self, kind: ServedKind) -> None:
        self.kind = kind
        self.probes: list[Probe] = []
        self.maps: set[Address[str]] = set()
        self.tried: dict[Address[str], bool] = {}
        """For each field, whether two valid objects were found that differ in it."""
        self.created: dict[str, tuple[int, Raw] | None] = {}
        self.pod_specs: set[Address[str]] = set()
        self._is_fixed = False
        for number, seed in enumerate(kind.seeds):
            state = state_of(seed, kind)
            is_first = all(state_of(earlier, kind) != state for earlier in kind.seeds[:number])
            for field in Field.root(kind).children.values():
                self._walk(seed, field, in_pods=is_first)

    def _walk(self, seed: Raw, field: Field, *, in_pods: bool = True, whole: bool = False) -> None:
        """Change a field, and then its parts.

        A pod spec has a thousand fields. Its own are always tried, and their parts if its
        containers cannot be replaced. Still deeper ones are tried if some changes are refused and
        some not.
        """
        if field.types[-1] == "JSONSchemaProps" or (field.types[-1] == "PodSpec" and not in_pods):
            return
        self.maps |= {field.path} if field.is_map else set()
        self.pod_specs |= {field.path} if field.types[-1] == "PodSpec" else set()
        verdicts = self._change(seed, field)
        self.tried[field.path] = self.tried.get(field.path, False) or bool(verdicts)
        in_pod = field.path[field.types.index("PodSpec") :] if "PodSpec" in field.types else ()
        depth = len(in_pod) - in_pod.count(ANY)
        whole = whole or (depth > 1 and len(verdicts) > 1)
        if field.types[-1] == "PodSpec":
            self._is_fixed = True in self._change(seed, field.children["containers"])
        if whole or depth == 0 or (depth == 1 and self._is_fixed):
            for child in field.children.values():
                self._walk(seed, child, in_pods=in_pods, whole=whole)

    def is_in_pod(self, path: Address[str]) -> bool:
        """Return whether `stored_template` has the defaults of this field."""
        return any(path[: len(spec)] == spec != path for spec in self.pod_specs)

    def _change(self, seed: Raw, field: Field) -> set[bool]:
        """Try the updates between all valid variants of a field, and return the verdicts."""
        bodies = (field.put(seed, value) for value in field.variants(field.get(seed)))
        texts = dict.fromkeys(json.dumps(body, sort_keys=True) for body in bodies)
        for text in texts:
            if text not in self.created:
                self.created[text] = self.kind.create(json.loads(text))
        valid = [(json.loads(text), existing) for text in texts if (existing := self.created[text])]
        verdicts = set()
        for (n, (old, (number, stored))), (m, (new, _)) in permutations(enumerate(valid), 2):
            if min(n, m) > 1 and abs(n - m) > 1:
                continue
            patch = merge_patch(*(self.kind.manifest(body, number) for body in (old, new)))
            url = f"{self.kind.url}/{stored['metadata']['name']}?dryRun=All"
            code, said = self.kind.api.call("PATCH", url, patch, MERGE)
            assert code in (200, 403, 422), said
            self.probes.append(Probe(old, new, code != 200))
            verdicts.add(code != 200)
        return verdicts

    def observed(self) -> dict[Address[str], dict[str, set[str]]]:
        """Return what the server has stored for each field that was "absent" or "empty"."""
        seen: dict[Address[str], dict[str, set[str]]] = defaultdict(lambda: defaultdict(set))

        def compare(sent: Any, stored: Any, path: Address[str]) -> None:
            if isinstance(sent, list) and isinstance(stored, list):
                for pair in zip(sent, stored, strict=False):
                    compare(*pair, (*path, ANY))
            elif isinstance(sent, dict) and isinstance(stored, dict):
                tried = {tried_path[-1] for tried_path in self.tried if tried_path[:-1] == path}
                for name in sent.keys() | tried:
                    child_path = (*path, ANY if path in self.maps else name)
                    if not sent.get(name):
                        how = "empty" if name in sent else "absent"
                        seen[child_path][how].add(json.dumps(stored.get(name), sort_keys=True))
                    compare(sent.get(name), stored.get(name), child_path)

        for text, created in self.created.items():
            if created:
                compare(json.loads(text), created[1], ())
        return seen


def merge_patch(old: Any, new: Any) -> Any:
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return new
    changed = (name for name in old | new if old.get(name) != new.get(name))
    return {name: merge_patch(old.get(name), new.get(name)) for name in changed}


def state_of(body: Raw, kind: ServedKind) -> str:
    return next((state for state in kind.states if is_in_state(body, state)), "")


def _stored_form(walk: Walk) -> tuple[UpdateRules, set[Address[str]]]:
    """Return the defaults and the empty values that count, and the fields whose default varies."""
    defaults: dict[Address[str], Raw] = defaultdict(dict)
    keeps_empty, varying = set(), set()
    for path, seen in walk.observed().items():
        absent = seen["absent"] or {"null"}
        if len(absent) > 1:
            varying |= set() if any(text.startswith("{") for text in absent) else {path}
        elif (value := json.loads(min(absent))) and not isinstance(value, dict):
            defaults[path[:-1]][path[-1]] = value
        if (seen["empty"] - absent) & _EMPTY:
            keeps_empty.add(path)
    return UpdateRules({}, defaults, frozenset(keeps_empty)), varying


def rows_of(walk: Walk) -> Iterator[Row]:
    """Yield the rows of one kind. Defaults matter only where something is refused."""
    rules, varying = _stored_form(walk)
    defaults = rules.defaults
    refused: set[Address[str]] = set()
    voted: set[Address[str]] = set()
    for state in ("", *walk.kind.states):
        probes = [probe for probe in walk.probes if state_of(probe.old, walk.kind) == state]
        votes = _votes(probes, rules, walk.maps)
        for path in (
            candidate
            for candidate in varying
            if candidate in votes and not walk.is_in_pod(candidate)
        ):
            # Nobody knows the value that the server chose, and the manifest may state just that.
            votes[path]["add"].add(False)
        refused |= {path for path, of_path in votes.items() if {True} in of_path.values()}
        voted |= votes.keys()
        for path, actions in _compress(votes, (), inherited=False):
            yield walk.kind.name, state, ".".join(path), "refuses", actions
    for path in sorted({(*parent, name) for parent in defaults for name in defaults[parent]}):
        # A field with only one valid value has no verdict, and follows its siblings.
        matters = _matters(path if path in voted else path[:-1], refused)
        if matters and (path[:-1] in walk.pod_specs or not walk.is_in_pod(path)):
            value = json.dumps(defaults[path[:-1]][path[-1]], sort_keys=True)
            yield walk.kind.name, "", ".".join(path), "default", value
    for path in sorted(rules.keeps_empty):
        if _matters(path, refused) and not walk.is_in_pod(path):
            yield walk.kind.name, "", ".".join(path), "keeps", "empty"


def _matters(path: Address[str], refused: set[Address[str]]) -> bool:
    return any(other[: len(path)] == path for other in refused)


def _votes(probes: Iterable[Probe], rules: UpdateRules, maps: set[Address[str]]) -> Votes:
    """Count a refusal only if one change alone has caused it. An accepted update clears all."""
    votes: Votes = defaultdict(lambda: defaultdict(set))
    for probe in probes:
        found = _actions(rules.as_stored(probe.old), rules.as_stored(probe.new), maps)
        for path, action in found if len(found) == 1 or not probe.is_refused else ():
            votes[path][action].add(probe.is_refused)
    return votes


def _actions(old: Raw, new: Raw, maps: set[Address[str]]) -> set[tuple[Address[str], str]]:
    found = set()

    def note(path: Address[str], action: str) -> bool:
        general: Address[str] = ()
        for key in path:
            general = (*general, ANY if general in maps or key.startswith("[") else key)
        found.add((general, action))
        return False

    assert not list(find_refused_changes(old, new, note))
    return found


def _verdicts_below(votes: Votes, path: Address[str]) -> set[bool]:
    below = (actions for other, actions in votes.items() if other[: len(path)] == path)
    return {verdict for actions in below for action in actions.values() for verdict in action}


def _compress(
    votes: Votes, path: Address[str], *, inherited: bool
) -> Iterator[tuple[Address[str], str]]:
    """Yield the fewest rows that refuse what the server has always refused, and nothing else."""
    verdicts = _verdicts_below(votes, path)
    if len(verdicts) < 2 and path:
        if verdicts != {inherited}:
            yield path, ALL if True in verdicts else "nothing"
        return
    actions = sorted(name for name, vote in votes.get(path, {}).items() if vote == {True})
    if actions or inherited:
        yield path, ",".join(actions) or "nothing"
    children = sorted(
        {vote[: len(path) + 1] for vote in votes if vote[: len(path)] == path} - {path}
    )
    immutable = sum(_verdicts_below(votes, child_path) == {True} for child_path in children)
    mostly = len(children) > 1 and immutable >= _MOSTLY * len(children)
    if mostly:
        yield (*path, ANY), ALL
    for child in children:
        yield from _compress(votes, child, inherited=mostly)


def discovery(api: Api) -> Iterator[Row]:
    groups = api.call("GET", "/apis")[1]["groups"]
    for version in (
        "v1",
        *(served["groupVersion"] for group in groups for served in group["versions"]),
    ):
        for resource in resources_of(api, version):
            yield version, resource["kind"], "Namespaced" if resource["namespaced"] else "Cluster"


def write(file: FilePath, minor: int, rows: Sequence[Row]) -> None:
    """Replace the rows of one release in a table of the package."""
    minors: dict[Row, set[str]] = defaultdict(set)
    for *row, listed in (line.split("\t") for line in file.read_text().splitlines()):
        minors[tuple(row)] = set(listed.split(",")) - {str(minor)}
    for listed_row in rows:
        minors[listed_row].add(str(minor))
    lines = ((*key, ",".join(sorted(minors[key]))) for key in sorted(minors) if minors[key])
    file.write_text("".join("\t".join(line) + "\n" for line in lines))
