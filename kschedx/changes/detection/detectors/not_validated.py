"""Raises a doubt for each write without evidence that the API server accepts it."""

from collections.abc import Iterator
from typing import Final

from kschedx.base.record import replace
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.snapshot.served_api import needs_definition
from kschedx.model.snapshot.snapshot import Snapshot
from kschedx.replay.apiserver.evidence import Evidence, evidence_of
from kschedx.replay.apiserver.write import Write, accepted_requests
from kschedx.rows.row import Label, Row

ABOUT_VALIDATION: Final = "validation"
"""The value of `RiskOrigin.about` for these doubts."""


def detect(change: ChangeResult) -> Iterator[Doubt]:
    """Yield the doubts. `check` reports those with the same cause together."""
    for write in accepted_requests(change.writes):
        if evidence_of(write) is not Evidence.NONE or write.dry_run.doubt:
            continue
        name = without_api_group(write.name)
        why = write.validation.why_untested or _describe_missing_definition(write)
        origin = RiskOrigin(
            name,
            f"the API server may refuse {name}",
            why,
            (Row(Label.CHECK, _how_to_validate(write, change.before)),),
            about=ABOUT_VALIDATION,
            cause=(why,),
        )
        doubt = Doubt.of(origin, DoubtCode.NOT_VALIDATED, is_about_outcome=False)
        yield replace(doubt, script_line=change.line_of(write))


def _describe_missing_definition(write: Write) -> str:
    if not write.after.document:
        return "the stored object was not read, so the patch is not validated"
    if not needs_definition(api_version := str(write.after.document.get("apiVersion"))):
        return f"kschedx does not know its fields in {api_version}"
    return "the CustomResourceDefinition was not read"


def _how_to_validate(write: Write, cluster: Snapshot) -> str:
    if cluster.is_from_api_server:
        return (
            "ask the API server: give kschedx the option --dry-run=server, as a user who may write"
        )
    is_custom = needs_definition(str(write.after.document.get("apiVersion")))
    if write.validation.why_untested or not is_custom:
        return "ask the live cluster: leave out -f, and add --dry-run=server"
    return "name a file or folder that has the definition with --definitions"
