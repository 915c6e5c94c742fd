"""The rule not-created: pods that the API server would refuse."""

from __future__ import annotations

from collections.abc import Iterator

from kschedx.api.pod import Pod
from kschedx.cluster.ownership import owner_of
from kschedx.cluster.references import ObjectName
from kschedx.ecosystem.deploy_tools import ARGO_CD
from kschedx.gate import suspects
from kschedx.gate.applied import Applied
from kschedx.gate.delivery import Delivery
from kschedx.gate.findings import Finding, Severity, part_of, pods_would_not
from kschedx.gate.new_pods import counted_pods, wanted_pods
from kschedx.gate.rules.rule import CheckContext, CheckRule, RuleScope
from kschedx.snapshot.admission.validation import immutable_in_workload


class PodsNotCreated(CheckRule):
    """Reports pods and hooks that the API server would not create."""

    code = "not-created"
    of_several = "would have pods that cannot be created"
    severity = Severity.ERROR
    summary = "Pods that the API server would refuse"
    description = (
        "pods that the API server would reject: quota, LimitRange, missing PriorityClass or "
        "RuntimeClass, request above the limit"
    )
    scope = RuleScope.POD_CREATION
    stops_pods = True

    def find(self, context: CheckContext) -> Iterator[Finding]:
        yield from self._invalid_pods(context.applied)
        yield from self._pods_over_quota(context.new_pods.applied)
        yield from self._existing_hooks(context.applied.delivery)

    def _invalid_pods(self, applied: Applied) -> Iterator[Finding]:
        """Report pods that the API server rejects no matter which other pods exist."""
        for target in applied.targets:
            for refusal in applied.refused.get(target.shown, ()):
                pods = "" if target.is_bare_pod else "the pods of "
                yield Finding(
                    self.code,
                    target.shown,
                    f"the API server would refuse {pods}{target.shown}",
                    refusal.message,
                    suspects=suspects.of_refusal(refusal),
                    about=refusal.about,
                    cause=(refusal.message,),
                )

    def _pods_over_quota(self, applied: Applied) -> Iterator[Finding]:
        world = applied.world
        for target in applied.new_or_scaled:
            if isinstance(target.item, Pod) and not applied.pods(target):
                refusal = world.admission.quota_refusal(
                    world.cluster.view(world.admission.admit_pod(target.item))
                )
                yield Finding(
                    self.code,
                    target.shown,
                    f"the API server would refuse {target.shown}",
                    refusal.message if refusal else "",
                    suspects=suspects.of_quota(target.item.spec, refusal.resource)
                    if refusal
                    else (),
                    about="quota",
                )
            for owner, why in sorted(world.blocked.reasons.items()):
                item = world.store.workloads.get(owner)
                parent = owner_of(item.metadata) if item is not None else None
                if target.owner in (owner, parent):
                    missing = wanted_pods(applied, target) - len(applied.pods(target))
                    wanted, noun = counted_pods(applied, target, applied.pods(target))
                    effect = f"{part_of(missing, wanted, noun)} cannot be created"
                    count = suspects.replicas(wanted) if missing < wanted else ()
                    fields = suspects.of_quota(target.template.spec, why.resource)
                    yield Finding(
                        self.code,
                        target.shown,
                        pods_would_not(missing, wanted, target.shown, "be created", noun),
                        why.message,
                        suspects=(*count, *fields) if why.need else (),
                        about="quota",
                        amount=missing,
                        effect=effect,
                        cause=(why.message,),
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
            update = delivery.applier.update(earlier, hook.item)
            if not (applies and earlier.status.succeeded) or any(
                immutable_in_workload(earlier, update)
            ):
                name = ObjectName.of(earlier)
                why = "it still exists from an earlier run, and its delete policy keeps it"
                yield Finding(self.code, name, f"{name} would not be created", why).as_hook(
                    hook.event
                )
