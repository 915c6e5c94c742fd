"""Detects that a change takes away something which another object needs, for any kind.

For example, an upgrade deletes the IngressClass that three Ingresses name. `users/` has the search.
"""

from collections.abc import Iterator

from kschedx.base.record import replace
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.risk import Doubt, Issue, Risk, RiskCode, RiskTopic
from kschedx.model.api.node import Node
from kschedx.model.api.pod import Pod
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.replay.apiserver.write import Write
lazy from kschedx.changes.detection.net_changes import net_changes
lazy from kschedx.changes.detection.users.results import Losses


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield a risk for each object whose users lose it, and a doubt if they cannot be seen."""
    if not (change.untracked_deletions or any(map(_may_matter, change.writes))):
        return
    changes = change.derived(net_changes)
    for found in change.derived(Losses).results():
        issue: Issue
        if isinstance(found, Doubt):
            issue = found
        elif found.is_data_loss:
            issue = Risk.of(RiskCode.DATA_LOSS, RiskTopic.OTHER, found.origin)
        else:
            risk = Risk.of(RiskCode.BROKEN_LINK, RiskTopic.BROKEN_LINK, found.origin)
            issue = replace(risk, is_certain=found.is_certain, is_mild=True)
        cause = changes.get(issue.objects[0])
        yield replace(issue, script_line=change.line_of(cause.writes[-1]) if cause else 0)


def _may_matter(write: Write) -> bool:
    item = write.after.typed_object or write.before.typed_object
    return not (isinstance(item, Node | Pod | PodOwner) or write.is_unchanged)
