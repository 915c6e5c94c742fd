"""python -m tests.judges.eck record COUNT SEED FILE
python -m tests.judges.eck judge FILE

`record` builds ECK's rules for upgrades with Go, and needs no cluster.
"""

import gzip
import json
import os
import subprocess
import sys
from pathlib import Path

from tests.judges.eck.compare import draw_upgrade, real_rounds, simulated_rounds

match sys.argv[1:]:
    case ["record", count, seed, file]:
        built = Path(os.environ.get("KSCHEDX_ORACLE_DIR", Path.home() / ".cache/kschedx-oracle"))
        home, build = built / "eck-order", Path(__file__).parents[1] / "build.sh"
        subprocess.run(["bash", build, "eck", "v3.5.0", home], check=True)
        cases = "\n".join(json.dumps(draw_upgrade(f"{seed}-{n}")) for n in range(int(count)))
        answers = subprocess.check_output([home / "oracle"], input=cases.encode())
        Path(file).write_bytes(gzip.compress(answers, mtime=0))
    case ["judge", file]:
        records = [*map(json.loads, gzip.decompress(Path(file).read_bytes()).splitlines())]
        pairs = [(real_rounds(record), simulated_rounds(record)) for record in records]
        wrong = [f"{n}: real {a}, simulated {b}\n" for n, (a, b) in enumerate(pairs) if a != b]
        sys.stdout.writelines([*wrong, f"{len(wrong)} of {len(records)} cases differ\n"])
        raise SystemExit(bool(wrong) or not records)
    case _:
        raise SystemExit(__doc__)
