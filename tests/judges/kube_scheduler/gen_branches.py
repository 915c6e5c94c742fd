#!/usr/bin/env python3
"""Cases for each branch of upstream's plugins: gen_branches.py FAMILY SEED COUNT > cases.jsonl.

Written from the scheduler's sources alone, with objects as real clusters print them. It shares no
rule with gen.py and gen_more.py, so that what one of them never draws another one may.
"""

import sys
from pathlib import Path

if not __package__:  # run as a file: the project's root is not on the path yet
    sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.judges.kube_scheduler.branches.families import BRANCH_FAMILIES
from tests.judges.kube_scheduler.generate.cases import main

if __name__ == "__main__":
    raise SystemExit(main(BRANCH_FAMILIES, sys.argv[1:]))
