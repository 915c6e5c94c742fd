"""Finds the changed templates of Helm charts that the given values switch off.

A change inside `{{ if .Values.backup.enabled }}` has no effect while that value is false, so a
check of the chart's output says nothing about it. To learn whether Helm runs a line, a *probe* is
put there: a call of `fail`. If the chart still renders, the line is switched off. Rendering again
with other values then shows which of them switches it on.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from difflib import SequenceMatcher
from itertools import accumulate
from typing import Final, NamedTuple

from kschedx.base.lazy_regex import lazy_compile
from kschedx.base.nested_values import value_at
from kschedx.base.record import Record, replace
from kschedx.base.words import join_all
from kschedx.input.repository.builds import first_mapping, merge_values
from kschedx.input.repository.charts import VALUES_FILE
from kschedx.input.repository.git import Commit
from kschedx.input.repository.helm import HelmBuild
from kschedx.input.repository.rendering import Renderer, Rendering
from kschedx.input.repository.repository import RenderedRoot
from kschedx.input.repository.tree import File, content_of

_TEMPLATE: Final = lazy_compile(r"((?:charts/[^/]+/)*)templates/(?!tests?/|NOTES\.txt).*")
"""Matches the path of a template that may deploy something. The group is its subchart's folder."""
_ACTION: Final = lazy_compile(rb"(?s)\{\{-?\s*(/\*.*?\*/|.*?)\s*-?\}\}")
_KEYWORD: Final = lazy_compile(rb"(if|with|range|define|block|else|end)\b")
_VALUE: Final = lazy_compile(rb"\.Values\.(\w+(?:\.\w+)*)")
_FIRST_FIELD: Final = lazy_compile(rb"(?m)^(apiVersion|kind):")
_PRINTS: Final = lazy_compile(rb"(include|template|toYaml|tpl)\b|\.")
_PRINTS_NOTHING: Final = lazy_compile(rb"/\*|(if|with|range|define|block|else|end|fail)\b")
_PROBE: Final = b'{{ fail "kschedx-probe-%d" }}'
_PROBE_MESSAGE: Final = lazy_compile(r"kschedx-probe-(\d+)")
_ANY_VALUE: Final = "{x}"
"""An argument of --set, a list with one item, with which `if`, `with` and `range` all run."""
_MAX_PROBES: Final = 30
"""How often a template is rendered with probes, before its other changes are not checked."""
_MAX_TEMPLATES: Final = 20
"""How many templates with changes in blocks are probed. The others are not checked.

As many templates without output are probed for the values that switch them on.
"""
_MAX_SWITCHES: Final = 4
"""How many values are tried one by one, to find the one that switches a line on."""


class SwitchedOffTemplate(Record):
    """A template whose change no check is known to have seen."""

    path: str
    line: int
    why: str
    remedy: str


class _Switch(NamedTuple):
    """A value that may switch a block on, such as backup.enabled=true."""

    path: str
    value: str

    def __str__(self) -> str:
        return f"{self.path}={self.value}"


class _Block(NamedTuple):
    """One branch of an action `if`, `with`, `range` or `define`."""

    start: int
    condition: bytes


class _Template(Record):
    """A template in one rendering of its chart."""

    build: HelmBuild
    path_in_chart: str

    @property
    def file(self) -> File:
        return self.build.chart.files[self.path_in_chart]

    def line_at(self, offset: int) -> int:
        return self.file.content[:offset].count(b"\n") + 1

    def first_reached(
        self, offsets: Collection[int], renderer: Renderer, settings: Sequence[str] = ()
    ) -> int | None:
        """Return the first of these positions that Helm reaches; None if it reaches none.

        `settings` are further arguments of --set.
        """
        content = self.file.content
        for offset in sorted(offsets, reverse=True):
            content = content[:offset] + _PROBE % offset + content[offset:]
        files = {**self.build.chart.files, self.path_in_chart: replace(self.file, content=content)}
        probed = replace(
            self.build,
            chart=replace(self.build.chart, files=files),
            options=(*self.build.options, *(f"--set={setting}" for setting in settings)),
            checks_schema=False,
        )
        error = renderer.outputs([probed.with_files()])[0].error
        probe = _PROBE_MESSAGE.search(str(error.__cause__)) if error else None
        return int(probe[1]) if probe else None

    def switches(self, offset: int) -> list[_Switch]:
        """Return other values for those in the conditions around a position."""
        match = _TEMPLATE.fullmatch(self.path_in_chart)
        folder = match[1] if match else ""
        subcharts = folder.split("/")[1::2]
        files = self.build.chart.files
        defaults = first_mapping(files.get(folder + VALUES_FILE), VALUES_FILE)
        for name in reversed(subcharts):
            defaults = {name: defaults}
        outer_defaults = first_mapping(files.get(VALUES_FILE), VALUES_FILE)
        values = merge_values((defaults, outer_defaults, self.build.merged_values()))
        conditions = b" ".join(
            block.condition for block in _blocks_around(self.file.content, offset)
        )
        switches = []
        for key in dict.fromkeys(_VALUE.findall(conditions)):
            path = ".".join((*subcharts, key.decode()))
            value = value_at(values, path)
            if isinstance(value, bool) or (value is None and path.endswith(("nabled", "create"))):
                switches.append(_Switch(path, "false" if value else "true"))
            elif not value:
                switches.append(_Switch(path, _ANY_VALUE))
        return switches


