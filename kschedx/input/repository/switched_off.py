"""Finds the changed templates of Helm charts that the given values switch off.

A change inside `{{ if .Values.backup.enabled }}` has no effect while that value is false, so a
check of the chart's output says nothing about it. To learn whether Helm runs a line, a *probe* is
put there: a call of `fail`. If the chart still renders, the line is switched off. Rendering again
with other values then shows which of them switches it on.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from itertools import accumulate
from typing import Final

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.record import Record, replace
from kschedx.base.words import join_all
from kschedx.input.repository.builds import first_mapping, merge_values
from kschedx.input.repository.charts import VALUES_FILE
from kschedx.input.repository.helm import HelmBuild
from kschedx.input.repository.rendering import Renderer, Rendering
from kschedx.input.repository.repository import RenderedRoot
from kschedx.input.repository.tree import File, Tree, content_of
from kschedx.model.snapshot.custom_resources import value_at

_TEMPLATE: Final = lazy_compile(r"((?:charts/[^/]+/)*)templates/(?!tests?/|NOTES\.txt).*")
"""Matches the path of a template that may deploy something. The group is its subchart's folder."""
_ACTION: Final = lazy_compile(rb"(?s)\{\{-?\s*(/\*.*?\*/|.*?)\s*-?\}\}")
_KEYWORD: Final = lazy_compile(rb"(if|with|range|define|block|else|end)\b")
_VALUE: Final = lazy_compile(rb"\.Values\.(\w+(?:\.\w+)*)")
_FIRST_FIELD: Final = lazy_compile(rb"(?m)^(apiVersion|kind):")
_PRINTS: Final = lazy_compile(rb"(include|template|toYaml|tpl)\b|\.")
_PROBE_TEXT: Final = "kschedx-probe"
_PROBE: Final = b'{{ fail "%s" }}' % _PROBE_TEXT.encode()
_MAX_TEMPLATES: Final = 20
"""How many changed templates are probed. Of the others, only those without output are reported."""
_MAX_SWITCHES: Final = 4
"""How many values are tried one by one, to find the one that switches a line on."""


class SwitchedOffTemplate(Record):
    """A template whose change no check has seen."""

    path: str
    line: int
    why: str
    remedy: str


class _Template(Record):
    """A template in one rendering of its chart."""

    build: HelmBuild
    path_in_chart: str

    @property
    def file(self) -> File:
        return self.build.chart.files[self.path_in_chart]

    def runs(
        self, offsets: Sequence[int], renderer: Renderer, settings: Sequence[str] = ()
    ) -> bool:
        """Return whether Helm reaches one of these positions, given more arguments of --set."""
        content = self.file.content
        for offset in sorted(set(offsets), reverse=True):
            content = content[:offset] + _PROBE + content[offset:]
        files = {**self.build.chart.files, self.path_in_chart: replace(self.file, content=content)}
        probed = replace(
            self.build,
            chart=replace(self.build.chart, files=files),
            options=(*self.build.options, *(f"--set={setting}" for setting in settings)),
            checks_schema=False,
        )
        error = renderer.outputs([probed.with_files()])[0].error
        # Other values may make the chart fail elsewhere. The given ones do not, as it has rendered.
        return error is not None and (not settings or _PROBE_TEXT in str(error.__cause__))

    def switches(self, offset: int) -> dict[str, bool]:
        """Return the values in the conditions around a position that are, or may be, booleans."""
        match = _TEMPLATE.fullmatch(self.path_in_chart)
        folder = match[1] if match else ""
        subcharts = folder.split("/")[1::2]
        files = self.build.chart.files
        defaults = first_mapping(files.get(folder + VALUES_FILE), VALUES_FILE)
        for name in reversed(subcharts):
            defaults = {name: defaults}
        outer_defaults = first_mapping(files.get(VALUES_FILE), VALUES_FILE)
        values = merge_values((defaults, outer_defaults, self.build.given_values()))
        switches = {}
        for key in _VALUE.findall(b" ".join(_conditions_around(self.file.content, offset))):
            path = ".".join((*subcharts, key.decode()))
            value = value_at(values, path)
            if isinstance(value, bool) or (value is None and path.endswith(("nabled", "create"))):
                switches[path] = bool(value)
        return switches


