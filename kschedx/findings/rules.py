"""The rules of `kschedx check`, such as `unschedulable`, with their default severities.

The simulation of a change gives risks, which are harms that it would do, and doubts, which are
things that could not be checked. An "issue" is either. Each has a `RiskTopic`, and `RULES` gives
the rule under which that topic is reported as a `Finding`. The SARIF output, the settings and
docs/ci.md take their lists of rules from that table.
"""

from collections.abc import Iterable
from typing import Final

from kschedx.base.record import Record, replace
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, RiskOrigin
from kschedx.changes.verdicts.risk import (
    ChangeOutcome,
    Doubt,
    Issue,
    Risk,
    RiskTopic,
    Verdict,
    origin_of,
)
from kschedx.findings.findings import Finding, Severity

NOT_CHECKED: Final = "not-checked"
_TOPICS_THAT_LET_DEPLOY: Final = (
    RiskTopic.UNFILLED_VALUE,
    RiskTopic.NO_ENDPOINTS,
    RiskTopic.DELETED_CLAIM,
    RiskTopic.TAKES_ROOM,  # the finding on the rollout says whether that completes
)
"""The topics whose rule is an error, although the deploy may well complete."""


class CheckRule(Record):
    """The name under which `check` reports the risks with one topic."""

    code: str
    """The rule's public name, in kebab-case. It never changes."""
    topic: RiskTopic | None
    """The problem that the rule reports; None for "not-checked", the rule for doubts."""
    severity: Severity
    """The usual severity of the rule's findings. `default_severity` has the exceptions."""
    summary: str
    """A short title, for SARIF."""
    description: str
    """The text that describes the rule in the table of docs/ci.md."""
    plural_predicate: str = "have the same problem"
    """The end of a headline about several objects, as in "3 objects are not checked"."""


