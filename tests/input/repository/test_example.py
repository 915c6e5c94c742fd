"""The manual shows what kschedx prints for the files in examples/.

To write those screens anew: `python -m tests.input.repository.test_example`, with helm and
kustomize on PATH.
"""

import contextlib
import re
import shlex
import shutil
import sys
import tempfile
from pathlib import Path

import pytest

from tests.input.repository.trees import commit, git, needs_programs
from tests.questions import ask

ROOT = Path(__file__).parents[3]
PAGES = [ROOT / "docs" / name for name in ("ci.md", "snapshots.md", "what-if.md")]
TRANSCRIPT = re.compile(r"^(```console\n\$ cd (\S+)\n\$ kschedx ([^\n]*)\n)(.*?)^```", re.M | re.S)

# These commands need a commit or write a file, so they run in a copy of the example.
IN_A_COPY = re.compile(r"^(```console\n\$ kschedx (check examples/[^\n]*)\n).*?^```", re.M | re.S)

pytestmark = needs_programs


def with_current_output(page):
    def transcript(block):
        with contextlib.chdir(ROOT / block[2]):
            return f"{block[1]}{ask(*shlex.split(block[3])).out}```"

    return IN_A_COPY.sub(transcript_in_a_copy, TRANSCRIPT.sub(transcript, page))


def transcript_in_a_copy(block):
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        shutil.copytree(ROOT / "examples/manifests", "examples/manifests")
        commit({})
        if "--base-ref" in block[2]:
            manifest = Path("examples/manifests/web.yaml")
            manifest.write_text(manifest.read_text().replace("app: web", "app: shop"))
        said = ask(*shlex.split(block[2]))
        return f"{block[1]}{said.err}{said.out}```"


@pytest.mark.parametrize("path", PAGES, ids=lambda path: path.name)
def test_page_shows_the_real_output(path):
    page = path.read_text(encoding="utf-8")
    screens = [block[4] for block in TRANSCRIPT.finditer(page)]

    assert screens
    assert all(screens), "a command printed nothing"
    assert page == with_current_output(page), "run `make generated` with helm and kustomize"


def test_example_passes_after_its_patch():
    blocks = TRANSCRIPT.findall((ROOT / "docs/ci.md").read_text(encoding="utf-8"))
    [(_, folder, command, _)] = [each for each in blocks if "error[unschedulable]" in each[3]]
    shutil.copytree(ROOT / folder, ".", dirs_exist_ok=True)
    git("init")

    Path("../fix.patch").write_text(ask(*shlex.split(command), "--diff").out)
    git("apply", "../fix.patch")

    assert ask(*shlex.split(command)).code == 0


if __name__ == "__main__":
    if shutil.which("helm") and shutil.which("kustomize"):
        for each in PAGES:
            each.write_text(with_current_output(each.read_text(encoding="utf-8")), encoding="utf-8")
    else:
        sys.stderr.write("helm or kustomize is not on PATH, so these screens stay as they are\n")


def test_snapshot_in_the_checkout_is_no_manifest():
    shutil.copytree(ROOT / "examples/repository", ".", dirs_exist_ok=True)
    before = ask("check", ".", "--no-cluster")

    assert ask("snapshot", "cluster.json", "-f", "example:shop").code == 0

    assert ask("check", ".", "--no-cluster") == before
