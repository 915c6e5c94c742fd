"""Asks real API servers which manifests they refuse.

    python -m tests.judges.slips rules SERVER...
    python -m tests.judges.slips record FILE SERVER...
    python -m tests.judges.slips judge FILE
    python -m tests.judges.slips apply BINARIES COUNT SEED FOLDER [MANIFESTS]
    python -m tests.judges.slips try FOLDER

A SERVER is a folder with its programs, and after an @ the release that it is to emulate. `rules`
writes the generated table of the package, and needs a server for each supported release. `record`
sends each slip of samples.yaml as a dry run, and `judge` compares kschedx with that.

`apply` deploys app.yaml or other manifests on a control plane of 1.34, and records what kubectl
says to random slips in them. `try` compares `kschedx try` and `kschedx check` with that.
"""

import contextlib
import sys
from pathlib import Path

from kschedx.replay.apiserver.validation import broken_rules
from tests.judges.slips import compare, deployed, schema_rules
from tests.judges.slips.cases import NAMESPACE
from tests.judges.updates.server import api_server, minor_of

MAX_MISSED = 0.05


@contextlib.contextmanager
def _running(server):
    binaries, _, emulated = server.partition("@")
    options = ["--allow-privileged", *([f"--emulated-version={emulated}"] if emulated else [])]
    with api_server(Path(binaries), options) as plane:
        plane.api.create("/api/v1/namespaces", {"metadata": {"name": NAMESPACE}})
        yield plane.api


def _by_minor(ask, servers):
    found = {}
    for server in servers:
        with _running(server) as api:
            found[minor_of(api)] = ask(api)
    return found


def rules(*servers):
    lines = schema_rules.table(_by_minor(schema_rules.enforced, servers))
    Path(broken_rules.__file__).with_name(broken_rules.GENERATED_TABLE).write_text("".join(lines))
    return 0


def record(file, *servers):
    compare.save(_by_minor(compare.refused_by, servers), Path(file))
    return 0


def judge(file):
    recorded, has_failed = compare.load(Path(file)), False
    for minor in recorded["releases"]:
        false, missed, refused = compare.compare(recorded, minor)
        print(*(f"1.{minor} false refusal: {name}: {why}" for name, why in false.items()), sep="\n")
        print(*(f"1.{minor} missed: {name}" for name in missed), sep="\n")
        print(
            f"1.{minor}: of {len(recorded['refused'])} cases, {len(refused)} are refused. "
            f"{len(missed)} are missed, and {len(false)} falsely refused"
        )
        has_failed |= bool(false) or len(missed) > MAX_MISSED * len(refused)
    return int(has_failed)


def apply(binaries, count, seed, folder, *manifests):
    deployed.record(Path(binaries).resolve(), int(count), seed, Path(folder), *map(Path, manifests))
    return 0


def try_slips(folder):
    found, refused = deployed.faults(Path(folder))
    print(*(f"{fault}: {name}" for fault, names in found.items() for name in names), sep="\n")
    print(f"{refused} refused:", ", ".join(f"{len(names)} {f}" for f, names in found.items()))
    missed = found.pop("false OK")
    return int(any(found.values()) or len(missed) > MAX_MISSED * refused)


if __name__ == "__main__":
    commands = {"rules": rules, "record": record, "judge": judge, "apply": apply, "try": try_slips}
    raise SystemExit(commands[sys.argv[1]](*sys.argv[2:]))
