"""Random cases of all families: `python -m tests.judges.karpenter.generate SEED COUNT`."""

import json
import sys

from tests.judges.karpenter.generate.families import cases

if __name__ == "__main__":
    _, seed, count = sys.argv
    for one in cases(seed, int(count)):
        sys.stdout.write(json.dumps(one, separators=(",", ":")) + "\n")