RULES: Final = (
    CheckRule(
        "unschedulable",
        RiskTopic.NO_NODE,
        Severity.ERROR,
        "Replicas that no node can take",
        "replicas that no node can run, together with everything else in the manifests",
        plural_predicate="would have pods without a node",
    ),
    CheckRule(
        "not-created",
        RiskTopic.POD_REFUSED,
        Severity.ERROR,
        "Pods that the API server would refuse",
        "pods that the API server would reject: quota, LimitRange, Pod Security, missing "
        "PriorityClass, RuntimeClass or ServiceAccount, request above the limit, a reported "
        "refusal",
        plural_predicate="would have pods that cannot be created",
    ),
    CheckRule(
        "never-starts",
        RiskTopic.CANNOT_START,
        Severity.ERROR,
        "A container that cannot start",
        "a pod that [a kubelet refuses](reference/verdicts.md#pods-that-cannot-start), such as one "
        "with the memory limit `512m` or a missing Secret, or a broken provisioner or network "
        "plugin. A placeholder that a pipeline may still fill in is a warning",
        plural_predicate="would have containers that cannot start",
    ),
    CheckRule(
        "never-admitted",
        RiskTopic.NOT_ADMITTED,
        Severity.ERROR,
        "Workloads that their queue cannot admit",
        "a workload whose [queue of Kueue](batch-jobs.md#kueue) does not exist, "
        "or cannot admit it even when idle",
        plural_predicate="would not be admitted by Kueue",
    ),
    CheckRule(
        "invalid-manifest",
        RiskTopic.INVALID_VALUE,
        Severity.ERROR,
        "A manifest with an invalid value or field",
        "an [invalid value](reference/manifests.md#invalid-values), such as `protocol: tcp`, a "
        "probe without a handler or a mount without a volume, an unknown field that Flux drops, "
        "or an [object that Argo CD or Flux refuses]"
        "(reference/check.md#objects-of-argo-cd-and-flux)",
        plural_predicate="are invalid",
    ),
    CheckRule(
        "immutable-field",
        RiskTopic.IMMUTABLE_FIELD,
        Severity.ERROR,
        "A change that the API server would refuse",
        "a [change that the API server would reject](reference/manifests.md#refused-changes), "
        "such as another selector, a smaller claim or a Service that becomes headless",
    ),
    CheckRule(
        "api-not-served",
        RiskTopic.NOT_SERVED,
        Severity.ERROR,
        "An API version or a kind that is not served",
        "an [API version](reference/manifests.md#api-versions) or kind that is not served",
        plural_predicate="have an API version or a kind that is not served",
    ),
    CheckRule(
        "field-conflict",
        RiskTopic.CONFLICT,
        Severity.ERROR,
        "A change of a field that somebody else has set",
        "a field that an autoscaler or a person has set, and that a server-side apply of Helm "
        "or kubectl would change. Disable it if you use `--force-conflicts`",
    ),
    CheckRule(
        "claim-unusable",
        RiskTopic.UNUSABLE_CLAIM,
        Severity.ERROR,
        "Pods that wait for a volume that they cannot use",
        "pods whose volume claim has no usable volume, or one that another node uses",
        plural_predicate="would have pods without a node",
    ),
    CheckRule(
        "not-rendered",
        RiskTopic.NOT_RENDERED,
        Severity.ERROR,
        "A kustomization or Helm chart that was not rendered",
        "a kustomization or chart that cannot be rendered, an invalid file beside them, "
        "or a file with variables of Flux",
        plural_predicate="are not checked",
    ),
    CheckRule(
        "rollout-deadlock",
        RiskTopic.DEADLOCK,
        Severity.ERROR,
        "A change that stops and never completes",
        "a changed workload whose rollout gets stuck; for `OnDelete`, once its pods are deleted "
        "one by one",
    ),
    CheckRule(
        "can-never-roll",
        RiskTopic.NEVER_ROLLS,
        Severity.ERROR,
        "A workload that runs but can never be updated",
        "a workload that can be created but never updated, such as one pod on each node with "
        "`maxSurge: 1`",
    ),
    CheckRule(
        "rollout-at-risk",
        RiskTopic.MAY_STOP,
        Severity.WARNING,
        "A change that stops in some order of events",
        "a next rollout that has no room at the moment or whose pods would be refused. It is an "
        "error if this rollout gets stuck in some orders of events in a real cluster",
    ),
    CheckRule(
        "already-failing",
        RiskTopic.ALREADY_FAILING,
        Severity.WARNING,
        "A workload that fails before and after the change",
        "a workload whose pods are refused, Pending or not Ready now, and that the change does "
        "not repair, or a CronJob that a stuck Job holds back; also with `--base`",
        plural_predicate="are already failing",
    ),
    CheckRule(
        "preempts",
        RiskTopic.PREEMPTS,
        Severity.WARNING,
        "Pods that would evict others",
        "pods that would evict others. It is an error if a victim stays short of pods, goes down "
        "or falls below its budget",
    ),
    CheckRule(
        "no-endpoints",
        RiskTopic.NO_ENDPOINTS,
        Severity.ERROR,
        "A Service that loses its endpoints",
        "a Service whose selector or named `targetPort` no longer matches its pods, or leads to "
        "another container",
        plural_predicate="would leave a Service without endpoints",
    ),
    CheckRule(
        "broken-link",
        RiskTopic.BROKEN_LINK,
        Severity.WARNING,
        "A port, a name or a selector that no longer agrees with another object",
        "a [link between objects](reference/links.md) that the change breaks, such as a Service "
        "or a probe that keeps the old port. It is an error if it is Stuck or Unsafe",
        plural_predicate="would have a broken link",
    ),
    CheckRule(
        "blocks-drain",
        RiskTopic.BLOCKS_DRAIN,
        Severity.WARNING,
        "A disruption budget that keeps a node from draining",
        "a disruption budget that never allows an eviction or cannot count its pods, such as those "
        "of a Job, or a node that can no longer be drained",
    ),
    CheckRule(
        "cannot-lose-a-node",
        RiskTopic.NODE_LOSS,
        Severity.WARNING,
        "Pods without a place if their node is lost",
        "with `--node-loss`: pods that do not fit elsewhere if their node fails",
    ),
    CheckRule(
        "cannot-scale-up",
        RiskTopic.MAXIMUM_OUT_OF_REACH,
        Severity.WARNING,
        "An autoscaler that cannot reach its maximum",
        "with [`--all`](audit.md): an autoscaler whose maximum does not fit a quota or the nodes",
    ),
    CheckRule(
        "steals-slot",
        RiskTopic.TAKES_ROOM,
        Severity.ERROR,
        "A waiting pod that takes the room of a rolling set",
        "a new pod that would take the resources that a rollout frees",
    ),
    CheckRule(
        "claim-recreated",
        RiskTopic.RECREATED_CLAIM,
        Severity.ERROR,
        "A sync that deletes a volume claim and creates it anew",
        "a volume claim that Flux or Argo CD deletes and creates again, without its data",
    ),
    CheckRule(
        "claim-deleted",
        RiskTopic.DELETED_CLAIM,
        Severity.ERROR,
        "A change that deletes a volume claim",
        "a volume claim that is pruned, or that goes with its StatefulSet or replica",
    ),
    CheckRule(
        "replicas-reset",
        RiskTopic.RESET_REPLICAS,
        Severity.NOTE,
        "An apply that lowers the replicas of an autoscaler",
        "an apply that lowers [an autoscaler's replicas](reference/check.md#autoscaled-replicas)",
        plural_predicate="would lose replicas",
    ),
    CheckRule(
        "unknown-field",
        RiskTopic.UNKNOWN_FIELD,
        Severity.NOTE,
        "A field that the API server or the scheduler does not know",
        "an [unknown field](reference/manifests.md#invalid-values), unless the deploy tool is "
        "known to refuse or drop it; with `--scheduler legacy`, also a field that the scheduler "
        "ignores. In an object of Argo CD or Flux, it is a warning",
        plural_predicate="have fields without effect",
    ),
    CheckRule(
        "risk",
        RiskTopic.OTHER,
        Severity.NOTE,
        "A change that completes, but is not safe",
        "any other [risk](reference/verdicts.md), such as a deleted workload, or a pod that could "
        "not restart. It is an error if it is Unsafe, such as the outage of several replicas",
    ),
    CheckRule(
        NOT_CHECKED,
        None,
        Severity.NOTE,
        "What could not be decided",
        "something that could not be checked, and why",
        plural_predicate="are not checked",
    ),
)
"""All rules, in the order in which SARIF and the docs list them."""
RULE_BY_CODE: Final = frozendict() | {rule.code: rule for rule in RULES}
"""The rules by their codes."""
RULE_OF_TOPIC: Final = {rule.topic: rule for rule in RULES} | {
    RiskTopic.UNFILLED_VALUE: RULE_BY_CODE["never-starts"],
    RiskTopic.DROPPED_FIELD: RULE_BY_CODE["invalid-manifest"],
}
"""The rule for each topic. Two topics have no rule of their own, and share that of another."""