def switched_off_templates(
    base: Commit,
    roots: Sequence[RenderedRoot],
    renderer: Renderer,
    is_excluded: Callable[[str], bool],
) -> Iterator[SwitchedOffTemplate]:
    """Yield each changed template that renders nothing, or has changed lines not known to run."""
    renderings = [version for root in roots for version in (root.new, root.old) if version]
    outputs = (output for rendering in renderings for output in rendering.outputs.values())
    with_output = {item.source.file for output in outputs for item in output.items if item.source}
    uses: dict[str, list[_Template]] = {}
    for root in roots:
        for template in _rendered_templates(root.new):
            uses.setdefault(template.file.repository_path, []).append(template)
    if not uses:
        return
    probed = 0
    without_output = 0
    for path in base.changed_files(lambda path: path in uses and not is_excluded(path)):
        template = uses[path][0]
        content = template.file.content
        # Helm renders no file whose name begins with an underscore. Others include its parts.
        if path not in with_output and not path.rpartition("/")[2].startswith("_"):
            if (offset := _start_of_object(content)) is not None:
                without_output += 1
                may_probe = without_output <= _MAX_TEMPLATES
                switches = _switches_that_reach(template, offset, renderer) if may_probe else []
                yield _describe(template, offset, "it has changed, but renders nothing", switches)
        elif offsets := _changes_in_blocks(content_of(base, path), content):
            probed += 1
            if probed > _MAX_TEMPLATES:
                limit = f"only {_MAX_TEMPLATES} templates are tested"
                yield _untested(template, min(offsets), limit)
            elif found := _first_change_not_run(offsets, uses[path], renderer):
                yield found


def _rendered_templates(rendering: Rendering) -> Iterator[_Template]:
    """Yield the repository's templates in each chart that has been rendered without an error."""
    for name, output in rendering.outputs.items():
        build = rendering.builds.get(name)
        if isinstance(build, HelmBuild) and not output.error:
            for path, file in build.chart.files.items():
                if file.repository_path and _TEMPLATE.fullmatch(path):
                    yield _Template(build, path)


def _start_of_object(content: bytes) -> int | None:
    """Return a position at which a template prints an object; None if it has no such place."""
    if field := _FIRST_FIELD.search(content):
        return _outside_actions(content, [field.start()])[0]
    # The object comes from another template. Comments and variables print nothing.
    calls = (action for action in _ACTION.finditer(content) if _PRINTS.match(action[1]))
    return next((action.start() for action in calls), None)


def _changes_in_blocks(old: bytes, new: bytes) -> set[int]:
    """Return the position in `new` of the first change in each block. Other lines always run."""
    # The lines of one block run together, so one probe stands for them.
    offset_by_block: dict[int, int] = {}
    for offset in _changed_offsets(old, new):
        if blocks := _blocks_around(new, offset):
            offset_by_block.setdefault(blocks[-1].start, offset)
    return set(offset_by_block.values())


