"""The rules of the layout that no linter knows: the places, names and lengths of files."""

import ast
import re
from collections import Counter
from collections.abc import Iterator
from functools import cache
from graphlib import CycleError, TopologicalSorter
from importlib import import_module
from pathlib import Path
from typing import NamedTuple

import pytest

from kschedx.advice.remedies.table import REMEDIES
from kschedx.changes.detection.detectors import table
from kschedx.changes.detection.new_pods.facts import NewPods
from kschedx.changes.detection.result import ChangeResult
from kschedx.model.api.workloads.named_pods import NamedPods
from kschedx.model.snapshot.coverage import InputCoverage
from kschedx.model.snapshot.kinds import POD_OWNERS
from kschedx.replay.schedulers.kube.profile import PLUGINS as PROFILE_PLUGINS

ROOT = Path(__file__).parents[2]
PACKAGE = ROOT / "kschedx"
PLUGINS = PACKAGE / "replay" / "schedulers" / "kube" / "plugins"
PLUGIN_TESTS = ROOT / "tests" / "replay" / "schedulers" / "kube" / "plugins"
UPSTREAM_MESSAGES = PACKAGE / "replay" / "autoscalers" / "karpenter" / "upstream_messages.py"

MAX_LINES = 600
LONGER: dict[str, str] = {
    # "kschedx/layer/module.py": "why it is one thing and stays in one file",
}
MAX_TESTS_FOR_A_KIND = 29
SAYS_NOTHING = {"utils", "util", "helpers", "helper", "common", "misc", "manager", "data", "info"}


def modules(folder: Path) -> list[Path]:
    return sorted(path for path in folder.rglob("*.py") if "__pycache__" not in path.parts)


def plugin_modules() -> list[Path]:
    """A plugin is a module, or plugin.py in a folder of its own."""
    return sorted([*PLUGINS.glob("[!_]*.py"), *PLUGINS.glob("*/plugin.py")])


def plugin_name(path: Path) -> str:
    return path.parent.name if path.stem == "plugin" else path.stem


def place(path: Path) -> str:
    return path.relative_to(ROOT).as_posix()


class Outline(NamedTuple):
    docstring: str
    imports: list[tuple[str | None, str]]
    """The module and the name of each `from ... import`."""
    codes: list[str]
    """Every `code = "..."` of a class."""


def statements(node: ast.AST) -> Iterator[ast.AST]:
    """Yield what `ast.walk` yields, but without the expressions, which are most of a tree."""
    for block in ("body", "orelse", "handlers", "finalbody", "cases"):
        for statement in getattr(node, block, ()):
            yield statement
            yield from statements(statement)


@cache
def outline(path: Path) -> Outline:
    tree = ast.parse(path.read_text())
    nodes = list(statements(tree))
    imports = [
        (node.module, alias.name)
        for node in nodes
        if isinstance(node, ast.ImportFrom)
        for alias in node.names
    ]
    codes = [
        statement.value.value
        for node in nodes
        if isinstance(node, ast.ClassDef)
        for statement in node.body
        if isinstance(statement, ast.AnnAssign | ast.Assign)
        and isinstance(statement.value, ast.Constant)
        and isinstance(statement.value.value, str)
        and re.match(r"code\b", ast.unparse(statement))
    ]
    return Outline(ast.get_docstring(tree) or "", imports, codes)


@pytest.mark.parametrize("path", plugin_modules(), ids=plugin_name)
def test_plugin_has_its_test_file(path: Path) -> None:
    place = path.relative_to(PLUGINS)

    assert (PLUGIN_TESTS / place.with_name(f"test_{place.name}")).is_file()


@pytest.mark.parametrize(
    "path",
    [path for path in modules(PLUGINS) if path.name != "__init__.py"],
    ids=lambda path: path.relative_to(PLUGINS).as_posix(),
)
def test_plugin_names_its_upstream_and_the_differences(path: Path) -> None:
    starts = {line.partition(":")[0] for line in outline(path).docstring.splitlines()}

    assert {"Upstream", "Differences"} <= starts


def test_plugin_tests_have_their_plugin() -> None:
    tested = [
        plugin_name(path.with_name(path.name.removeprefix("test_")))
        for path in [*PLUGIN_TESTS.glob("test_*.py"), *PLUGIN_TESTS.glob("*/test_plugin.py")]
    ]

    assert sorted(tested) == sorted(map(plugin_name, plugin_modules()))


def test_every_plugin_is_in_the_profile() -> None:
    """A plugin that PLUGINS in profile.py does not list never runs."""
    listed = {plugin.__module__: plugin.name for plugin in PROFILE_PLUGINS}
    written = {
        path.relative_to(ROOT).with_suffix("").as_posix().replace("/", "."): plugin_name(path)
        for path in plugin_modules()
    }

    assert {module: snake_case(name) for module, name in listed.items()} == written


