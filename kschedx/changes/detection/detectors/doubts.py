"""Collects the doubts about a simulated change, which keep its verdict from being "OK".

A doubt is something that kschedx did not read or does not simulate, and that could hide a risk. For
example, if the input has no PodDisruptionBudgets, it is unknown whether a drain violates one. A
doubt with `is_about_outcome` leaves open whether the change completes at all. Any other doubt only
leaves open whether the change is safe.
"""

from collections.abc import Iterable, Iterator, Sequence

from kschedx.base.record import replace
from kschedx.base.words import join_few_names, kind_spellings
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.deploy.kind_roles import intercepted_resources
from kschedx.changes.detection.failed_starts import (
    describe_start_obstacle,
    doubt_code,
    obstacle_details,
)
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.detection.rollbacks import rollback_doubts
from kschedx.changes.detection.unseen_refusals import unseen_refusal_doubts
from kschedx.changes.scenarios.missing_pods import why_undecided
from kschedx.changes.scenarios.summary import (
    ENDLESS_SUMMARY,
    undecided_summary,
    unread_budgets_doubt,
    unseen_pods_doubt,
)
from kschedx.changes.verdicts.doubt_subject import Uncertainty
from kschedx.changes.verdicts.origin import ABOUT_MISSING_INPUT, RiskOrigin
from kschedx.changes.verdicts.risk import ChangeOutcome, Doubt, DoubtCode
from kschedx.model.api.pod import Pod
from kschedx.model.api.policy import PodDisruptionBudget
from kschedx.model.api.workloads.rollable import Rollable
from kschedx.model.cluster.startup.start_obstacles import StartObstacle
from kschedx.model.cluster.status.missing_facts import describe_unseen_pods
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.cluster.workloads.ownership import Owner, pods_of
from kschedx.replay.simulate.effect import harmed_effects
from kschedx.rows.effects import effect_workload_name
lazy from kschedx.changes.deploy.command_results import CommandResult
lazy from kschedx.changes.scenarios.drain import variants


def detect(change: ChangeResult) -> Iterator[Doubt]:
    """Yield the doubts about the rollouts, the drain, the commands and the written objects."""
    # The order matters, because an answer shows the details of the first doubt only.
    drain_and_rollout_doubts = _drain_and_rollout_doubts(change)
    yield from drain_and_rollout_doubts
    yield from change.write_doubts
    yield from _command_doubts(change)
    yield from _start_doubts(change.doubted_starts, is_about_outcome=True)
    if not drain_and_rollout_doubts:
        yield from _simulation_doubts(change)
    yield from _effect_doubts(change)
    yield from _missing_pod_doubts(change)
    with_pods = (
        rollout.worst_run.item for rollout in change.rollouts if rollout.worst_run.desired_count
    )
    yield from rollback_doubts(with_pods, change.before)

    # These doubts are about pods that start later, such as after a restart or for a CronJob.
    if change.restarts:
        yield from change.restarts.doubts()
    if change.next_cron_job_runs:
        yield from change.next_cron_job_runs.doubts()
    of_templates = (
        (pods.name, obstacle)
        for pods in change.new_pods
        for obstacle in pods.new_template_obstacles
    )
    yield from _start_doubts(of_templates, is_about_outcome=False)
    yield from _start_doubts(change.on_delete_replacements.doubted_starts, is_about_outcome=False)

    yield from _dry_run_doubts(change)
    yield from unseen_refusal_doubts(change.writes, change.before)
    yield from _search_limit_doubts(change)


def _drain_and_rollout_doubts(change: ChangeResult) -> list[Doubt]:
    """Return why the outcome of the drain is not known, followed by the doubts of the rollouts."""
    rollout_doubts = [doubt for rollout in change.rollouts if (doubt := rollout.doubt)]
    if change.drain and change.drain.outcome is ChangeOutcome.NOT_CHECKED:
        why = change.drain.summarizer(change.effects).explain_not_checked()
        return [why.as_doubt, *change.drain.worst_run.doubts, *rollout_doubts]
    return rollout_doubts


