"""The base class of the reports on a simulated change, such as a rollout or a drain.

The "assessment" lists the change's risks and doubts, from which the verdict follows, such as
"Stuck" or "OK". A "row" is one labelled fact of the answer. The fields and `@published` properties
appear in JSON, except for the `Hidden` fields.

This class is not in `report.py`, so that `kschedx why` starts without importing `Assessment`.
"""

from typing import Final

from kschedx.advice.fixes import RejectedFix
from kschedx.changes.verdicts.assessment import Assessment
from kschedx.output.markers import Hidden, published
from kschedx.output.reports.report import Report
from kschedx.replay.simulate.effect import Effect
from kschedx.rows.row import Label, Row

_WARNING_LABELS: Final = (Label.THEN, Label.HARM, Label.UNSURE, Label.ASSUMES, Label.NOTE)


class SimulationReport(Report, kw_only=True):
    """The base class of reports about one simulated rollout, drain or node upgrade."""

    assessment: Assessment
    prediction: Hidden[str] = ""
    """A clause on what the change does. `message` uses it if the verdict is OK."""
    cause: str = ""
    """The part of the verdict that says why the rollout or drain gets stuck.

    If it completes, this names its worst risk, such as downtime.
    """
    symptom: Hidden[str] = ""
    """A clause that `cause` explains, such as "the new pod stays Pending"; may be empty."""
    rows: tuple[Row, ...] = ()
    """The facts that decide the verdict, the harm, and the doubts."""
    outlook: str = ""
    """Sentences on the state in which the change ends, such as "The 3 old pods keep serving."."""
    effects: tuple[Effect, ...] = ()
    """What happens to the Ready pods of each workload that the change touches, the worst first."""
    searched_for_fixes: Hidden[bool] = False
    """Whether kschedx searched for fixes because the rollout or drain gets stuck."""
    check_rows: Hidden[tuple[Row, ...]] = ()
    """Rows with the label Check, which say where to look if the search has found no fix."""
    rejected_fixes: tuple[RejectedFix, ...] = ()
    """One example of each kind of fix that is not offered, because it breaks a rule for fixes."""

    @published
    def message(self) -> str:
        """The verdict in one or two sentences. They begin with a word such as "OK" or "Stuck"."""
        return self.assessment.verdict_text(self.prediction)

    @property
    def reason(self) -> str:
        """The symptom and the cause, as one clause."""
        return ": ".join(filter(None, (self.symptom, self.cause)))


def is_warning(row: Row) -> bool:
    """Return whether a simulation's row is on a side effect, a further obstacle or a doubt."""
    if row.label is Label.PREEMPTION:
        # Such a row names victims, unless it is a detail on why a pod stays Pending.
        return not row.is_detail
    return row.label in _WARNING_LABELS
