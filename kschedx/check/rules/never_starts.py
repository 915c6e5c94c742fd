"""The rule never-starts: a pod that is created and gets a node, but cannot start there."""

from collections.abc import Iterator

from kschedx.api.quantity import MEMORY
from kschedx.check import suspects
from kschedx.check.findings import Finding, Severity, manual_fixes, pods_would_not
from kschedx.check.new_pods import wanted_pods
from kschedx.check.rules.rule import CheckContext, CheckRule, RuleScope
from kschedx.cluster.mutations.mutation import containers_of
from kschedx.cluster.ownership import templates_of
from kschedx.ecosystem.kubelet import meant_memory
from kschedx.fixes.diffs import field_diff


class NeverStarts(CheckRule):
    """Reports pods without a volume or a network, and memory limits of a few bytes."""

    code = "never-starts"
    of_several = "would have containers that cannot start"
    severity = Severity.ERROR
    summary = "A container that cannot start"
    description = (
        "a memory limit with the wrong unit, such as `512m`, "
        "or a broken provisioner or network plugin"
    )
    scope = RuleScope.POD_CREATION

    def find(self, context: CheckContext) -> Iterator[Finding]:
        yield from self._wrong_units(context)
        for target, reasons in context.new_pods.never_started:
            wanted = wanted_pods(context.new_pods.applied, target)
            headline = pods_would_not(len(reasons), wanted, target.shown, "start")
            yield Finding(
                self.code,
                target.shown,
                headline,
                reasons[0],
                about="obstacle",
                amount=len(reasons),
                blames_other_object=True,
            )

    def _wrong_units(self, context: CheckContext) -> Iterator[Finding]:
        for target in context.applied.targets:
            containers = (
                c for template in templates_of(target.item) for c in containers_of(template.spec)
            )
            limits = {
                container.name: str(container.resources.limits.get(MEMORY))
                for container in containers
            }
            for name, limit in limits.items():
                if meant := meant_memory(limit):
                    yield Finding(
                        self.code,
                        target.shown,
                        f"container {name} of {target.shown} could not start",
                        f"its memory limit is {limit}, and {meant.explanation}",
                        fixes=manual_fixes(
                            f"Write {meant.amount}, if that was meant",
                            "the container can start",
                            diff=field_diff(
                                f"container {name}", "resources.limits.memory", limit, meant.amount
                            ),
                        ),
                        suspects=tuple(suspects.of_container(name, MEMORY, "limits")),
                        about=name,
                        correction=((MEMORY, meant.amount),),
                    )