def group_by_origin(issues: Iterable[Issue]) -> list[list[Issue]]:
    """Group the issues that have the same topic and origin. Each group becomes one finding.

    An issue's origin is the object of the manifests that causes it. Every issue must have one.
    """
    groups: dict[object, list[Issue]] = {}
    for issue in issues:
        origin = issue.origin
        assert origin is not None
        key = issue.topic, origin.object, origin.about, origin.headline, origin.label
        groups.setdefault(key, []).append(issue)
    return list(groups.values())


def finding_of(issue: Issue, *others: Issue) -> Finding:
    """Return the finding for a risk or a doubt. `others` are further issues with its origin."""
    origin = issue.origin
    topic = issue.topic
    assert origin is not None
    # A doubt with a specific topic is reported under that topic's rule, like a risk.
    is_plain_doubt = isinstance(issue, Doubt) and topic is RiskTopic.OTHER
    rule = RULE_BY_CODE[NOT_CHECKED] if is_plain_doubt else RULE_OF_TOPIC[topic]

    at_most = None  # a severity that replaces the rule's default; None keeps the default
    if topic is RiskTopic.UNFILLED_VALUE:
        at_most = Severity.WARNING  # a pipeline may still fill in the value
    elif origin.is_minor and not any(map(is_stuck_or_unsafe, (issue, *others))):
        at_most = Severity.NOTE  # a mild case, such as a preemption whose victims all come back

    # An origin's `facts` can hold whole simulations, which a report must not keep in memory.
    issues = [
        replace(member, origin=replace(origin_of(member), facts=None))
        for member in (issue, *others)
    ]
    # `Finding` is a subclass of `RiskOrigin`, and starts with a copy of all its fields.
    return Finding(
        **{name: getattr(origin, name) for name in RiskOrigin.__struct_fields__},
        rule=rule.code,
        topic=topic,
        assessment=Assessment.of_issues(issues),
        lowered_severity=at_most,
    )


