"""Two laws over generated repositories with broken and remote parts.

KSCHEDX_TREES=1000 tries more trees.
"""

import os
import random
from pathlib import Path

import pytest

from tests.input.repository.trees import (
    TOO_LITTLE,
    URL,
    application,
    application_set,
    as_yaml,
    chart,
    check,
    commit,
    deployment,
    faulty,
    flux_kustomization,
    helm_release,
    needs_programs,
    report,
    write,
)

pytestmark = needs_programs

REMOTE = "https://example.invalid/install.yaml"
PATCH = "{apiVersion: v1, kind: ConfigMap, metadata: {name: remote}, data: {a: b}}"
FLAWS = (
    {},
    {"resources": ["gone.yaml"]},
    {"resources": [REMOTE]},
    {"resources": [REMOTE], "patches": [{"patch": PATCH}]},
    {"components": ["https://example.invalid/a/b.git//c"]},
    {"helmCharts": [{"name": "redis", "repo": "https://example.invalid", "version": "1.0.0"}]},
    {"configMapGenerator": [{"name": "schema", "files": [REMOTE]}]},
    {"resorces": []},
)
STRAYS = (
    {"notes/job.yaml": "apiVersion: batch/v1\nkind: Job\nmetadata: [\n"},
    {"old/kustomization.yaml": "resources: [gone.yaml]"},
    {"old/kustomization.yaml": "resources: ["},
    {"plain/wrong.yaml": faulty("wrong")},
    chart("charts/broken", **{"templates/more.yaml": "{{ fail }"}),
    {"helmfile.yaml": "releases: [{name: a, chart: remote/a}]"},
)
VALUES = "env/prod.yaml"
SOURCE = {"repoURL": URL, "path": "charts/app", "helm": {"valueFiles": [f"/{VALUES}"]}}


def generated(chance):
    """Return the files of a repository, and a change that puts a fault into a deployed workload."""

    def kustomization(resource):
        flaw = chance.choice(FLAWS)
        return as_yaml(flaw | {"resources": [resource, *flaw.get("resources", ())]})

    web = {"web/kustomization.yaml": kustomization("web.yaml"), "web/web.yaml": deployment()}
    app = chart("charts/app") | {VALUES: "{}"}
    parent = chart("charts/all", **{"templates/app.yaml": application("b", source=SOURCE)})
    files, declaration = chance.choice(
        [
            (web, flux_kustomization("a", "web")),
            (web, application("a", source={"repoURL": URL, "path": "web"})),
            (web, application_set([{"clusters": {}}], {"path": "web"})),
            (app, application("a", source=SOURCE)),
            (app, application_set([{"clusters": {}}], SOURCE)),
            (app | parent, application("a", source={"repoURL": URL, "path": "charts/all"})),
            (chart("charts/app"), helm_release("a")),
        ]
    )
    faults = {
        "web/web.yaml": faulty(),
        VALUES: as_yaml(TOO_LITTLE),
        "charts/app/values.yaml": as_yaml(TOO_LITTLE),
    }
    target = chance.choice([path for path in faults if path in files])
    files |= {"prod/kustomization.yaml": kustomization("a.yaml"), "prod/a.yaml": declaration}
    for stray in chance.sample(STRAYS, 3):
        files |= stray
    return files, {target: faults[target]}


@pytest.mark.law
@pytest.mark.parametrize("seed", range(int(os.environ.get("KSCHEDX_TREES", "20"))))
def test_a_readme_passes_and_a_fault_does_not(seed):
    chance = random.Random(seed)
    files, fault = generated(chance)
    commit(files | {"README.md": "Old."})
    options = chance.choice([".", "prod"]), "--no-cluster", "--base-ref=HEAD"

    write({"README.md": "New.", "notes/README.md": "New."})
    assert check(*options, "--fail-on=not-checked").code == 0, files

    write({f"{Path(path).parent}/README.md": "New." for path in files if "templates" not in path})
    assert check(*options).code == 0, files

    commit({})
    write(fault)
    rules = {finding["rule"] for finding in report(*options)["findings"]}
    assert rules & {"never-starts", "not-checked"}, (files, fault)
