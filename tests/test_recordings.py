"""Every key that a judge has recorded is declared: tests read it, or it is only a note."""

import gzip
from typing import NamedTuple

import msgspec
import pytest

from tests.case_files import FIXTURES


class Keys(NamedTuple):
    """The top-level keys of a kind of record, separated by spaces."""

    read: str
    notes: str = ""
    """Settings of the real program, and what helps a person to understand a difference."""


RECORDINGS = {
    "admission/mutated-outcomes-*": Keys(
        "action arguments base change dump kind new obstacle outcome ready seed version "
        "withoutMutators",
        notes="fit incomplete obstacles olderPods policy restart time webhook",
    ),
    "admission/mutated-pods-*": Keys(
        "change dump history injector item mutations pod policy seed switchedOn version webhook",
        notes="before limitRange time",
    ),
    "admission/refusal-phases.json.gz": Keys("items refused"),
    "apply/*.jsonl.gz": Keys("after how live new"),
    "cel/*.jsonl.gz": Keys(
        "allowMultipleAllocations answers attributes capacity compileError driver expression name",
        notes="refused",  # by the API server's limit on cost, which no stored selector exceeds
    ),
    "conformance/argo-rollouts-*/*": Keys(
        "after changes id maxSurge maxUnavailable new promote reached replicaSets rollout room "
        "stable"
    ),
    "conformance/cluster-autoscaler-*": Keys("case verdicts"),
    "conformance/databases/*": Keys(
        "after before commands deleted fixed id lags lowest lowest_with_fix new old paste "
        "rolled_back stuck trouble version",
        notes="primary",
    ),
    "conformance/drains-*": Keys(
        "action after also_seen before id outcome placed_before taken_at",
        notes="about events played steps",
    ),
    "conformance/failures-*": Keys(
        "failed id snapshot sparePods startSeconds workloads",
        notes="maxSecondsBetweenLooks watchedSeconds",
    ),
    "conformance/found/*.jsonl": Keys("case version want"),
    "conformance/karpenter-*/*": Keys(
        "args id instanceTypes nodePools notConsidered notSynced objects outcomes rejected "
        "skippedNodePools",
        notes="runs",
    ),
    "conformance/kube-*/*": Keys(
        "allocations candidates config error gates id message messages nodes nominated objects "
        "pod preEnqueue preFilter preFilterNodes preemptionEligible preemptionEligibleReason "
        "released schedulerError scores selected",
        notes="runs",
    ),
    "conformance/kueue-*/*": Keys("config id now objects outcomes runs"),
    "conformance/legacy-*/*": Keys(
        "candidates clears id message nodes nominated objects offScores pod potentialNodes "
        "preemptionEligible scores selected version weights",
        notes="candidatesStable nominatedStable",
    ),
    "conformance/node-groups-*": Keys("config fits objects pod", notes="id"),
    "conformance/operators/*": Keys(
        "From MaxUnavailable Pods Rounds To changed configured drains new seed trials",
        notes="GoneSeconds StartSeconds",
    ),
    "conformance/outcomes.jsonl.gz": Keys("about actions end files question seed snapshot"),
    "conformance/pod-security-*": Keys("labels pod version violations"),
    "conformance/rollouts-*": Keys(
        "all_updated_and_ready also arrives assume before id patch placed_after status taken_at "
        "workload",
        notes="placed_before",
    ),
    "conformance/volcano/*": Keys("conf cycles error expected id objects outcomes statement"),
    "conformance/workloads.jsonl.gz": Keys(
        "after assume before commands gates id manifest patch taken_at version workload",
        notes="log",
    ),
    "moments/*": Keys("completes files moments questions"),
    "repairs/*": Keys("cluster earlier recovers script touches verdicts"),
    "pasted/records.json.gz": Keys("cluster id texts", notes="args"),
    "upgrades/all-kinds-*": Keys("accepted base mode new snapshot version"),
    "upgrades/claims-and-services-*": Keys("accepted base mode new stored"),
    "upgrades/helm-*": Keys(
        "base dump incomplete new outcome restart seed time trouble version",
        notes="changed changes helm incompleteBefore podsAfter serverSide",
    ),
}
Record = dict[str, msgspec.Raw]


def keys_in(path):
    content = gzip.decompress(path.read_bytes()) if path.suffix == ".gz" else path.read_bytes()
    values = msgspec.json.Decoder(Record | list[Record]).decode_lines(content)
    lists = (value if isinstance(value, list) else [value] for value in values)
    return {key for records in lists for record in records for key in record}


@pytest.mark.parametrize("pattern", RECORDINGS)
def test_recording_has_exactly_the_declared_keys(pattern):
    declared = RECORDINGS[pattern]

    found = set().union(*map(keys_in, FIXTURES.glob(pattern)))

    assert found == {*declared.read.split(), *declared.notes.split()}


def test_every_file_with_a_record_on_each_line_is_declared():
    declared = {path for pattern in RECORDINGS for path in FIXTURES.glob(pattern)}

    assert set(FIXTURES.rglob("*.jsonl*")) - declared == set()
