"""What `kubectl rollout restart` and `kubectl rollout undo` mean by the document that they write.

The document does not show it. The restart's annotation looks like any other, and a template from a
snapshot file lacks the fields in which two revisions may differ.
"""

from typing import Final

from kschedx.base.record import Record
from kschedx.model.api.facts import RestoredRevision
from kschedx.model.api.meta import with_facts
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.workloads.workload import RESTARTED_AT


class RolloutIntent(Record, kw_only=True):
    """The purpose of an edit of a pod template. No manifest can state one."""

    is_restart: bool = False
    revision: str = ""
    """The revision that the edit restores, if the input lacks some fields of its template."""

    def mark(self, template: PodTemplate) -> PodTemplate:
        """Return a written template with the facts that follow from the edit."""
        if self.is_restart:
            template = with_facts(
                template, restart=template.metadata.annotations.get(RESTARTED_AT, "")
            )
        if self.revision:
            template = with_facts(template, restored_revision=RestoredRevision(self.revision))
        return template


NO_INTENT: Final = RolloutIntent()


def next_restart_time(*templates: PodTemplate) -> str:
    """Return a value for the restart's annotation that none of the templates has.

    kubectl writes the current time. Any other new value has the same effect.
    """
    earlier = (template.metadata.annotations.get(RESTARTED_AT, "") for template in templates)
    return f"{max(earlier, key=len)} later".lstrip()
