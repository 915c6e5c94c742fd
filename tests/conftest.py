"""What all tests share: goldens, the sample, and how Hypothesis draws."""

import gc
import os
from collections import Counter
from collections.abc import Callable, Generator, Iterator
from contextlib import ExitStack

import pytest
from _pytest.runner import runtestprotocol
from hypothesis import settings
from hypothesis.internal.conjecture import providers

from kschedx.cli import garbage_collection
from kschedx.cli.arguments.subcommand import Subcommand
from kschedx.replay.apiserver.definitions.lookup import Definitions
from kschedx.replay.schedulers.kube import cycle
from kschedx.replay.schedulers.kube.profile import Profile
from tests.case_files import GOLDENS
from tests.definitions import accept_all
from tests.durations import DurationRecorder
from tests.goldens import WHOLE_REPORTS, codes_and_facts, whole_without_prose
from tests.laws import ALL_EXAMPLES
from tests.output.render.schemas import checked
from tests.patching import replaced
from tests.sample import items_of_part, question_of

SHARED_ANSWERS = (
    *("answer_to", "answer_in_terminal", "read_once"),
    *("CORPUS", "for_all_changes", "output_for", "report_for", "shared_card"),
)
"""The names by which a module gets answers that other modules share."""
UNEXPECTED_SECONDS = 5
"""A test of `make test` that takes longer has not been measured since it became slow."""


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption(
        "--update-goldens", action="store_true", help="write the golden files instead of comparing"
    )
    parser.addoption("--random-laws", action="store_true", help="draw new examples every time")
    parser.addoption(
        "--part",
        choices=("quick", "rest", "ci", "all"),
        default="all",
        help="run the tests of `make test`, the others of CI, both, or also all cases of the laws",
    )
    parser.addoption("--record-durations", action="store_true", help="update tests/durations.tsv")


@pytest.hookimpl(wrapper=True)
def pytest_collection() -> Generator[None, object, object]:
    """Keep the garbage collector away from the modules and tests, which live until the end."""
    gc.disable()
    try:
        return (yield)
    finally:
        gc.freeze()
        gc.enable()


def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    """Keep the tests of --part.

    Tests of the same question run one after the other, so that one process answers it for all.
    Those that go through all answers come last.
    """
    items.sort(key=_question_of)
    kept = items_of_part(config.getoption("--part"), items)
    config.hook.pytest_deselected(items=[item for item in items if item not in kept])
    items[:] = [item for item in items if item in kept]


def pytest_runtest_protocol(item: pytest.Item, nextitem: pytest.Item | None) -> bool | None:
    """Let a worker report no setup or teardown that has passed: that is slower than most tests."""
    if not hasattr(item.config, "workerinput"):
        return None
    for report in runtestprotocol(item, log=False, nextitem=nextitem):
        if report.when == "call" or not report.passed:
            item.ihook.pytest_runtest_logreport(report=report)
    return True


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """Print the reasons to skip, tests that are not quick, and with --durations the folders."""
    reasons = Counter(report.longrepr[2] for report in terminalreporter.getreports("skipped"))
    for reason, count in reasons.most_common():
        terminalreporter.write_line(f"{count} skipped: {reason.removeprefix('Skipped: ')}")
    if terminalreporter.config.getoption("--part") == "quick":
        for report in terminalreporter.getreports("passed"):
            if report.duration > UNEXPECTED_SECONDS:
                terminalreporter.write_line(f"{report.nodeid} is slow: run make durations")
    if terminalreporter.config.getoption("--durations") is None:
        return
    seconds = Counter[str]()
    for report in terminalreporter.getreports("passed"):
        seconds[report.nodeid.partition("::")[0].split("/")[1]] += report.duration
    terminalreporter.write_sep("=", "seconds by folder")
    for folder, total in seconds.most_common():
        terminalreporter.write_line(f"{total:6.0f}s {folder}")


