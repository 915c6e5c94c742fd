"""The rules of the docs: their links and paths lead somewhere, and their pages keep their form."""

import re
import tomllib
from pathlib import Path

ROOT = Path(__file__).parents[2]
PACKAGE = ROOT / "kschedx"
PAGES = [*ROOT.glob("*.md"), *ROOT.glob("docs/**/*.md")]
README = (ROOT / "README.md").read_text()
LINK = re.compile(r"\]\((?!https?:)([^)#]*)(?:#([^)]+))?\)")
MANUAL = sorted([*ROOT.glob("docs/*.md"), *ROOT.glob("docs/reference/*.md")])
FOR_DEVELOPERS = {"architecture.md", "benchmarks.md"}
JUDGES = ROOT / "tests/judges/README.md"
STORED_FORMATS = ROOT / "tests/fixtures/compatibility/README.md"
COMMIT = re.compile(r"(?<![\w-])(?=[a-f]*\d)[0-9a-f]{7,40}(?![\w-])")
MAX_README_LINES = 170


def test_no_link_in_the_docs_is_dead() -> None:
    dead = []
    for page in [*PAGES, JUDGES, STORED_FORMATS]:
        for file, heading in LINK.findall(page.read_text()):
            target = page.parent / file if file else page
            titles = re.findall(r"^#+ (.+)", target.read_text(), re.M) if heading else []
            anchors = {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-") for title in titles}
            if not target.exists() or (heading and heading not in anchors):
                dead.append(f"{page.name}: {file}#{heading}")

    assert dead == []


def test_layers_in_the_docs_are_those_of_the_import_contract() -> None:
    contracts = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["importlinter"]
    groups, *inside = (c for c in contracts["contracts"] if c["type"] == "layers")
    layers = {
        each["containers"][0]: re.findall(r"\w+", " ".join(each["layers"])) for each in inside
    }
    places = [(group.removeprefix("kschedx."), name) for group in layers for name in layers[group]]
    folders = [place for place in places if PACKAGE.joinpath(*place, "__init__.py").exists()]
    (advice,) = (each for each in inside if each["containers"] == ["kschedx.advice"])
    page = (ROOT / "docs/architecture.md").read_text()
    decision = (ROOT / "docs/decisions/0001-layers-and-libraries.md").read_text()

    assert re.findall(r"^(\w+)/ ", page, re.M) == groups["layers"]
    assert re.findall(r"^\| `(\w+)/(\w+)/` \|", page, re.M) == folders
    assert " > ".join(advice["layers"]) in " ".join(page.split())  # it orders modules too
    assert f"`{' > '.join(groups['layers'])}`" in decision


def test_source_files_in_the_docs_exist() -> None:
    missing = [
        f"{page.name}: {file}"
        for page in PAGES
        for file in re.findall(r"`(\w+/[\w/]*(?:\.py|\.sh|/))`", page.read_text())
        if file != "dist/" and not any((folder / file).exists() for folder in (ROOT, PACKAGE))
    ]

    assert missing == []


def test_names_in_the_docs_are_defined_in_the_file_beside_them() -> None:
    """Checks phrases such as "`search` in `fixes/search.py`"."""
    places = [
        (name, (ROOT if file.startswith(("kschedx/", "tests/")) else PACKAGE) / file)
        for page in PAGES
        for name, file in re.findall(r"`(\w+)`\s+in\s+`([\w/]+\.py)`", page.read_text())
    ]
    missing = [
        f"{name} in {path.name}"
        for name, path in places
        if not re.search(rf"^(def |class )?{name}\b", path.read_text(), re.M)
    ]

    assert places
    assert missing == []


def test_start_page_links_to_every_page() -> None:
    start = (ROOT / "docs" / "README.md").read_text()
    paths = [*(ROOT / "docs").iterdir(), *MANUAL]
    files = {path.relative_to(ROOT / "docs").as_posix() for path in paths}
    files -= {"README.md", "page.png"}

    assert [name for name in sorted(files) if f"]({name})" not in start] == []


def test_task_pages_begin_with_a_command_and_its_screen() -> None:
    tasks = (ROOT / "docs" / "README.md").read_text().split("\n## ")[1]
    starts = {
        file: (ROOT / "docs" / file).read_text().split("\n\n")[:3]
        for file, _ in LINK.findall(tasks)
    }

    assert len(starts) >= 10
    assert [
        file
        for file, blocks in starts.items()
        if not any(block.startswith("```console\n$ ") for block in blocks)
    ] == []


def test_pages_for_users_do_not_lead_into_the_code() -> None:
    found = []
    for page in (page for page in MANUAL if page.name not in FOR_DEVELOPERS):
        shown = re.sub(r"<!--.*?-->", "", page.read_text())
        targets = {(page.parent / file).resolve() for file, _ in LINK.findall(shown)}
        found += [
            f"{page.name}: {target.name}"
            for target in sorted(targets - {ROOT / "README.md", ROOT / "CHANGELOG.md"})
            if not target.is_relative_to(ROOT / "docs")
        ]
        found += [f"{page.name}: {text}" for text in re.findall(r"make\s+generated", shown)]

    assert found == []


def test_no_page_for_users_names_more_than_one_commit() -> None:
    named = {}
    for page in [ROOT / "README.md", ROOT / "CHANGELOG.md", *MANUAL]:
        # Screens and quoted messages have hashes and long numbers that are no commits.
        prose = re.sub(r"(?ms)^```.*?^```|^>[^\n]*", "", page.read_text())
        named[page.relative_to(ROOT).as_posix()] = set(COMMIT.findall(prose))

    assert {page: commits for page, commits in named.items() if len(commits) > 1} == {}


def test_readme_is_short() -> None:
    assert len(README.splitlines()) <= MAX_README_LINES


def test_readme_says_in_three_sentences_how_often_kschedx_is_right() -> None:
    section = README.partition("## How often is it right?")[2].partition("\n## ")[0]
    accuracy = (ROOT / "docs/accuracy.md").read_text()
    figures = re.findall(r"\b\d+ of \d+ answers", " ".join(section.split()))

    assert len(re.findall(r"\.\s", section)) == 3
    assert "model-labelled" in section
    assert "](docs/accuracy.md)" in section
    assert figures
    assert [figure for figure in figures if figure not in accuracy] == []


def test_each_figure_of_the_manual_has_its_commit_beside_the_judges() -> None:
    figures = (ROOT / "docs/accuracy.md").read_text().partition("## Known limits")[0]
    subjects = re.findall(r"^\| (.+?) \|.*\n(?!\|---)", figures, re.M)
    dated = re.findall(
        r"^\| (.+?) \| \[in the manual\].* [0-9a-f]{8,} \|$", JUDGES.read_text(), re.M
    )

    assert subjects
    assert sorted(subject.replace("../../docs/", "") for subject in dated) == sorted(subjects)


def test_pages_for_developers_link_to_the_rule_on_old_names() -> None:
    pages = ["CONTRIBUTING.md", "RELEASING.md", "docs/decisions/0012-answers-are-cards.md"]
    link = "compatibility.md#what-an-update-keeps)"

    assert [page for page in pages if link not in (ROOT / page).read_text()] == []


def test_table_of_stored_formats_has_each_folder_of_fixtures() -> None:
    folders = {path.name for path in STORED_FORMATS.parent.iterdir() if path.is_dir()}
    listed = re.findall(r"\| (\w+) \| [0-9a-f]{8,} \|$", STORED_FORMATS.read_text(), re.M)

    assert set(listed) == folders
