"""Runs all rules on a set of manifests, and compares the findings with those for the base."""

from collections.abc import Callable, Collection, Sequence
from itertools import islice

from kschedx.api.workloads.workload import Workload
from kschedx.base.record import Record, replace
from kschedx.check.applied import Applied, apply
from kschedx.check.delivery import (
    Delivery,
    ManifestChange,
    UncheckedInput,
    UnknownRemovals,
    plan_delivery,
)
from kschedx.check.findings import Finding, worse_than
from kschedx.check.hooks import check_hooks
from kschedx.check.next_rollout import NEXT_ROLLOUT
from kschedx.check.rollouts import Simulate
from kschedx.check.rules.already_failing import AlreadyFailing
from kschedx.check.rules.blocks_drain import BlocksDrain
from kschedx.check.rules.immutable_field import ImmutableField
from kschedx.check.rules.not_checked import NotChecked
from kschedx.check.rules.rule import CheckContext
from kschedx.check.rules.table import RULE, RULES, is_error
from kschedx.check.scaling import Scaling
from kschedx.check.suspects import places_of, with_fields
from kschedx.check.targets import CHANGED, workloads_of
from kschedx.check.waves import check_waves
from kschedx.cluster.ownership import pods_of
from kschedx.cluster.references import ObjectName
from kschedx.rows.row import Label, Row
from kschedx.simulate.control_plane import ControlPlane
from kschedx.snapshot.files.field_path import ManifestField
from kschedx.snapshot.files.manifests import Manifests
from kschedx.snapshot.files.unrendered import VARIABLE
from kschedx.snapshot.snapshot import key_of

Find = Callable[..., tuple[list[Finding], Applied]]
"""A function that runs all rules on manifests, and returns the findings and the simulation."""


class Simulators(Record):
    """The control plane and the rollout simulation that the rules use."""

    control_plane: ControlPlane
    simulate: Simulate
    version_assumed: bool = False
    """Whether the release of the control plane is a guess."""


def run_rules(  # noqa: PLR0913 - four are options
    delivery: Delivery,
    simulators: Simulators,
    *,
    unchecked_input: UncheckedInput | None = None,
    with_node_loss: bool = False,
    with_fixes: bool = True,
    suspected: Collection[ObjectName] = (),
) -> tuple[list[Finding], Applied]:
    """Simulate applying the manifests, and return the findings of all rules and the simulation.

    The caller sets the severities of the findings.
    """
    applied = apply(delivery, simulators.control_plane, with_fixes=with_fixes)
    rules = sorted(RULES, key=lambda rule: rule.scope)
    context = CheckContext(
        applied,
        simulators.simulate,
        rules,
        unchecked_input or UncheckedInput(),
        with_node_loss,
        simulators.version_assumed,
        suspected,
    )
    places = places_of(delivery.manifests)
    findings = (*context.findings(), *check_hooks(context), *check_waves(delivery))
    if any(change.stages for change in delivery.resources):
        from kschedx.check.runs import check_runs

        findings = (*findings, *check_runs(context))
    placed = (replace(f.with_rows(), place=f.place or places.get(f.object)) for f in findings)
    scalings = {target.shown: target.scaling for target in delivery.targets}
    noted = (_with_tested_number(finding, scalings.get(finding.object)) for finding in placed)
    pointed = [_in_custom_resource(_from_now(finding, applied), applied) for finding in noted]
    pointed = [_unless_field_is_kept(finding, delivery.manifests) for finding in pointed]
    pointed = _with_variables_doubted(pointed, delivery.manifests, _is_about_value)
    return _with_variables_doubted(pointed, delivery.base, _is_refused_change), applied


def _from_now(finding: Finding, applied: Applied) -> Finding:
    """Count the Ready pods of today. Fixes are simulated once the change has got stuck."""
    stored = (t.before for t in applied.targets if finding.fixes and t.shown == finding.object)
    if not isinstance(item := next(stored, None), Workload):
        return finding
    now = sum(pod.ready for pod in pods_of(applied.before, item))
    fixes = []
    for fix in finding.fixes:
        if (end_state := fix.outcome) is not None and end_state.ready_before > now:
            end_state = replace(
                end_state, ready_before=now, lowest_ready=min(end_state.lowest_ready, now)
            )
        fixes.append(replace(fix, outcome=end_state))
    return replace(finding, fixes=tuple(fixes))


