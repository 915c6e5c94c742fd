"""Fixtures that run `check` on plain values."""

import json

import pytest
import yaml

from tests.questions import ask


@pytest.fixture
def run(tmp_path):
    def run(cluster, manifests, *options, base=None, command=("check",)):
        files = {name: tmp_path / f"{name}.yaml" for name in ("cluster", "new", "base")}
        for name, items in (("cluster", cluster), ("new", manifests), ("base", base or ())):
            text = yaml.dump_all(json.loads(json.dumps(items)), Dumper=yaml.CSafeDumper)
            files[name].write_text(text)
        options += ("--base", str(files["base"])) if base else ()
        return ask(*command, str(files["new"]), "-f", str(files["cluster"]), "--complete", *options)

    return run


@pytest.fixture
def found(run):
    """The rule and the field of each finding."""

    def found(cluster, manifests, base=None):
        findings = json.loads(run(cluster, manifests, "-o", "json", base=base).out)["findings"]
        return [(each["rule"], each["field"] and each["field"]["path"]) for each in findings]

    return found
