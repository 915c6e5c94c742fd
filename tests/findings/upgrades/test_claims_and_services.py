"""What the API server refuses of claims and Services, and what a refusal says."""

import gzip
import json
from collections import Counter

import pytest

from tests.case_files import FIXTURES
from tests.findings.sets import document, workload
from tests.findings.upgrades.objects import HELM, REFUSED, claims, db, managed, rolling
from tests.judges.live.record_updates import VIEWS, verdicts
from tests.questions import ask, check_without_fixes

RECORD = FIXTURES / "upgrades" / "claims-and-services-1.34.json.gz"
WEB = workload("Deployment", "web", 0, "1")


@pytest.mark.parametrize("view", VIEWS)
@pytest.mark.parametrize("side", [0, 1], ids=["client-side", "server-side"])
def test_verdicts_are_those_of_the_api_server(side, view, tmp_path):
    recorded = json.loads(gzip.decompress(RECORD.read_bytes()))[side]

    with check_without_fixes():
        counts = Counter(verdicts(recorded, view, tmp_path).values())

    assert counts["false error"] == 0
    # One claim is lowered after a failed expansion, which its base does not show.
    assert counts["excepted"] == (view == "base")
    assert counts["false pass"] == 0
    assert not counts["not checked"] or view in ("older snapshot", "base")


def claim(size, **status):
    spec = {"storageClassName": "disk", "resources": {"requests": {"storage": size}}}
    spec["accessModes"] = ["ReadWriteOnce"]
    metadata = {"name": "data", "namespace": "prod"}
    return document("v1", "PersistentVolumeClaim", metadata, spec=spec, status=status)


def disk(**fields):
    return document("storage.k8s.io/v1", "StorageClass", {"name": "disk"}, **fields)


def service(**spec):
    metadata = {"name": "web", "namespace": "prod"}
    return document("v1", "Service", metadata, spec={"ports": [{"port": 80}], **spec})


def findings(shop, new, *options, base=""):
    out = shop.ask("check", "new.yaml", "-o", "json", *options, new=new, base=base)[1]
    return json.loads(out)["findings"]


def test_claim_grows_if_the_same_change_allows_expansion(shop):
    shop.has(disk(), claim("1Gi", phase="Bound"))

    assert shop.rules(claim("2Gi") + WEB) == REFUSED
    assert shop.rules(disk(allowVolumeExpansion=True) + claim("2Gi") + WEB) == []


@pytest.mark.parametrize(
    ("version", "exception"),
    [
        ("1.31", "3Gi was never applied"),
        ("1.32", "3Gi was never applied or the volume is still smaller than 2Gi"),
    ],
)
def test_smaller_claim_than_in_the_base_fails_and_names_its_exception(tmp_path, version, exception):
    new, base = tmp_path / "new.yaml", tmp_path / "base.yaml"
    new.write_text(claim("2Gi") + WEB)
    base.write_text(claim("3Gi") + WEB)

    said = ask(
        "check", str(new), f"--base={base}", "--no-cluster", f"--k8s-version={version}", "-ojson"
    )

    report = json.loads(said.out)
    [finding] = report["findings"]
    assert said.code == 1
    assert finding["message"].startswith("the API server may refuse PersistentVolumeClaim")
    assert finding["message"].endswith(f"cannot shrink from 3Gi to 2Gi, unless {exception}")
    assert finding["fix"]["message"] == "Add a claim with another name and copy the data"
    assert [risk["isCertain"] for risk in report["assessment"]["risks"]] == [False]


@pytest.mark.parametrize(("capacity", "rules"), [("1Gi", []), ("2Gi", REFUSED), ("3Gi", REFUSED)])
def test_cluster_settles_whether_a_request_can_be_lowered(shop, capacity, rules):
    shop.has(disk(), claim("3Gi", phase="Bound", capacity={"storage": capacity}))

    assert shop.rules(claim("2Gi") + WEB, base=claim("3Gi") + WEB) == rules


