"""Makes a change to a CronJob's pod template visible, even if it is in a field that kschedx drops.

kschedx's types have only the fields that affect scheduling, and lack others such as `hostPID` and
`envFrom`. A CronJob that changes only in such fields must still differ from the stored one, or its
next run would not be tested. So its template gets their names in the fact `changed_fields`.
"""

from kschedx.model.api.change import as_revision
from kschedx.model.api.facts import NO_FACTS
from kschedx.model.api.meta import with_facts
from kschedx.model.api.pod import PodTemplate
from kschedx.model.api.workloads.workload import (
    PodOwner,
)
from kschedx.model.snapshot.admission.pod_security import template_in, traits_of
from kschedx.model.snapshot.admission.stored_template import changed_fields
from kschedx.model.snapshot.admission.unread_fields import (
    describe_added_settings,
    with_start_in_template,
)
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.objects.version import Knowledge
from kschedx.replay.apiserver.proposal import Proposal


def with_marked_template(new: PodOwner, proposal: Proposal, cluster: Snapshot) -> PodOwner:
    """Return the CronJob `new`, with a template that equals the stored one only if nothing changes.

    `proposal` is the write that has produced `new`, and has the stored CronJob.
    """
    old = proposal.before.typed_object
    if not isinstance(old, PodOwner):
        return with_start_in_template(new, cluster, is_draft=proposal.may_replace_variables)
    fields = _changed_fields(old, new, proposal, cluster)
    if not fields and _without_marks(new.template) == _without_marks(old.template):
        return new.with_template(old.template)
    new = with_start_in_template(new, cluster, is_draft=proposal.may_replace_variables)
    if not fields:
        return new
    # The earlier names stay, so that a second change of a field shows too.
    earlier_fields = old.template.metadata.facts.changed_fields
    return new.with_template_facts(changed_fields=(*earlier_fields, *fields))


def _changed_fields(
    old: PodOwner, new: PodOwner, proposal: Proposal, cluster: Snapshot
) -> list[str]:
    """Return the names of the fields in which the two pod templates are known to differ."""
    if proposal.known_fields is not Knowledge.SNAPSHOT_ONLY or proposal.manifest is None:
        before = template_in(old, proposal.before.document) or {}
        after = template_in(new, proposal.after.document) or {}
        return changed_fields(before, after)
    # A snapshot file lacks the dropped fields. It has only facts that summarize some of them.
    if added := describe_added_settings(old, new, cluster):
        return [added]
    # The manifest may also remove a setting that Pod Security admission requires.
    if traits_of(old, cluster) != traits_of(new, cluster):
        return ["security settings"]
    return []


def _without_marks(template: PodTemplate) -> PodTemplate:
    """Return a template without what kschedx has added in an earlier write."""
    return with_facts(as_revision(template), NO_FACTS)
