"""`RecordedChange`: a change of a cluster whose right verdict is known, whatever folder has it."""

import io
import json
import os
from collections.abc import Callable, Mapping, Sequence
from contextlib import chdir, contextmanager
from dataclasses import dataclass, field
from functools import cache, lru_cache
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest import mock

from kschedx.answers.any_change import script
from kschedx.base.record import replace
from tests.patching import replaced
from tests.questions import Answer, ask

APPLY = "kubectl apply -f change.yaml"
HARMS = frozenset({"caution", "unsafe", "stuck", "refused"})
VERDICTS = ("ok", "not-checked", "caution", "unsafe", "stuck", "refused")
"""From the mildest to the worst."""


@dataclass(frozen=True)
class Content:
    """What a question about a change reads."""

    items: Sequence[dict]
    script: str = ""
    """The standard input; empty if the command has none."""
    files: Mapping[str, str] = field(default_factory=dict)
    words: tuple[str, ...] = ("try",)
    """The command and its options, without the cluster."""
    verdicts: frozenset[str] = frozenset()
    """The verdicts that are right; empty if only a judge of the folder can tell."""
    risks: frozenset[str] | None = None
    """All its risks, such as "outage shop/web"; None if they are not recorded."""
    saved_as: Mapping[str, str] = field(default_factory=dict)
    """The annotations of the List, if the cluster is a snapshot and no dump."""


@dataclass(frozen=True)
class RecordedChange:
    name: str
    """The folder and the case, such as "grid/more-cpu.daemonset"."""
    load: Callable[[], Content] = field(compare=False, repr=False)
    workload: str = field(default="", compare=False)
    """The kind of workload that the case is about, if its folder has one for each kind."""
    cures: frozenset[str] = field(default=frozenset(), compare=False)
    """The codes of the edits of which one must be on the card; empty if none is recorded."""

    def __str__(self):
        return self.name

    @property
    def content(self):
        return _content_of(self.load)

    @property
    def items(self):
        return self.content.items

    def ask(self, *options, items=None, words=None, script=None, files=None):
        """Ask anew, about a dump of the cluster or of `items`. Pass --complete if it is whole."""
        with self.folder(files) as folder:
            listed = {"apiVersion": "v1", "kind": "List", "items": list(items or self.items)}
            listed = {"metadata": {"annotations": self.content.saved_as}} | listed
            (folder / "cluster.json").write_text(json.dumps(listed))
            return self.ask_here("-f", "cluster.json", *options, words=words, script=script)

    @contextmanager
    def folder(self, files=None):
        """Work in a new folder that has the files of the change, or these in their place."""
        with TemporaryDirectory() as name, chdir(name):
            for file, text in {**self.content.files, **(files or {})}.items():
                Path(file).write_text(text)
            yield Path(name)

    def save_snapshot(self):
        """Write `saved.json` in the present folder, from a whole dump of the cluster."""
        Path("dump.json").write_text(json.dumps({"kind": "List", "items": self.items}))
        assert ask("snapshot", "saved.json", "-f", "dump.json").code == 0

    def answer_from(self, source, *options, words=None):
        """Return the answer about the "dump" of the whole cluster, or about a "snapshot" of it."""
        if source == "dump":
            return self.ask("--complete", *options, words=words) if words else self.answer(*options)
        with self.folder():
            self.save_snapshot()
            return self.ask_here("-f", "saved.json", "--complete", *options, words=words)

    def ask_here(self, *options, words=None, script=None):
        """Ask in the present folder. The options say which cluster to read."""
        verb, *arguments = words or self.content.words
        text = script or (self.content.script if verb == self.content.words[0] else "")
        stdin = io.TextIOWrapper(io.BytesIO(text.encode()))
        with mock.patch("sys.stdin", stdin), mock.patch.dict(os.environ, COLUMNS="100"):
            return ask(verb, *options, *arguments, *(["-"] if text else []))

    @property
    def without_fixes(self):
        """The option that spares the search for fixes, which `check` does not have."""
        return () if self.content.words[0] == "check" else ("--no-fixes",)

    @property
    def as_check(self):
        """The words that ask `check` about the manifests; None unless the change is one apply."""
        _, *options = self.content.words
        if self.content.script.strip() != APPLY:
            return None
        return "check", "change.yaml", "--no-config", "--allow-empty", *options

    def answer(self, *options) -> Answer:
        """Return the answer about the whole cluster. All tests that patch nothing share it."""
        return _answer(self, options)

    def report(self, *, with_fixes=False):
        """Return that answer as JSON; None if it is an error about the input."""
        return report_in(self.answer("-o", "json", *(() if with_fixes else self.without_fixes)))

    @property
    def is_harmful(self):
        """Whether the whole cluster shows a risk."""
        return verdict_in(self.answer("-o", "json", *self.without_fixes)) in HARMS


def report_in(answer):
    assert answer.code in (0, 1, 2, 3), answer.err
    report = json.loads(answer.out or "{}")
    return report if "assessment" in report else None


def verdict_in(answer):
    """Return the verdict of an answer in JSON; "error" if it has none."""
    report = report_in(answer)
    return report["assessment"]["verdict"] if report else "error"


@lru_cache(maxsize=8)
def _content_of(load):
    return load()


@cache
def _answer(change, options):
    """The formats of one case share a simulation, which has the fixes that a card leaves out."""
    simulate = script.try_script

    def simulate_once(snapshot, commands, setup, settings, *others):
        reports = _reports_of(change)
        settings = replace(settings, all_fixes=True)
        if (key := repr(settings)) not in reports:
            reports[key] = simulate(snapshot, commands, setup, settings, *others)
        return reports[key]

    with replaced(script, "try_script", simulate_once):
        return change.ask("--complete", *options)


@lru_cache(maxsize=4)
def _reports_of(change):
    return {}
