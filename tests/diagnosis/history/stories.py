"""The stories that were played on a real control plane."""

import gzip
import json
import tomllib

from tests.case_files import FIXTURES

FOLDER = FIXTURES / "stories"
STORIES = tomllib.loads((FOLDER / "stories.toml").read_text())


def dump(name):
    return "-f", str(FOLDER / f"{name}.json.gz"), "--complete"


def objects(name):
    return json.loads(gzip.decompress((FOLDER / f"{name}.json.gz").read_bytes()))["items"]


def why(name, *options):
    return "why", *STORIES[name]["subject"].split(), *options


def changes_in(found):
    return (found["explanations"] or [found["workload"]])[0]["changes"]