def snake_case(name: str) -> str:
    return re.sub(r"(?<=[a-z])(?=[A-Z])", "_", name).lower()


def test_every_module_has_a_docstring() -> None:
    assert [place(path) for path in modules(PACKAGE) if not outline(path).docstring] == []


def module_name(path: Path) -> str:
    return ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")


def test_no_modules_import_each_other() -> None:
    """Lazy imports count as well."""
    paths = {module_name(path): path for path in modules(PACKAGE)}
    imported = {
        name: {
            module if (module := f"{source}.{taken}") in paths else source
            for source, taken in outline(path).imports
        }
        for name, path in paths.items()
    }
    # Some entries of these two tables combine what other entries propose, and so ask the table.
    for user, used in (
        ("node_search.edit_sets", "table"),
        ("refusal_search", "table"),
        ("diagnosis_steps.conditions", "diagnosis_steps.table"),
        ("diagnosis_steps.scheduler.volcano", "diagnosis_steps.proposals"),
    ):
        imported[f"kschedx.advice.remedies.{user}"].remove(f"kschedx.advice.remedies.{used}")

    assert any(names & paths.keys() for names in imported.values())
    assert cycle_in(imported) == []


def cycle_in(graph: dict[str, set[str]]) -> list[str]:
    try:
        TopologicalSorter(graph).prepare()
    except CycleError as error:
        return error.args[1]
    return []


def test_files_are_short() -> None:
    lines = {place(path): len(path.read_text().splitlines()) for path in modules(PACKAGE)}
    too_long = {name: count for name, count in lines.items() if count > MAX_LINES}

    assert {name: too_long[name] for name in too_long if name not in LONGER} == {}
    assert [name for name in LONGER if name not in too_long] == []  # no exception outlives its need


def test_no_module_has_a_generic_name() -> None:
    named = [*modules(PACKAGE), *modules(ROOT / "tests"), *modules(ROOT / "benchmarks")]

    assert [
        place(path)
        for path in named
        if SAYS_NOTHING & {part.removesuffix(".py").removeprefix("test_") for part in path.parts}
    ] == []


def test_no_test_imports_another() -> None:
    """What tests share is in a module whose name does not begin with test_."""
    assert [
        f"{place(path)}: {module}"
        for path in modules(ROOT / "tests")
        for module, name in outline(path).imports
        if re.search(r"^tests\b.*\.(test_|conftest)", f"{module}.{name}")
    ] == []


def reason_codes() -> list[tuple[str, str]]:
    """Every `code = "..."` of a class below kschedx, with its place."""
    return [(code, place(path)) for path in modules(PACKAGE) for code in outline(path).codes]


def test_codes_are_kebab_case() -> None:
    kebab = re.compile(r"[a-z][a-z0-9]*(-[a-z0-9]+)*")

    assert [found for found in reason_codes() if not kebab.fullmatch(found[0])] == []


def test_cause_codes_are_unique() -> None:
    """Only a diagnosis may repeat a code, and only that of the one cause that it explains."""
    codes = reason_codes()
    uses = Counter(code for code, _ in codes)

    assert sorted(found for found in codes if uses[found[0]] > 1) == [
        ("scheduling-gated", "kschedx/diagnosis/diagnoses/scheduler/held_back.py"),
        ("scheduling-gated", "kschedx/replay/engine/causes/never_tried.py"),
    ]


def is_condition(node: ast.expr) -> bool:
    is_test = isinstance(node, ast.Compare)
    return is_test or ast.unparse(node).startswith(("not ", "bool(", "any(", "all(", "is_", "has_"))


def test_nothing_is_multiplied_by_a_condition() -> None:
    products = [
        f"{place(path)}:{node.lineno}"
        for path in modules(PACKAGE)
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.BinOp) and isinstance(node.op, ast.Mult)
        if is_condition(node.left) or is_condition(node.right)
    ]
    assert products == []


def is_phrase(value: object) -> bool:
    """One word and a space count too, since they are a part of f"node group {name}"."""
    return isinstance(value, str) and " " in value and any(map(str.isalpha, value))


def test_the_core_of_the_simulator_and_the_autoscalers_have_no_phrases() -> None:
    """They name a cause or a reason, whose clause is elsewhere. Controllers describe themselves."""
    paths = [*(PACKAGE / "replay/simulate").glob("*.py"), *modules(PACKAGE / "replay/autoscalers")]
    paths.remove(UPSTREAM_MESSAGES)
    phrases = []
    for path in paths:
        nodes = list(ast.walk(ast.parse(path.read_text())))
        docstrings = {node.value for node in nodes if isinstance(node, ast.Expr)}
        texts = (n for n in nodes if isinstance(n, ast.Constant) and n not in docstrings)
        phrases += [f"{place(path)}:{n.lineno}" for n in texts if is_phrase(n.value)]

    assert phrases == []


