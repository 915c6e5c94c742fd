"""The rule not-created: pods that the API server would refuse."""

from collections.abc import Iterator

from kschedx.api.pod import Pod
from kschedx.base.record import replace
from kschedx.check import suspects
from kschedx.check.applied import Applied, recorded_for
from kschedx.check.delivery import Delivery
from kschedx.check.findings import Finding, Severity, part_of, pods_would_not
from kschedx.check.new_pods import counted_pods, wanted_pods
from kschedx.check.rules.rule import CheckContext, CheckRule, RuleScope
from kschedx.check.targets import SAME, CheckTarget
from kschedx.cluster.ownership import pods_of, replica_sets_of
from kschedx.cluster.quotas import QuotaRefusal
from kschedx.cluster.references import ObjectName
from kschedx.ecosystem.deploy_tools import ARGO_CD
from kschedx.fixes.fix import Fix, for_manifests
from kschedx.rows.refusals import class_rows, refusal_reason, refusal_rows
from kschedx.snapshot.snapshot import key_of


class PodsNotCreated(CheckRule):
    """Reports pods and hooks that the API server would not create."""

    code = "not-created"
    of_several = "would have pods that cannot be created"
    severity = Severity.ERROR
    summary = "Pods that the API server would refuse"
    description = (
        "pods that the API server would reject: quota, LimitRange, Pod Security, missing "
        "PriorityClass, RuntimeClass or ServiceAccount, request above the limit, a reported refusal"
    )
    scope = RuleScope.POD_CREATION
    stops_pods = True

    def find(self, context: CheckContext) -> Iterator[Finding]:
        applied = context.applied
        refused = (*self._invalid_pods(applied), *self._pods_over_quota(context.new_pods.applied))
        searched = {t.shown: t for t in applied.targets if applied.with_fixes and t.workload}
        for finding in sorted(refused, key=lambda finding: finding.order):
            target = searched.pop(finding.object, None)
            yield finding if target is None else replace(finding, fixes=_fixes(target, applied))
        yield from self._existing_hooks(applied.delivery)

    def _invalid_pods(self, applied: Applied) -> Iterator[Finding]:
        """Report pods that the API server rejects no matter which other pods exist."""
        for target in applied.targets:
            for refusal in applied.refused.get(target.shown, ()):
                pods = "" if target.is_bare_pod else "the pods of "
                is_old = target.change == SAME  # a finding of --base must not hide that of a change
                refuses = "still refuses" if is_old else "would refuse"
                yield Finding(
                    self.code,
                    target.shown,
                    f"the API server {refuses} {pods}{target.shown}",
                    refusal_reason(refusal),
                    (*refusal_rows(refusal), *class_rows(refusal, applied.after)),
                    suspects=suspects.of_refusal(refusal),
                    about=f"still {refusal.about}" if is_old else refusal.about,
                    cause=(refusal.message,),
                    refusal=refusal,
                )

    def _pods_over_quota(self, applied: Applied) -> Iterator[Finding]:
        world = applied.world
        for target in applied.new_or_scaled:
            if isinstance(target.item, Pod) and not applied.pods(target):
                pod = world.cluster.view(world.admission.admit_pod(target.item))
                refusal = world.admission.quota_refusal(pod)
                yield Finding(
                    self.code,
                    target.shown,
                    f"the API server would refuse {target.shown}",
                    refusal_reason(refusal) if refusal else "",
                    tuple(refusal_rows(refusal)) if refusal else (),
                    suspects=suspects.of_quota(target.item.spec, refusal.resource)
                    if refusal
                    else (),
                    about="quota",
                )
            for owner, why in sorted(world.blocked.reasons.items()):
                if target.owner in (owner, world.store.owner_of(owner)):
                    missing = wanted_pods(applied, target) - len(applied.pods(target))
                    wanted, noun = counted_pods(applied, target, applied.pods(target))
                    effect = f"{part_of(missing, wanted, noun)} cannot be created"
                    count = suspects.replicas(wanted) if missing < wanted else ()
                    fields = suspects.of_refusal(why)
                    if isinstance(why, QuotaRefusal) and why.need:
                        fields = (*count, *suspects.of_quota(target.template.spec, why.resource))
                    yield Finding(
                        self.code,
                        target.shown,
                        pods_would_not(missing, wanted, target.shown, "be created", noun),
                        refusal_reason(why),
                        tuple(refusal_rows(why, missing)),
                        suspects=fields,
                        about="quota",
                        amount=missing,
                        effect=effect,
                        cause=(why.message,),
                        blames_other_object=isinstance(why, QuotaRefusal),
                    )

    def _existing_hooks(self, delivery: Delivery) -> Iterator[Finding]:
        """Report hooks that cannot be created because the Job of an earlier run still exists.

        Helm 3 always tries to create the Job, which fails. Other tools apply it instead, which has
        no effect if the Job has succeeded and is unchanged.
        """
        applies = (
            delivery.release.server_side or delivery.manifests.hook_rules.deploy_tool is ARGO_CD
        )
        for hook in delivery.manifests.hooks:
            earlier = delivery.earlier_run(hook)
            if earlier is None:
                continue
            write = delivery.sync.write_of(hook.item)
            is_changed = write and any(each.needs_recreation for each in write.refusals)
            if is_changed or not (applies and earlier.run_counts.succeeded):
                name = ObjectName.of(earlier)
                why = "it still exists from an earlier run, and its delete policy keeps it"
                finding = Finding(self.code, name, f"{name} would not be created", why)
                yield finding.as_hook(hook.event)


def _fixes(target: CheckTarget, applied: Applied) -> tuple[Fix, ...]:
    from kschedx.safety.options.refusals import RefusalProblem

    assert target.workload is not None
    owner, snapshot = recorded_for(target, applied.before), applied.after
    if target.before is None:  # the fix comes before its first pod
        for item in (
            *pods_of(snapshot, target.workload),
            *replica_sets_of(snapshot, target.workload),
        ):
            snapshot = snapshot.without_object(type(item), key_of(item))
    problem = RefusalProblem(target.workload, snapshot, applied.control_plane, None, owner)
    return tuple(map(for_manifests, problem.fixes().items[:2]))