def _first_change_not_run(
    offsets: Collection[int], uses: Sequence[_Template], renderer: Renderer
) -> SwitchedOffTemplate | None:
    """Return the report on the first of `offsets` that no use is seen to run; None if all run."""
    unreached = set(offsets)
    remaining_uses = list(uses)
    for _ in range(_MAX_PROBES):
        reached = remaining_uses[0].first_reached(unreached, renderer)
        if reached is None:
            del remaining_uses[0]
        else:
            unreached.discard(reached)
        if not unreached:
            return None
        if not remaining_uses:
            offset = min(unreached)
            switches = _switches_that_reach(uses[0], offset, renderer)
            return _describe(uses[0], offset, "a changed line is not rendered", switches)
    limit = f"a template is tested with only {_MAX_PROBES} renderings"
    return _untested(uses[0], min(unreached), limit)


def _untested(template: _Template, offset: int, limit: str) -> SwitchedOffTemplate:
    """Return the report on a changed line for which `limit` has left no probe."""
    why = f"these values may switch off a changed line, and {limit}"
    remedy = "check a smaller change, or fewer releases at once"
    return SwitchedOffTemplate(template.file.repository_path, template.line_at(offset), why, remedy)


def _describe(
    template: _Template, offset: int, what: str, switches: Sequence[_Switch]
) -> SwitchedOffTemplate:
    """Return the report on a template. `switches` switch it on; they are empty if not known."""
    conditions = [
        f"{name} is {'set' if value == _ANY_VALUE else value}" for name, value in switches
    ]
    why = f"{what} unless {join_all(conditions)}" if switches else f"{what} with these values"
    are_booleans = switches and all(switch.value != _ANY_VALUE for switch in switches)
    option = (
        f"--set {','.join(map(str, switches))}"
        if are_booleans
        else "--values FILE that switches it on"
    )
    remedy = f"name only its chart, with {option}"
    return SwitchedOffTemplate(template.file.repository_path, template.line_at(offset), why, remedy)


def _switches_that_reach(template: _Template, offset: int, renderer: Renderer) -> list[_Switch]:
    """Return the values with which Helm runs a position; empty if none are found."""

    def is_reached_with(switches: Sequence[_Switch]) -> bool:
        return template.first_reached([offset], renderer, list(map(str, switches))) is not None

    switches = template.switches(offset)
    if not switches or is_reached_with([]):  # it is run, but prints no object
        return []
    candidates = [[switch] for switch in switches[:_MAX_SWITCHES]]
    candidates.append([switch for switch in switches if switch.value != "false"])
    return next(filter(is_reached_with, candidates), [])


def _blocks_around(content: bytes, offset: int) -> list[_Block]:
    """Return the branches of `if`, `with` and `range` that enclose a position, outermost first."""
    blocks: list[_Block] = []
    for action in _ACTION.finditer(content):
        if action.start() >= offset:
            break
        if not (keyword := _KEYWORD.match(action[1])):
            continue
        if keyword[1] == b"end":
            del blocks[-1:]
        elif keyword[1] != b"else":
            blocks.append(_Block(action.start(), action[1]))
        elif blocks:
            blocks[-1] = _Block(action.start(), blocks[-1].condition + b" " + action[1])
    return [block for block in blocks if not block.condition.startswith((b"define", b"block"))]


def _changed_offsets(old: bytes, new: bytes) -> list[int]:
    """Return where in `new` each changed line prints something, and where lines were removed."""
    # Comments and the actions that only steer the template are blanked, with the same length.
    printing = _ACTION.sub(
        lambda action: b" " * len(action[0]) if _PRINTS_NOTHING.match(action[1]) else action[0], new
    )
    lines = new.splitlines(keepends=True)
    starts = [0, *accumulate(map(len, lines))]
    matcher = SequenceMatcher(None, old.splitlines(keepends=True), lines, autojunk=False)
    offsets: list[int] = []
    for change, _, _, first, end in matcher.get_opcodes():
        if change == "delete":
            offsets.append(starts[first])
        if change == "equal":
            continue
        for number in range(first, end):
            text = printing[starts[number] : starts[number + 1]].lstrip()
            if text and not text.startswith(b"#"):
                offsets.append(starts[number + 1] - len(text))
    return _outside_actions(new, offsets)


def _outside_actions(content: bytes, offsets: list[int]) -> list[int]:
    """Move each position that is within an action to the start of that action."""
    for action in _ACTION.finditer(content):
        offsets = [action.start() if action.start() < at < action.end() else at for at in offsets]
    return offsets