def test_few_lines_test_for_a_workload_kind() -> None:
    """Code outside the workloads and their controllers asks the contracts for a behaviour."""
    kinds = "|".join(kind.__name__ for kind in (*POD_OWNERS, NamedPods))
    test_for_kind = re.compile(
        rf"isinstance\([^)]*\b({kinds})\b"
        rf'|([=!]=|\bin) [({{]?"({kinds})"'
        rf"|\b(case|is|is not) ({kinds})\b"
    )
    lines = [
        f"{place(path)}:{number}"
        for path in modules(PACKAGE)
        if not {"workloads", "controllers"} & set(path.relative_to(PACKAGE).parts)
        for number, line in enumerate(path.read_text().splitlines(), 1)
        if test_for_kind.search(line)
    ]

    assert len(lines) <= MAX_TESTS_FOR_A_KIND, lines


DETECTORS = PACKAGE / "changes" / "detection" / "detectors"


def test_only_the_detectors_build_a_risk() -> None:
    building = {
        path
        for path in modules(PACKAGE)
        if re.search(r"(?<!class )\bRisk(\.of)?\(", path.read_text())
    }

    assert building
    assert [place(path) for path in building if path.parent != DETECTORS] == []


def test_only_the_readers_of_the_input_know_the_fields_of_its_coverage() -> None:
    readers = PACKAGE / "input", PACKAGE / "model" / "snapshot"
    raw = re.compile(
        rf"coverage\.({'|'.join(InputCoverage.__struct_fields__)})\b|\bInputCoverage\("
    )
    others = [path for path in modules(PACKAGE) if not any(map(path.is_relative_to, readers))]

    assert [place(path) for path in others if raw.search(path.read_text())] == []


def test_no_detector_can_ask_which_command_was_run() -> None:
    scenarios = {
        "as_script_run",
        "ScriptRun",
        "SimulatedScript",
        "ManifestApply",
        "SimulatedApply",
        "ApplyPlan",
        "NewPodAnalysis",
        "Failure",
        "SimulatedFailure",
    }
    # These modules hold the facts about new pods, or read them on behalf of a detector.
    readers = ("new_pods/facts", "new_pods/pending", "endpoints", "obstacles", "unseen_places")

    assert [
        f"{place(path)}: {name}"
        for path in (*modules(DETECTORS), *(DETECTORS.parent / f"{name}.py" for name in readers))
        for _, name in outline(path).imports
        if name in scenarios
    ] == []


def test_a_change_result_has_no_finished_reports_on_new_pods() -> None:
    fields = ChangeResult.__annotations__
    former = {"manifest_doubts", "obstacles", "preemptions", "already_failing"}
    with_words = re.compile(r"\b(Risk|RiskOrigin|Obstacle|Doubt|Issue)\b")

    assert former.isdisjoint([*fields, *dir(ChangeResult)])
    # Only the writes, and the parts that are assessed as changes of their own, come with words.
    assert {name for name, kind in fields.items() if with_words.search(kind)} == {
        "refusals",
        "write_doubts",
        "issues_of_parts",
    }
    assert not any(map(with_words.search, NewPods.__annotations__.values()))


def test_no_code_takes_the_presence_of_a_fact_for_the_kind_of_change() -> None:
    fields = "|".join(ChangeResult.__annotations__.keys() - {"drain"})
    test_for_none = re.compile(rf"\b(change|result)\.({fields}) is (not )?None")

    assert [
        place(path) for path in modules(DETECTORS.parent) if test_for_none.search(path.read_text())
    ] == []


def test_every_detector_is_in_the_table() -> None:
    listed = {detect.__module__.rpartition(".")[2] for detect in table.DETECTORS}

    assert listed == {path.stem for path in modules(DETECTORS)} - {"__init__", "table"}


REMEDY_FOLDER = PACKAGE / "advice" / "remedies"
REMEDY_TESTS = ROOT / "tests" / "advice" / "remedies"


def remedy_modules() -> list[Path]:
    defines_remedy = re.compile(r"^REMEDY\b", re.MULTILINE)
    return [path for path in modules(REMEDY_FOLDER) if defines_remedy.search(path.read_text())]


def test_every_remedy_is_in_the_table() -> None:
    """A remedy that the table does not list is never asked."""
    written = [import_module(module_name(path)).REMEDY for path in remedy_modules()]

    assert sorted(id(entry.remedy()) for entry in REMEDIES) == sorted(map(id, written))


def test_each_remedy_has_one_test_file() -> None:
    """The file of a remedy with a folder has the name of that folder."""
    tops = (path.relative_to(REMEDY_FOLDER).parts[0] for path in remedy_modules())
    expected = {f"test_{top.removesuffix('.py')}.py" for top in tops}

    assert {path.name for path in REMEDY_TESTS.glob("test_*.py")} == expected