def _with_tested_number(finding: Finding, scaling: Scaling | None) -> Finding:
    """Say where the number of pods is from, if it is not the one in the manifest."""
    rule = RULE[finding.rule]
    if scaling is None or scaling.final == scaling.applied:
        return finding
    is_in_dip = finding.about == NEXT_ROLLOUT and scaling.dip is not None
    if is_in_dip or not (rule.stops_pods or rule.puts_at_risk):
        return finding
    return finding.with_rows(Row(Label.NOTE, scaling.tested_with("it")))


def _is_refused_change(finding: Finding) -> bool:
    return finding.rule == ImmutableField.code


def _unless_field_is_kept(finding: Finding, manifests: Manifests) -> Finding:
    """Turn a refused change into a doubt, if the deploy tool may leave that field as it is."""
    name = finding.object
    kept = manifests.deployer(name.parts).kept_fields if _is_refused_change(finding) else ()
    if not any(not path or f"{finding.about}.".startswith(f"{path}.") for path in kept):
        return finding
    doubt = Row(Label.UNSURE, "whether Argo CD applies that field: ignoreDifferences may have it")
    headline = f"the API server may refuse {name}"
    return replace(finding, rule=NotChecked.code, headline=headline, rows=(doubt,), fixes=())


def _is_about_value(finding: Finding) -> bool:
    return RULE[finding.rule].stops_pods or _is_refused_change(finding)


def _with_variables_doubted(
    findings: list[Finding], manifests: Manifests | None, applies: Callable[[Finding], bool]
) -> list[Finding]:
    """Turn the errors whose field at fault holds a variable of Flux into doubts."""
    if manifests is None or not any(map(applies, findings)):
        return findings
    as_read = manifests.as_read or manifests
    if not any(b"${" in text for text in (*as_read.texts.values(), *as_read.rendered.values())):
        return findings  # finding the fields takes a YAML parser
    return [
        _unless_variable(finding, located.field) if applies(finding) else finding
        for finding, located in zip(findings, with_fields(findings, manifests), strict=True)
    ]


def _unless_variable(finding: Finding, field: ManifestField | None) -> Finding:
    # Names that derive from the object's own name match each other, whatever its value is.
    variable = field and VARIABLE.search(field.value.replace(finding.object.name, ""))
    if not variable:
        return finding
    name, why = finding.object, f"it depends on {variable[0]}, whose value is not known"
    headline = f"{name} is not checked"
    return Finding(NotChecked.code, name, headline, why, about="variable", place=finding.place)


def _in_custom_resource(finding: Finding, applied: Applied) -> Finding:
    """Make a finding about an operator's pods point at the fields of its custom resource."""
    for change in applied.delivery.resources:
        if change.shown == finding.object and change.target is not None:
            pods = applied.for_new_pods.pods(change.target)
            waiting = [live.pod.name for live in pods if not live.node][:1]
            refused = islice(applied.refused_pods(change.target, finding.refusal), 1)
            suspects = change.translate(finding.suspects, waiting or refused)
            return (
                finding if finding.rule == NotChecked.code else replace(finding, suspects=suspects)
            )
    return finding


def merge_both_cases(
    keeping: Sequence[Finding], removing: Sequence[Finding], removals: UnknownRemovals
) -> list[Finding]:
    """Merge the findings of two checks that make opposite assumptions about removals.

    It can be unknown what happens to fields and objects that the manifests lack. `keeping` has the
    findings if they stay in the cluster, and `removing` if they are removed. An error that only one
    check finds is reported as "not-checked". It remains an error if the other check finds a
    different error for the same object.
    """
    merged = {f.key: f for f in removing if f.rule == NotChecked.code}
    merged |= {f.key: f for f in keeping if not is_error(f)}
    ways = zip(removals.conditions, (keeping, removing), (removing, keeping), strict=True)
    for condition, this, other in ways:
        errors = [finding for finding in other if is_error(finding)]
        keys = {finding.key for finding in errors}
        failing = {finding.object for finding in errors if finding.about != NEXT_ROLLOUT}
        for finding in filter(is_error, this):
            headline = f"{condition}, {finding.headline}"
            if finding.key in keys:
                reported = finding
            elif finding.object in failing and finding.about != NEXT_ROLLOUT:
                reported = replace(finding, headline=headline, cause=())
            else:
                reported = Finding(
                    NotChecked.code,
                    finding.object,
                    headline,
                    finding.label,
                    (*(row.as_detail() for row in finding.rows), *removals.rows),
                    fixes=finding.fixes if finding.rule == ImmutableField.code else (),
                    suspects=finding.suspects,
                    about="removals",
                    place=finding.place,
                )
            merged.setdefault(reported.key, reported)
    return list(merged.values())