def test_claim_cannot_grow_beyond_a_quota(shop):
    hard = {"hard": {"requests.storage": "2Gi"}}
    quota = document("v1", "ResourceQuota", {"name": "q", "namespace": "prod"}, spec=hard)
    shop.has(disk(allowVolumeExpansion=True), quota, claim("1Gi", phase="Bound"))

    assert shop.rules(claim("2Gi") + WEB) == []
    assert shop.rules(claim("3Gi") + WEB) == REFUSED


def test_claim_that_has_grown_by_hand_is_refused_although_the_base_is_the_same(shop):
    shop.has(disk(), claim("2Gi", phase="Bound"))

    assert shop.rules(claim("1Gi") + WEB, base=claim("1Gi") + WEB) == REFUSED


def test_older_snapshot_gives_no_verdict_even_if_it_is_saved_again(shop):
    older = document("v1", "List", {"annotations": {"kschedx.io/unread": ""}}, items=[])
    shop.has(older, disk(), claim("1Gi", phase="Bound"), service(), saved=True)

    assert shop.rules(claim("2Gi") + WEB) == ["not-checked"]
    assert shop.rules(service(clusterIP="None") + WEB) == ["not-checked"]
    assert shop.rules(service(clusterIP="None") + WEB, base=service() + WEB) == REFUSED


def test_finding_of_the_base_hides_no_refusal_and_is_listed_in_the_details(shop):
    old, new = (claims(size).replace('"replicas": 0', '"replicas": 1') for size in ("1Gi", "2Gi"))
    shop.has()

    assert shop.rules(new, base=old) == REFUSED
    assert "data-db-0" in shop.ask("check", "new.yaml", "--details", new=new, base=old)[1]


@pytest.mark.parametrize("saved", [False, True])
def test_refusal_has_the_path_both_values_and_a_command_that_keeps_the_pods(shop, saved):
    shop.has(claims(metadata={"labels": {"chart": "db-1"}}), saved=saved)

    [finding] = findings(shop, claims(), base=claims(metadata={"labels": {"chart": "db-1"}}))

    assert finding["message"].endswith(
        "spec.volumeClaimTemplates[data].metadata.labels.chart cannot be changed from db-1 to unset"
    )
    step, apply = finding["fix"]["steps"]
    assert (apply["command"], bool(apply["wait"])) == ("", True)
    assert step["command"] == "kubectl delete statefulset/db -n prod --cascade=orphan"


def test_refusal_does_not_quote_an_annotation(shop):
    shop.has(claims(metadata={"annotations": {"key": "hunter1"}}), db(name="other"))

    code, out = shop.ask(
        "check", "new.yaml", new=claims(metadata={"annotations": {"key": "hunter2"}})
    )

    assert code == 1
    assert "hunter" not in out


@pytest.mark.parametrize("operation", ["Apply", "Update", None])
def test_option_says_on_which_side_a_change_to_recreate_is_applied(shop, operation):
    owners = managed(WEB, "helm", operation) if operation else {}
    strategy = {"strategy": rolling(maxSurge="25%", maxUnavailable="25%")}
    shop.has(workload("Deployment", "web", 0, "1", workload_spec=strategy, metadata=HELM | owners))
    new = workload("Deployment", "web", 0, "1", workload_spec={"strategy": {"type": "Recreate"}})

    assert shop.rules(new, "--client-side", base=WEB) == []
    assert shop.rules(new, "--server-side", base=WEB) == REFUSED


@pytest.mark.parametrize("expands", [True, False])
def test_larger_claim_template_needs_the_existing_claims_expanded(shop, expands):
    existing = claim("1Gi", phase="Bound").replace('"data"', '"data-db-0"')
    shop.has(claims(), disk(allowVolumeExpansion=expands), existing)

    [finding] = findings(shop, claims("2Gi"))

    first = finding["fix"]["steps"][0]["command"]
    assert first.startswith("kubectl patch pvc data-db-0 -n prod") is expands
    assert ('"storage":"2Gi"' in first) is expands
    assert ("disk does not allow expansion" in str(finding["fix"]["rows"])) is not expands
