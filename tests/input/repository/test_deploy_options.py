"""The options of Flux, Argo CD, Helm and kustomize that change what is deployed.

Each case has the rules that it must give. A pod with 64Gi fits no node.
"""

import json

import pytest

from tests.findings.sets import document, workload
from tests.input.repository.trees import (
    FINE,
    URL,
    application,
    as_yaml,
    chart,
    commit,
    deployment,
    findings,
    flux_kustomization,
    git,
    helm_release,
    memory,
    needs_programs,
    resource,
    write,
)

pytestmark = needs_programs
BIG, LARGE = deployment("big", "64Gi"), as_yaml(memory("64Gi"))
PATH = "resources.requests.memory"
PASSES, FAILS, UNKNOWN, BROKEN = [], ["unschedulable"], ["not-checked"], ["not-rendered"]


def flux(files, others="", **spec):
    return {"prod/a.yaml": flux_kustomization("a", "apps", **spec) + others, **files}


def release(others="", files=None, **spec):
    return {"prod/a.yaml": helm_release("a", **spec) + others, **chart("charts/app", **files or {})}


def argo(files, policy=None, **source):
    source = {"repoURL": URL, "path": "apps", **source}
    return {"prod/a.yaml": application("a", source=source, syncPolicy=policy or {}), **files}


def argo_chart(files=None, **helm):
    return argo(chart("apps", **files or {}), helm=helm)


def helm_charts(files=None, folder="app", **entry):
    written = as_yaml({"helmCharts": [{"name": "app", **entry}]})
    return {"prod/kustomization.yaml": written, **chart(f"prod/charts/{folder}", **files or {})}


def settings(**data):
    return resource("v1", "ConfigMap", "v", "prod", data=data)


def value_from(kind="ConfigMap", **more):
    return {"kind": kind, "name": "v", **more}


def own_source(**spec):
    return resource("source.toolkit.fluxcd.io/v1", "GitRepository", "flux-system", spec=spec)


def job(**more):
    return workload("Job", "migrate", None, "1", restartPolicy="Never", **more)