def is_stuck_or_unsafe(issue: Issue) -> bool:
    """Return whether the issue is a risk for which a check fails, whatever its rule."""
    return isinstance(issue, Risk) and issue.verdict in (Verdict.STUCK, Verdict.UNSAFE)


def default_severity(finding: Finding) -> Severity:
    """Return the severity that the finding has unless the settings give another one."""
    if finding.lowered_severity:
        return finding.lowered_severity
    if any(map(is_stuck_or_unsafe, finding.assessment.risks)):
        return Severity.ERROR
    return RULE_BY_CODE[finding.rule].severity


def with_verdict_of_warning(finding: Finding) -> Finding:
    """Return the finding with the verdict Caution, if kschedx has lowered it to a warning.

    Such a finding rests on a guess, such as the number of nodes, or is not this change's fault. It
    lets the check pass, so the verdict must not say Stuck or Unsafe.
    """
    if finding.lowered_severity is not Severity.WARNING or finding.severity is Severity.ERROR:
        return finding
    risks = (
        replace(risk, is_mild=True) if is_stuck_or_unsafe(risk) else risk
        for risk in finding.assessment.risks
    )
    return replace(finding, assessment=replace(finding.assessment, risks=tuple(risks)))


def is_error(finding: Finding) -> bool:
    """Return whether the deploy fails by the finding's rule, whatever the user's settings say."""
    is_error_by_rule = RULE_BY_CODE[finding.rule].severity is Severity.ERROR
    return is_error_by_rule and finding.topic not in _TOPICS_THAT_LET_DEPLOY


def outcome_of(finding: Finding) -> ChangeOutcome:
    """Return what the finding says about this change, as opposed to later rollouts and drains."""
    if finding.leaves_object_unchecked:  # it is unknown whether the object gets its pods
        return ChangeOutcome.NOT_CHECKED
    if finding.about == NEXT_ROLLOUT or finding.topic is RiskTopic.DROPPED_FIELD:
        return ChangeOutcome.COMPLETES  # this apply succeeds, although the finding may be an error
    # Success depends on the order of events, on a recovery, or on a pipeline filling in a value.
    if finding.topic.is_conditional or finding.topic is RiskTopic.UNFILLED_VALUE:
        return ChangeOutcome.AT_RISK
    risks = finding.assessment.risks
    if finding.topic is RiskTopic.BROKEN_LINK and finding.assessment.verdict is Verdict.STUCK:
        return ChangeOutcome.AT_RISK  # the container may still listen on the port of its probe
    if finding.topic is RiskTopic.INVALID_VALUE and not any(risk.is_certain for risk in risks):
        return ChangeOutcome.AT_RISK  # a patch that was not rendered may correct the value
    return ChangeOutcome.STUCK if is_error(finding) else ChangeOutcome.COMPLETES
