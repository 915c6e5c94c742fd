"""Words the evidence that the API server accepts the writes of a change, for --details."""

from collections.abc import Iterator, Sequence
from typing import Final

from kschedx.base.words import join_few_names
from kschedx.replay.apiserver.evidence import Evidence, WriteEvidence
from kschedx.rows.row import Label, Row

_TESTS: Final = frozendict() | {
    Evidence.DRY_RUN: "by a dry run of the API server",
    Evidence.DEFINITION: "against the definition of the kind",
    Evidence.STORED_OBJECT: "only against the stored object",
}


def evidence_rows(writes: Sequence[WriteEvidence]) -> Iterator[Row]:
    """Yield a row for each sort of evidence. A write without any has a doubt instead."""
    for evidence, how in _TESTS.items():
        if names := [str(each.object) for each in writes if each.evidence is evidence]:
            yield Row(Label.EVIDENCE, f"validated {how}: {join_few_names(names)}", is_detail=True)