def compare_with_base(
    findings: Sequence[Finding], change: ManifestChange, delivery: Delivery, find: Find
) -> tuple[list[Finding], list[Finding]]:
    """Split the findings into (new or worse, already known).

    `change.base` holds the manifests that were applied last. A finding is already known if checking
    them gives the same finding, with at least the same `amount`.
    """
    if change.base is None:
        return list(findings), []
    last = ManifestChange(change.base, server_side=change.server_side)
    base = plan_delivery(last, delivery.before, delivery.sync.release)
    blocking = {finding.object for finding in findings if finding.rule == BlocksDrain.code}
    of_base, with_base = find(base, with_fixes=False, suspected=blocking)
    old_errors = {(f.key, f.label, f.amount) for f in of_base if is_error(f)}
    # A snapshot may be older than the base. Any other refusal recurs with each change.
    workloads = {target.shown for target in base.targets}
    refusals = {(f.object, f.label) for f in findings if f.object in workloads}
    of_base = [
        f for f in of_base if f.rule != ImmutableField.code or (f.object, f.label) in refusals
    ]
    new = worse_than(findings, _hiding_findings(of_base, base, delivery.manifests))
    excused = [finding for finding in findings if finding not in new]
    if change.is_since_commit:
        note = "the base has this error too, and it stops every change"
        new = [f.as_warning(note) if (f.key, f.label, f.amount) in old_errors else f for f in new]
    return [*new, *_on_top_of_base(change, with_base, [*of_base, *new], find)], excused


def _hiding_findings(
    findings: Sequence[Finding], base: Delivery, manifests: Manifests
) -> list[Finding]:
    """Return the findings of the base manifests that can count as already known.

    A known finding hides the same finding in the new manifests. Three kinds of findings are left
    out. The first recur with every change: errors of hooks and of workloads that overwrite another
    field manager's fields, and the rules that say so. The second are "not-checked" findings about
    an object whose manifest has changed. The third are the workloads that are already failing.
    """
    recurring = {ObjectName.of(hook.item) for hook in manifests.hooks}
    recurring |= {target.shown for target in base.targets if target.overwrites}
    last = base.manifests.written
    changed = {
        ObjectName.of(item)
        for item in manifests.items
        if item != last.get(type(item), key_of(item))
    }
    return [
        finding
        for finding in findings
        if finding.rule != AlreadyFailing.code
        and not RULE[finding.rule].recurs
        and not (finding.object in recurring and is_error(finding))
        and not (finding.object in changed and RULE[finding.rule].leaves_unchecked)
    ]


def _on_top_of_base(
    change: ManifestChange,
    with_base: Applied,
    findings: Sequence[Finding],
    find: Find,
) -> list[Finding]:
    """Check updates of workloads that are in the base manifests but not in the cluster.

    These workloads are first created from the base manifests. The change is then applied on top.
    Return the errors that are not already in `findings`. Of a workload whose pods do not run, only
    refused changes count.
    """
    stuck = {finding.object for finding in findings if RULE[finding.rule].stops_pods}
    created = {t.shown: t for t in with_base.targets if t.before is None and t.replaces is None}
    if not created:
        return []
    # The simulation leaves out a workload whose pods are refused.
    left_out = (target for name, target in created.items() if name in with_base.refused)
    cluster = with_base.after.with_objects(workloads_of(left_out))
    delivery = plan_delivery(change, cluster, with_base.control_plane.server, assume_removal=True)
    if not any(
        t.shown in created and (t.refused or (t.change == CHANGED and t.shown not in stuck))
        for t in delivery.targets
    ):
        return []
    keys = {finding.key for finding in findings}
    note = Row(Label.NOTE, "the cluster lacks it, so it is created from the base first")
    return [
        finding.with_rows(note)
        for finding in find(delivery)[0]
        if finding.object in created and finding.key not in keys and is_error(finding)
        if finding.object not in stuck or finding.rule == ImmutableField.code
    ]