def _search_limit_doubts(change: ChangeResult) -> Iterator[Doubt]:
    """Yield a doubt for each search for a way to fail that has ended at its limit."""
    for rollout in change.rollouts:
        if rollout.arrivals and rollout.arrivals.leaves_doubt:
            headline = f"a pod that is created during the rollout of {rollout.name} may block it"
            origin = RiskOrigin(rollout.name, headline, rollout.arrivals.message, about="new pods")
            yield Doubt.of(origin, is_about_outcome=False)
    if change.drain and change.drain.worst_run.succeeds:
        nodes = variants.primary_nodes_in_random_order(change.drain.worst_run)
        if untried := nodes[variants.MAX_PRIMARY_NODES :]:
            message = (
                "the service takes the nodes in random order, and it is not simulated whether "
                f"the databases can switch over if it begins with {join_few_names(untried)}"
            )
            yield Doubt(message, Uncertainty.NODE_ORDER.of(), is_about_outcome=False)
    if change.untried_order_may_fail or change.world.untried_scale_up_may_fail:
        message = (
            "pods compete for room, and there are too many possible orders of events to rule out "
            "that one of them stays Pending"
        )
        yield Doubt(message, Uncertainty.EVENT_ORDER.of(), is_about_outcome=False)


def _dry_run_doubts(change: ChangeResult) -> Iterator[Doubt]:
    """Yield a doubt for each write whose server-side dry run gave no clear answer."""
    for write in change.writes:
        if write.dry_run.doubt:
            name = without_api_group(write.name)
            headline = f"the API server may refuse {name}"
            origin = RiskOrigin(name, headline, write.dry_run.doubt, about="dry run")
            yield Doubt.of(origin, DoubtCode.MAY_BE_REFUSED)


def _command_doubts(change: ChangeResult) -> Iterator[Doubt]:
    """Yield the doubts about each command of a script, and about its writes that may be refused."""
    for command in change.commands:
        for doubt in command.end.request.doubts:
            yield replace(doubt, script_line=command.line)
        for write in command.end.writes:
            if write.validation.doubts:
                invalid = write.validation.doubts[0]
                message = f"{write.name}: {invalid.message}"
                code = DoubtCode.MAY_BE_REFUSED
                yield Doubt(
                    message,
                    script_line=command.line,
                    code=code,
                    objects=(write.name,),
                    subject=Uncertainty.INVALID_FIELD.of(
                        invalid.field, invalid.path, invalid.fault
                    ),
                )
    if change.commands:
        yield from _new_webhook_doubts(change.commands)


def _new_webhook_doubts(commands: Sequence[CommandResult]) -> Iterator[Doubt]:
    """Yield a doubt for each webhook that the commands create and that sees a later write.

    The webhook's server may not run yet, so that write may be refused. Only the first such write
    of each webhook is reported.
    """
    resources_by_webhook: dict[ObjectName, set[str]] = {}
    for command in commands:
        request = command.end.request
        for write in (*request.untracked_writes, *request.writes):
            # A webhook's rules name resources, such as "deployments", and not kinds.
            spellings = set(kind_spellings(write.name.kind.partition(".")[0]))
            matching_webhooks = [
                name for name, resources in resources_by_webhook.items() if resources & spellings
            ]
            for webhook in matching_webhooks:
                del resources_by_webhook[webhook]
                message = f"{webhook} may refuse {without_api_group(write.name)}"
                yield Doubt(
                    message,
                    script_line=command.line,
                    code=DoubtCode.POLICY,
                    objects=(webhook,),
                    subject=Uncertainty.NEW_WEBHOOK.of(write.name),
                )
            is_webhook = write.name.kind.endswith("WebhookConfiguration") and write.after.document
            if is_webhook and write.before.typed_object is None:
                resources_by_webhook[write.name] = (
                    intercepted_resources(write.after.document) or set()
                )


def _start_doubts(
    obstacles: Iterable[tuple[ObjectName, StartObstacle]], *, is_about_outcome: bool
) -> Iterator[Doubt]:
    """Yield a doubt for each obstacle that may keep pods from starting, such as an unread Secret.

    An obstacle that is certain is a risk, which the detector `cannot_start` reports.
    """
    for name, obstacle in obstacles:
        if not obstacle.is_certain:
            origin = describe_start_obstacle(name, obstacle)
            yield Doubt.of(
                origin,
                doubt_code(obstacle),
                is_about_outcome=is_about_outcome,
                details=obstacle_details(obstacle),
            )


