"""What gets installed is pinned, and nothing is installed by a name that anyone could register."""

import re
import tomllib
from pathlib import Path

import pytest
from packaging.requirements import Requirement

ROOT = Path(__file__).parents[1]
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())
RUN = PROJECT["build-system"]["requires"] + PROJECT["project"]["dependencies"]
EXTRAS = PROJECT["project"]["optional-dependencies"]
DEV = RUN + EXTRAS["mcp"] + [line for line in EXTRAS["dev"] if line != "kschedx[mcp]"]
BY_NAME = re.compile(
    r"(pip|pipx|uvx?|tool) (install|run)( -\S+)* ['\"]?kschedx(?![\w/]|\[\w+\] @ git\+)"
    r"|kschedx/kschedx|kschedx@(main|master|v\d)"
)


@pytest.mark.parametrize(
    ("file", "wanted"), [("requirements.txt", RUN), ("requirements-dev.txt", DEV)]
)
def test_lock_files_satisfy_the_requirements_and_have_hashes(file: str, wanted: list[str]) -> None:
    """`make lock` updates it."""
    parts = (ROOT / file).read_text().replace("\\\n", " ").splitlines()
    locked = [line.split() for line in parts if not line.startswith("#")]
    versions = {words[0].split("==")[0]: words[0].split("==")[1] for words in locked}

    assert all(any(word.startswith("--hash=sha256:") for word in words) for words in locked)
    for requirement in map(Requirement, wanted):
        assert versions[requirement.name.lower()] in requirement.specifier, requirement


def test_docs_never_install_kschedx_by_an_unregistered_name() -> None:
    texts = [*ROOT.glob("*.md"), *ROOT.glob("*.yml"), *ROOT.glob("docs/**/*.md")]

    assert {path.name: BY_NAME.findall(path.read_text()) for path in texts} == {
        path.name: [] for path in texts
    }


def test_every_install_from_a_lock_file_takes_only_what_it_lists() -> None:
    """Without --no-deps, an older pip looks up the newest release of a dependency with an extra."""
    patterns = ["Makefile", "*.md", "*.yml", ".ci/*", ".github/*/*", "docs/**/*.md", "docs/*.yaml"]
    patterns += ["release/Containerfile", "release/*.py"]
    lines = [
        line
        for pattern in patterns
        for path in ROOT.glob(pattern)
        for line in path.read_text().splitlines()
        if "--require-hashes" in line
    ]

    assert len(lines) > 5
    assert [line for line in lines if "--no-deps" not in line] == []