MARKS = {"annotations": {"helm.sh/hook": "pre-install,pre-upgrade"}}
HOOK = {"templates/hook.yaml": job(metadata=MARKS, nodeSelector={"pool": "absent"})}
IF_API = '{{ if .Capabilities.APIVersions.Has "a.test/v1" }}\n'
FOR_API = {"templates/a.yaml": IF_API + BIG + "{{ end }}"}
SCHEMA = {"values.schema.json": json.dumps({"properties": {"replicaCount": {"maximum": 0}}})}
OLD = {"apps/web.yaml": deployment(), "apps/old/big.yaml": BIG}
OVERLAY = {
    "apps/kustomization.yaml": "resources: [../base]",
    "base/kustomization.yaml": "resources: [big.yaml]",
    "base/big.yaml": BIG,
}
VARIABLE = {"apps/web.yaml": deployment(memory="${SIZE:=64Gi}")}
NO_HOOKS = {"disableHooks": True}
RESTRICTED = {
    "syncOptions": ["CreateNamespace=true"],
    "managedNamespaceMetadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}},
}
TAGGED = {"name": "db", "version": "1.0.0", "repository": "https://a.test", "tags": ["a", "b"]}
WITH_TAGS = as_yaml({"apiVersion": "v2", "name": "a", "version": "1.0.0", "dependencies": [TAGGED]})
GENERATOR = {"apiVersion": "builtin", "kind": "HelmChartInflationGenerator", "name": "app"}
SETTINGS = {
    "prod/kustomization.yaml": "resources: [a.yaml]\nconfigMapGenerator: [{name: a, env: a.env}]",
    "prod/a.yaml": BIG,
}
WORD = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, namespace: prod}\ndata: {CACHE: off}\n"
IN_CHART, INVALID = {"templates/a.yaml": WORD}, ["invalid-manifest"]
CASES = {
    "Argo CD: off is a boolean": (argo({"apps/a.yaml": WORD}), INVALID),
    "Helm: off is a boolean": (argo_chart(IN_CHART), INVALID),
    "Flux: off is a string": (flux({"apps/a.yaml": WORD}), PASSES),
    "release: off is a string": (release(files=IN_CHART), PASSES),
    "kustomize: off is a string": (helm_charts(IN_CHART), PASSES),
    "Flux: a key twice": (
        flux({"apps/a.yaml": deployment(imagePullSecrets=[{"name": "a"}, {"name": "a"}])}),
        INVALID,
    ),
    "Flux: a file that is no manifest": (flux({"apps/values.yaml": "a: 1"}), BROKEN),
    "Flux: a hidden folder": (flux({"apps/.more/a.yaml": BIG, "apps/.sops.yaml": "a: 1"}), FAILS),
    "Flux: an inner .sourceignore": (flux(OLD | {"apps/.sourceignore": "old/"}), PASSES),
    "Flux: ignore of the source": (flux(OLD, own_source(ignore="/apps/old/")), PASSES),
    "Flux: an ignored base": (flux(OVERLAY | {".sourceignore": "/*\n!/apps/"}), BROKEN),
    "Flux: a sparse checkout": (flux(OVERLAY, own_source(sparseCheckout=["apps"])), BROKEN),
    "Flux: an unread field of the source": (flux(OLD, own_source(include=[{"a": 1}])), UNKNOWN),
    "Flux: no namespace": (flux({"apps/a.yaml": BIG.replace("namespace: prod", "")}), BROKEN),
    "Flux: an undefined variable": (
        flux({"apps/a.yaml": deployment(image="a:${TGA}")}, postBuild={"substitute": {"TAG": "1"}}),
        ["never-starts", "not-checked"],
    ),
    "Flux: optional variables": (
        flux(
            VARIABLE,
            postBuild={"substitute": {"A": ""}, "substituteFrom": [value_from(optional=True)]},
        ),
        FAILS,
    ),
    "Flux: an optional Secret may exist": (
        flux(VARIABLE, postBuild={"substituteFrom": [value_from("Secret", optional=True)]}),
        UNKNOWN,
    ),
    "release: a missing key": (release(settings(a=""), valuesFrom=[value_from()]), BROKEN),
    "release: optional values": (
        release(valuesFrom=[value_from(optional=True)], values=memory("64Gi")),
        FAILS,
    ),
    "release: a secret that matters": (
        release(valuesFrom=[value_from("Secret", targetPath="replicaCount")]),
        UNKNOWN,
    ),
    "release: a secret that does not": (
        release(valuesFrom=[value_from("Secret", targetPath="notes.a")], values=memory("64Gi")),
        FAILS,
    ),
    "release: quotes": (
        release(
            settings(a='"general"'),
            valuesFrom=[value_from(valuesKey="a", targetPath="nodeSelector.pool")],
        ),
        PASSES,
    ),
    "release: a literal": (
        release(
            settings(a="b,c"),
            valuesFrom=[value_from(valuesKey="a", targetPath="notes.a", literal=True)],
        ),
        PASSES,
    ),
    "release: a later entry wins": (
        release(
            settings(a="1Gi", b=LARGE),
            valuesFrom=[value_from(valuesKey="a", targetPath=PATH), value_from(valuesKey="b")],
        ),
        FAILS,
    ),
    "release: no hooks": (release(files=HOOK, install=NO_HOOKS, upgrade=NO_HOOKS), PASSES),
    "release: hooks of an upgrade": (release(files=HOOK, install=NO_HOOKS), FAILS),
    "release: a schema": (release(files=SCHEMA), BROKEN),
    "release: no schema": (
        release(files=SCHEMA, install={"disableSchemaValidation": True}),
        PASSES,
    ),
    "Argo CD: an empty block": (argo(OVERLAY, directory={"recurse": False}), FAILS),
    "Argo CD: a missing component": (
        argo(OVERLAY, kustomize={"components": ["../a"], "ignoreMissingComponents": True}),
        FAILS,
    ),
    "Argo CD: ** needs a folder": (
        argo({"apps/a.yaml": BIG}, directory={"exclude": "**/a.yaml"}),
        FAILS,
    ),
    "Argo CD: a class": (
        argo({"apps/1.yaml": BIG}, directory={"include": "{a,[0-9]*}.yaml"}),
        FAILS,
    ),
    "Argo CD: another branch": (argo({"apps/a.yaml": BIG}, targetRevision="production"), UNKNOWN),
    "Argo CD: labels of the namespace": (
        argo({"apps/a.yaml": deployment()}, RESTRICTED),
        ["not-created"] * 2,
    ),
    "Argo CD: a variable in a path": (
        argo_chart({"a.yaml": LARGE}, valueFiles=["$ARGOCD_APP_NAME.yaml"]),
        FAILS,
    ),
    "Argo CD: the revision is not known": (
        argo_chart(parameters=[{"name": "nodeSelector.a", "value": "$ARGOCD_APP_REVISION"}]),
        UNKNOWN,
    ),
    "Argo CD: a pattern skips a named file": (
        argo_chart(
            {"e/a.yaml": LARGE, "e/b.yaml": as_yaml(memory("1Gi"))}, valueFiles=["e/b.yaml", "e/*"]
        ),
        FAILS,
    ),
    "Argo CD: more APIs": (argo_chart(FOR_API, apiVersions=["a.test/v1"]), FAILS),
    "kustomize: the file wins a merge": (
        helm_charts(valuesFile="v.yaml", valuesInline=memory("1Gi"), valuesMerge="merge")
        | {"prod/v.yaml": LARGE},
        FAILS,
    ),
    "kustomize: no hooks": (helm_charts(HOOK, skipHooks=True), PASSES),
    "kustomize: more APIs": (helm_charts(FOR_API, apiVersions=["a.test/v1"]), FAILS),
    "kustomize: an unread option": (helm_charts(nameTemplate="a"), UNKNOWN),
    "kustomize: a pulled chart": (
        helm_charts(
            None,
            "app-1.0.0/app",
            repo="https://a.test",
            version="1.0.0",
            valuesInline=memory("64Gi"),
        ),
        FAILS,
    ),
    "kustomize: the generator for charts": (
        helm_charts()
        | {
            "prod/kustomization.yaml": "generators: [a.yaml]",
            "prod/a.yaml": as_yaml(GENERATOR | {"valuesInline": memory("64Gi")}),
        },
        FAILS,
    ),
    "kustomize: a secret that git ignores": (
        {
            "prod/kustomization.yaml": "resources: [a.yaml]\nsecretGenerator: [{name: a, env: b}]",
            "prod/a.yaml": BIG,
        },
        FAILS + UNKNOWN,
    ),
    "kustomize: settings that git ignores": (SETTINGS | {".gitignore": "*.env"}, FAILS + UNKNOWN),
    "kustomize: settings that are missing": (SETTINGS, FAILS + UNKNOWN),
    "Helm: one true tag": (
        chart("prod", **{"Chart.yaml": WITH_TAGS, "values.yaml": "tags: {a: false, b: true}"}),
        UNKNOWN,
    ),
    "Helm: a hidden folder": (
        chart("prod", **{".more/a": BIG, "templates/a.yaml": '{{ .Files.Get ".more/a" }}'}),
        FAILS,
    ),
}