def switched_off_templates(
    base: Tree, roots: Sequence[RenderedRoot], renderer: Renderer
) -> Iterator[SwitchedOffTemplate]:
    """Yield each changed template that renders nothing, or none of whose changed lines is run."""
    renderings = [version for root in roots for version in (root.new, root.old) if version]
    outputs = (output for rendering in renderings for output in rendering.outputs.values())
    with_output = {item.source.file for output in outputs for item in output.items if item.source}
    uses: dict[str, list[_Template]] = {}
    for root in roots:
        for template in _rendered_templates(root.new):
            uses.setdefault(template.file.origin, []).append(template)
    changed = (
        path for path in sorted(uses) if content_of(base, path) != uses[path][0].file.content
    )
    for number, path in enumerate(changed):
        content = uses[path][0].file.content
        may_probe = number < _MAX_TEMPLATES
        # Helm renders no file whose name begins with an underscore. Others include its parts.
        if path not in with_output and not path.rpartition("/")[2].startswith("_"):
            what = "it has changed, but renders nothing"
            offset = _start_of_object(content)
        else:
            what = "its changed lines are not rendered"
            old = content_of(base, path)
            offset = _first_change_if_not_run(old, uses[path], renderer) if may_probe else None
        if offset is not None:
            settings = _settings_that_reach(uses[path][0], offset, renderer) if may_probe else []
            yield _describe(path, content[:offset].count(b"\n") + 1, what, settings)


def _rendered_templates(rendering: Rendering) -> Iterator[_Template]:
    """Yield the repository's templates in each chart that has been rendered without an error."""
    for name, output in rendering.outputs.items():
        build = rendering.builds.get(name)
        if isinstance(build, HelmBuild) and not output.error:
            for path, file in build.chart.files.items():
                if file.origin and _TEMPLATE.fullmatch(path):
                    yield _Template(build, path)


def _start_of_object(content: bytes) -> int | None:
    """Return a position at which a template prints an object; None if it has no such place."""
    if field := _FIRST_FIELD.search(content):
        return _outside_actions(content, [field.start()])[0]
    # The object comes from another template. Comments and variables print nothing.
    calls = (action for action in _ACTION.finditer(content) if _PRINTS.match(action[1]))
    return next((action.start() for action in calls), None)


def _first_change_if_not_run(
    old: bytes, uses: Sequence[_Template], renderer: Renderer
) -> int | None:
    """Return the position of a template's first change; None if any rendering runs a change."""
    content = uses[0].file.content
    offsets = _changed_offsets(old, content)
    if not offsets or not all(_conditions_around(content, offset) for offset in offsets):
        return None
    return None if any(template.runs(offsets, renderer) for template in uses) else offsets[0]


def _describe(path: str, line: int, what: str, settings: Sequence[str]) -> SwitchedOffTemplate:
    """Return the report on a template. `settings` switch it on, as in "backup.enabled=true"."""
    if not settings:
        remedy = "name only its chart, with --values FILE that switches it on"
        return SwitchedOffTemplate(path, line, f"{what} with these values", remedy)
    conditions = join_all([setting.replace("=", " is ") for setting in settings])
    remedy = f"name only its chart, with --set {','.join(settings)}"
    return SwitchedOffTemplate(path, line, f"{what} unless {conditions}", remedy)


def _settings_that_reach(template: _Template, offset: int, renderer: Renderer) -> list[str]:
    """Return the arguments of --set with which Helm runs a position; empty if none are found."""
    switches = template.switches(offset)
    flipped = {path: f"{path}={str(not is_on).lower()}" for path, is_on in switches.items()}
    candidates = [[setting] for setting in flipped.values()][:_MAX_SWITCHES]
    all_on = [flipped[path] for path, is_on in switches.items() if not is_on]
    if len(all_on) > 1:
        candidates.append(all_on)
    if not candidates or template.runs([offset], renderer):  # it is run, but prints no object
        return []
    return next((each for each in candidates if template.runs([offset], renderer, each)), [])


def _conditions_around(content: bytes, offset: int) -> list[bytes]:
    """Return the actions `if`, `with` and `range` that enclose a position, outermost first."""
    open_blocks: list[bytes] = []
    for action in _ACTION.finditer(content):
        if action.start() >= offset:
            break
        if not (keyword := _KEYWORD.match(action[1])):
            continue
        if keyword[1] == b"end":
            del open_blocks[-1:]
        elif keyword[1] != b"else":
            open_blocks.append(action[1])
        elif open_blocks:
            open_blocks[-1] += b" " + action[1]
    return [block for block in open_blocks if not block.startswith((b"define", b"block"))]


def _changed_offsets(old: bytes, new: bytes) -> list[int]:
    """Return the positions in `new` before and after each changed line."""
    lines = new.splitlines(keepends=True)
    starts = [0, *accumulate(map(len, lines))]
    matcher = SequenceMatcher(None, old.splitlines(keepends=True), lines, autojunk=False)
    offsets: list[int] = []
    for change, _, _, first, end in matcher.get_opcodes():
        if change != "equal":
            offsets += starts[first : end + 1]
    return _outside_actions(new, offsets)


def _outside_actions(content: bytes, offsets: list[int]) -> list[int]:
    """Move each position that is within an action to the start of that action."""
    for action in _ACTION.finditer(content):
        offsets = [action.start() if action.start() < at < action.end() else at for at in offsets]
    return offsets