@pytest.fixture(scope="session", autouse=True)
def _without_own_kuberc() -> Iterator[None]:
    """Keep the developer's preferences for kubectl out of the commands that `try` reads."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("KUBERC", "off")
        yield


@pytest.fixture(scope="session", autouse=True)
def _one_process_for_all_commands() -> Iterator[None]:
    """Let thousands of commands run in one process without each paying for a start of its own.

    A command keeps its snapshot until its process ends, and builds its parser and the scheduler's
    profiles anew.
    """
    build, profiles = cycle.build_profile, {}

    def build_once(*arguments: object) -> Profile:
        key = repr(arguments)
        return profiles.get(key) or profiles.setdefault(key, build(*arguments))

    make_parser, parsers = Subcommand.make_parser, {}

    def make_parser_once(command: Subcommand, context: object) -> object:
        parser = parsers.get(command) or parsers.setdefault(command, make_parser(command, context))
        parser.ctx = context
        return parser

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Subcommand, "make_parser", make_parser_once)
        patch.setattr(garbage_collection, "resume_after_reading", lambda snapshot: None)
        patch.setattr(cycle, "build_profile", build_once)
        yield
    gc.collect(1)
    gc.freeze()  # pytest would scan all shared answers five times before it exits


def _question_of(item: pytest.Item) -> tuple[bool, bool, str]:
    """Return whether a test shares answers, whether it has no one question, and its question."""
    if vars(item.module).keys().isdisjoint(SHARED_ANSWERS):
        return False, True, ""
    question = question_of(item)
    return True, not question, question


def pytest_xdist_auto_num_workers(config: pytest.Config) -> int | None:
    """Use one process to write golden files, or to share one real control plane."""
    serial = config.getoption("--update-goldens") or os.environ.get("KSCHEDX_CONTROL_PLANE")
    return 0 if serial else None


def pytest_configure(config: pytest.Config) -> None:
    """Laws use the same examples in every run unless --random-laws is given."""
    gc.set_threshold(3000, 30, 100)  # free young cycles soon, and seldom scan what is shared
    if config.getoption("--record-durations"):
        config.pluginmanager.register(DurationRecorder())
    count = ALL_EXAMPLES if config.getoption("--part") == "all" else ALL_EXAMPLES // 10
    usual = settings(max_examples=count, deadline=None)
    settings.register_profile("repeatable", usual, derandomize=True, database=None)
    settings.register_profile("random", usual, derandomize=False, print_blob=True)
    settings.load_profile("random" if config.getoption("--random-laws") else "repeatable")
    if not config.getoption("--random-laws"):
        # Hypothesis draws constants of the modules that are loaded, and so depends on earlier
        # tests.
        pytest.MonkeyPatch().setattr(providers, "_get_local_constants", providers.Constants)


@pytest.fixture
def any_definition(monkeypatch: pytest.MonkeyPatch) -> None:
    """Give each custom kind a definition that accepts all, for a test of what its objects do."""
    monkeypatch.setattr(Definitions, "_in_files", accept_all)


@pytest.fixture
def golden(request: pytest.FixtureRequest) -> Callable[[str, str], None]:
    """`golden("screens/idle.txt", text)`: the text equals that file; a missing one fails.

    JSON keeps to its published schema, too, and its file has no sentences. Unless it is one of
    WHOLE_REPORTS, that file has only its codes and facts, and ends with .facts.json.
    """
    update = request.config.getoption("--update-goldens")

    def compare(name: str, text: str) -> None:
        path = GOLDENS / name
        if path.suffix == ".json":
            report = checked(text)
            if name in WHOLE_REPORTS:
                text = whole_without_prose(report)
            else:
                path = path.with_suffix(".facts.json")
                text = codes_and_facts(report)
        if update:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text, encoding="utf-8")
        assert path.is_file(), f"{path.name} is missing: pytest --update-goldens writes it"
        assert text == path.read_text(encoding="utf-8")

    return compare


@pytest.fixture
def replace_in_kschedx():
    """Like `monkeypatch.setattr`, for a table or a name that is imported lazily."""
    with ExitStack() as stack:
        yield lambda module, name, new: stack.enter_context(replaced(module, name, new))
