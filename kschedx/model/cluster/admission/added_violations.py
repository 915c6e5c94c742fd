"""Tells whether Pod Security refuses pods for a setting that their template does not have.

Pod Security checks a pod after mutating admission. So a webhook that adds a hostPath volume gets
the pod refused, although its template passes. No edit of the template's own settings helps then.
"""

from typing import Final

from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.model.api.release import Release
from kschedx.model.api.workloads.workload import Workload
from kschedx.model.cluster.workloads.ownership import is_custom_workload
from kschedx.model.cluster.workloads.revisions import revisions_of
from kschedx.model.snapshot.admission.pod_security import (
    RULES,
    SecurityLevel,
    traits_of,
    violations_in,
)
from kschedx.model.snapshot.snapshot import Snapshot, key_of

_OLDEST_MINOR: Final = 30
"""The oldest supported release. A message that says "latest" may come from it."""


def are_violations_added(message: str, workload: Workload, snapshot: Snapshot) -> bool:
    """Return whether admission has added all that an error of Pod Security objects to.

    Return False if that is not known, as when the input lacks the template's security settings.
    """
    level = SecurityLevel.reported_in(message, Release())
    known_reasons = tuple(rule.reason for rule in RULES if rule.reason)
    reasons = violations_in(message).split(", ")
    if level is None or not all(reason.startswith(known_reasons) for reason in reasons):
        return False
    if is_custom_workload(workload.kind_name):  # its own controller may add the setting
        return False
    # The message may be about an earlier template. A pod's name tells its ReplicaSet.
    revisions = revisions_of(workload, snapshot)
    named = [each for each in revisions if each.owns_pods and f'"{each.name}-' in message]
    before = snapshot.before_changes or snapshot
    stored = before.get(type(workload), key_of(workload)) or workload
    return _is_known_to_pass(stored, level, before) and all(
        _is_known_to_pass(item, level, snapshot) for item in (workload, *(named or revisions))
    )


def _is_known_to_pass(item: Object, level: SecurityLevel, snapshot: Snapshot) -> bool:
    """Return whether the input has the settings of a template, and the level allows them."""
    traits = traits_of(item, snapshot)
    if traits is None or snapshot.unknown_fields_of(item):
        return False
    oldest = replace(level, minor=min(level.minor, _OLDEST_MINOR))
    return not (level.rules_violated_by(traits) or oldest.rules_violated_by(traits))