@pytest.mark.parametrize("name", CASES)
@pytest.mark.usefixtures("any_definition")
def test_option(name):
    files, expected = CASES[name]
    write(FINE | files)

    assert [rule for rule, _ in findings("prod", "plain")] == expected


def test_a_namespace_that_nothing_creates_is_not_checked(tmp_path):
    with (tmp_path / "cluster.yaml").open("a") as cluster:
        cluster.write(document("v1", "Namespace", {"name": "prod"}))
    write(flux({"apps/a.yaml": deployment()}, targetNamespace="absent"))

    ((rule, message),) = findings("prod")

    assert (rule, "the cluster has no namespace absent" in message) == ("not-checked", True)


def test_the_branch_of_the_base_is_this_repository():
    commit(argo({"apps/a.yaml": deployment()}, targetRevision="production"))
    git("branch", "production")
    write({"apps/a.yaml": deployment(memory="64Gi")})

    assert [rule for rule, _ in findings("prod", "--base-ref", "production")] == FAILS


def keeping(pointer):
    rule = {"group": "batch", "kind": "Job", "jsonPointers": [pointer]}
    policy = {"syncOptions": ["RespectIgnoreDifferences=true"]}
    source = {"repoURL": URL, "path": "apps"}
    return {
        "prod/a.yaml": application("a", source=source, syncPolicy=policy, ignoreDifferences=[rule])
    }


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        (flux({}), ["immutable-field"]),
        (flux({}, force=True), PASSES),
        (flux({}, ignore=[{"paths": ["/spec/template"], "target": {"kind": "Job"}}]), UNKNOWN),
        (flux({}, ignore=[{"paths": ["/spec/template"], "target": {"name": "mig.*"}}]), UNKNOWN),
        (flux({}, ignore=[{"paths": ["/spec"], "target": {"name": "other"}}]), ["immutable-field"]),
        (argo({}, {"syncOptions": ["Force=true"]}), ["immutable-field"]),
        (keeping("/spec/template"), UNKNOWN),
        (keeping("/spec/parallelism"), ["immutable-field"]),
    ],
)
def test_a_changed_job(files, expected):
    commit(files | {"apps/job.yaml": job()})
    write({"apps/job.yaml": job(image="app:2")})

    assert [rule for rule, _ in findings("prod", "--base-ref=HEAD", "--no-cluster")] == expected


def in_wave(wave):
    return {"annotations": {"argocd.argoproj.io/sync-wave": str(wave)}}


USER = {"apps/a.yaml": deployment(metadata=in_wave(-1), serviceAccountName="a")}
ACCOUNT = resource("v1", "ServiceAccount", "a", "prod")
OTHER = {"prod/b.yaml": application("b", source={"repoURL": URL, "path": "other"})}


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        (argo(USER | {"apps/b.yaml": ACCOUNT}), ["not-created"]),
        (argo(USER | OTHER | {"other/b.yaml": ACCOUNT}), PASSES),
        (flux(USER | {"apps/b.yaml": ACCOUNT}), PASSES),
    ],
)
def test_sync_waves_order_only_the_objects_of_one_application(files, expected):
    write(files)

    assert [rule for rule, _ in findings("prod", "--no-cluster")] == expected
