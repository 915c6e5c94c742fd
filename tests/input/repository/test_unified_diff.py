"""git applies a patch whose context is cut short, and the result is the wanted file."""

import random
from pathlib import Path

from kschedx.input.repository.unified_diff import unified_diff
from tests.input.repository.trees import git, needs_git

LINES = ("name: a\n", "replicas: 1\n", "cpu: 2\n", "\n", "# a note\n", "env: {a: qzmark}\n")


@needs_git
def test_git_makes_the_new_file_of_the_old_one():
    draw = random.Random(0)
    git("init", "--quiet")
    applied = 0
    for _ in range(200):
        old = draw.choices(LINES, k=draw.randrange(12))
        new = list(old)
        for _ in range(draw.randint(1, 3)):
            start = draw.randint(0, len(new))
            new[start : start + draw.randrange(2)] = ["size: 3\n"] * draw.randrange(3)
        before, after = (
            "".join(lines).removesuffix(draw.choice(("", "", "\n"))).encode()
            for lines in (old, new)
        )
        patch = unified_diff("a.yaml", before, after, ())
        if patch is None or before == after:
            continue
        Path("a.yaml").write_bytes(before)

        git("apply", text=patch)

        assert Path("a.yaml").read_bytes() == after, patch
        assert "qzmark" not in patch
        applied += 1
    assert applied > 100
