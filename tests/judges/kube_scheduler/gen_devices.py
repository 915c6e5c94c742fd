#!/usr/bin/env python3
"""Random cases with device claims: gen_devices.py FAMILY SEED COUNT > cases.jsonl."""

import sys
from pathlib import Path

if not __package__:  # run as a file: the project's root is not on the path yet
    sys.path.insert(0, str(Path(__file__).resolve().parents[3]))

from tests.judges.kube_scheduler.devices.families import DEVICE_FAMILIES
from tests.judges.kube_scheduler.generate.cases import main

if __name__ == "__main__":
    raise SystemExit(main(DEVICE_FAMILIES, sys.argv[1:]))
