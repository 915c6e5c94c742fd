"""A law: whatever odd value a field has, a fault in a deployed workload is never a plain pass.

KSCHEDX_TREES=1000 tries more trees.
"""

import os
import random

import pytest

from kschedx.model.snapshot.yaml_values import documents
from tests.input.repository.schemas import SCHEMAS, with_field
from tests.input.repository.trees import (
    FINE,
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
    write,
)

pytestmark = needs_programs
WORDS = ("", ".", "..", "./", "/", "*", "web", "../web", "web.yaml", "a=.", "{{x}}", "${X}")
ODD = (*WORDS, *([word] for word in WORDS), None, True, 0, 7, [], {}, [{}], [None], {"web": "."})
WORKLOAD = {"apps/web/kustomization.yaml": "resources: [web.yaml]", "apps/web/web.yaml": None}
VALUES = {**chart("charts/app"), "charts/app/prod.yaml": None}
WITH_VALUES = {"path": "charts/app", "helm": {"valueFiles": ["prod.yaml"]}}
FOLDERS = {"git": {"repoURL": URL, "directories": [{"path": "apps/*"}]}}
OF_FLUX = {"valuesFrom": [{"kind": "ConfigMap", "name": "values"}]}
GENERATED = {
    "resources": ["a.yaml"],
    "configMapGenerator": [{"name": "values", "files": ["values.yaml"]}],
    "generatorOptions": {"disableNameSuffixHash": True},
}
TREES = (
    WORKLOAD,
    WORKLOAD | {"apps/kustomization.yaml": "resources: []"},
    WORKLOAD | {"prod/kustomization.yaml": "resources: [../apps/web]"},
    WORKLOAD | {"prod/a.yaml": flux_kustomization("a", "apps")},
    WORKLOAD | {"prod/a.yaml": application("a", source={"repoURL": URL, "path": "apps/web"})},
    WORKLOAD | {"prod/a.yaml": application_set([FOLDERS], {"path": "{{path}}"}, "{{path[1]}}")},
    VALUES | {"prod/a.yaml": application("a", source={"repoURL": URL, **WITH_VALUES})},
    VALUES
    | {"prod/a.yaml": application_set([{"list": {"elements": [{"name": "a"}]}}], WITH_VALUES)},
    chart("charts/app")
    | {
        "prod/kustomization.yaml": as_yaml(GENERATED),
        "prod/a.yaml": helm_release("a", **OF_FLUX),
        "prod/values.yaml": None,
    },
    chart("prod/charts/app")
    | {
        "prod/kustomization.yaml": "helmCharts: [{name: app, valuesFile: values.yaml}]",
        "prod/values.yaml": None,
    },
)
"""In each tree, the file without content gets the fault."""


def with_odd_field(path, text, chance):
    value = next(documents(text, path)).value
    if path.endswith("kustomization.yaml"):
        return as_yaml(
            with_field(value, chance.choice(SCHEMAS["kustomization"]), chance.choice(ODD))
        )
    field = chance.choice(SCHEMAS[value["kind"]])
    return as_yaml(with_field(value, f"spec.{field}", chance.choice(ODD)))


@pytest.mark.law
@pytest.mark.parametrize("seed", range(int(os.environ.get("KSCHEDX_TREES", "20"))))
def test_a_fault_gives_a_finding_or_is_not_checked(seed):
    chance, files = random.Random(seed), dict(TREES[seed % len(TREES)])
    sources = [path for path in files if path.endswith(("/a.yaml", "kustomization.yaml"))]
    for path in chance.choices(sources, k=chance.choice((1, 1, 2))):
        files[path] = with_odd_field(path, files[path], chance)
    (target,) = (path for path, text in files.items() if text is None)
    is_workload = target.endswith("web.yaml")
    commit(FINE | files | {target: deployment() if is_workload else "{}"})
    write({target: faulty() if is_workload else as_yaml(TOO_LITTLE)})

    for options in ((), ("--base-ref", "HEAD")):
        answer = check(".", "--no-cluster", "--fail-on", "not-checked", *options)

        assert answer.code == 1 or "error[not-rendered]" in answer.err, (files, options, answer)