def _simulation_doubts(change: ChangeResult) -> Iterator[Doubt]:
    """Yield a doubt if the simulation did not end, left a pod undecided, or lacked some pods."""
    if not change.reaches_other_pods:
        return  # a stranger's Pending pod that cannot be decided says nothing about the change
    world = change.world
    has_changed = world.snapshot is not world.initial.snapshot or bool(world.target_workloads)
    # A rollout or a drain has a summary, and reports its own doubts. Those about the pods outside
    # the runs come from the detector `unchecked_pods`.
    is_other_change = has_changed and not (change.summaries or change.pods_outside_runs)
    if not world.settled:
        if not change.placed_pods:
            yield ENDLESS_SUMMARY.as_doubt
    # `not_checked` has the pods for which the simulation could not decide.
    elif world.not_checked:
        if not any(pods.is_undecided for pods in change.pods_outside_runs):
            yield undecided_summary(world).as_doubt
    elif is_other_change and (message := describe_unseen_pods(world.snapshot)):
        yield unseen_pods_doubt(message)


def _missing_pod_doubts(change: ChangeResult) -> Iterator[Doubt]:
    """Yield a doubt for each affected workload whose status counts pods that the input lacks."""
    initial_store = change.world.initial.store
    cluster = change.before
    written_owners = (
        Owner.of(write.before.typed_object)
        for write in change.writes
        if write.before.typed_object and not write.is_unchanged
    )
    affected_owners = (effect.owner for effect in change.effects)
    for owner in dict.fromkeys((*written_owners, *affected_owners)):
        workload = initial_store.workloads.get(owner)
        if not isinstance(workload, Rollable) or not (in_status := workload.reported_ready_pods):
            continue
        # The status of a StatefulSet or a DaemonSet counts a stopping pod while it is Ready.
        simulated = sum(not live.terminal for live in initial_store.pods_of_workload(owner))
        # This also finds, by the name of their owner, the pods whose ReplicaSet was not read.
        in_input = sum(not pod.terminal for pod in pods_of(cluster, workload))
        if simulated >= in_status:
            continue
        if simulated < in_input:  # the pods are there, but nothing links them to the workload
            missing = "the ReplicaSets of"
        elif simulated and cluster.coverage.has_all(Pod.kind_name):
            continue  # the input has all pods, so the status is out of date
        else:
            missing = f"{in_status - simulated} of the {in_status} Ready pods of"
        name = ObjectName(*owner)
        origin = RiskOrigin(name, f"the input lacks {missing} {name}", about=ABOUT_MISSING_INPUT)
        yield Doubt.of(
            origin,
            DoubtCode.NOT_READ,
            details=Uncertainty.UNREAD_PODS.of(simulated, in_input, in_status),
        )


def _effect_doubts(change: ChangeResult) -> Iterator[Doubt]:
    """Yield the doubts about workloads that may not get their pods, and about unread budgets."""
    world = change.world
    is_node_failure = bool(change.world.failed_nodes)
    effects = [effect for effect in change.effects if not effect.gives_way]
    if not world.not_checked:  # otherwise the undecided pods are a doubt already
        for effect in effects:
            why = effect.not_checked if effect.ends_with_fewer_pods else ""
            # The change alters this workload on purpose, and no rollout reports its doubts.
            if effect.is_change_target and effect.owner not in change.summaries:
                why = why or why_undecided(world, effect.owner)
            if why and effect.owner not in world.starts.doubts:
                message = f"{effect_workload_name(effect)} may not get its pods: {why}"
                yield Doubt(
                    message,
                    is_about_outcome=is_node_failure or effect.is_change_target,
                    subject=Uncertainty.MISSING_PODS.of(effect.owner),
                )

    if world.snapshot.was_read(PodDisruptionBudget):
        return
    # A workload that loses all its Ready pods has an outage, whatever its budget says.
    if any(effect.has_ready_pod_drop and not effect.has_outage for effect in effects):
        # After a failure of nodes, budgets decide whether a permanent loss counts as surviving.
        is_about_outcome = is_node_failure and bool(harmed_effects(change.effects))
        yield replace(unread_budgets_doubt(world), is_about_outcome=is_about_outcome)
