"""Records what a real operator makes of generated resources, and of kschedx's patches."""

from __future__ import annotations

import gzip
import json
import random
from collections.abc import Iterable, Iterator
from itertools import count
from pathlib import Path
from typing import Final

from tests.judges.operators.clusters import troubles_for
from tests.judges.operators.compare import drain_patches, patching_fixes
from tests.judges.operators.generate import ZALANDO_SETTINGS, Raw, configuration, manifests
from tests.judges.operators.real import Operator, RefusedError

_TRIALS: Final = 3
_MOST_REFUSALS: Final = 30


def records(operator: Operator, kind: str, seed: str) -> Iterator[Raw]:
    """Yield records without end. Resources that the operator refuses are passed over."""
    refusals = 0
    for case_seed in (f"{seed}/{number}" for number in count()):
        first, second = manifests(kind, case_seed)
        draw = random.Random(case_seed)
        shipped = configuration(kind)
        operator.config = shipped
        try:
            changed = {"manifest": second, **operator.create(second)}
            new = {"manifest": first, **operator.create(first)}
        except RefusedError:
            refusals += 1
            if refusals > _MOST_REFUSALS:
                raise
            continue
        refusals, record = 0, {"seed": case_seed, "new": new, "changed": changed}
        if kind == "postgresql" and draw.random() < 0.5:
            # `check` cannot know these settings, but a patch must keep what they put into the pod.
            operator.config = shipped | draw.choice(ZALANDO_SETTINGS)
            new = record["configured"] = operator.create(first)
        trials = (_trial(operator, first, new, draw) for _ in range(_TRIALS))
        record["drains"] = {
            patch: _patched(operator, first, [patch]) for patch, _ in drain_patches(new)
        }
        yield record | {"trials": [trial for trial in trials if trial["fixes"]]}


def _trial(operator: Operator, manifest: Raw, made: Raw, draw: random.Random) -> Raw:
    """Keep one pod Pending, and run the patches of each fix."""
    index = draw.randrange(len(made["sets"]))
    troubles = draw.sample(troubles_for(made["sets"][index]), draw.choice((1, 1, 2)))
    trial: Raw = {"set": index, "troubles": troubles, "fixes": {}}
    for _, fix, commands in patching_fixes(made, trial):
        trial["fixes"][fix.message] = {
            "commands": commands,
            **_patched(operator, manifest, commands),
        }
    return trial


def _patched(operator: Operator, manifest: Raw, commands: list[str]) -> Raw:
    operator.create(manifest)
    try:
        return {"sets": [operator.patch(command) for command in commands][-1]["sets"]}
    except RefusedError as error:
        return {"refusal": str(error)}


def write(path: Path, made: Iterable[Raw]) -> None:
    text = "".join(json.dumps(line, separators=(",", ":")) + "\n" for line in made)
    path.write_bytes(gzip.compress(text.encode(), mtime=0))


def read(path: Path) -> list[Raw]:
    return [json.loads(line) for line in gzip.decompress(path.read_bytes()).splitlines()]
