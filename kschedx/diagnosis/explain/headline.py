"""The choice of the one or two facts that a headline has."""

from kschedx.diagnosis.explain.leads.lead import Lead
from kschedx.model.cluster.statements import Statement


def headline(
    cause: Statement, lead: Lead | None, second_cause: str, *, is_declared: bool, nodes_differ: bool
) -> tuple[Statement, ...]:
    """Return the symptom, and the deepest cause behind it or else the second cause.

    `lead` is the decisive one, and `is_declared` says whether the diagnosis declares its need.
    """
    if lead is None or (is_declared and lead.code == "actor-unknown"):  # the cause says as much
        second = Statement(second_cause, is_replayed=True)
        return (cause, second) if second_cause else (cause,)
    deepest, root = lead.deepest, lead.chain[-1]
    if root is not deepest:  # the root is a whole diagnosis, which leaves little room
        fault = Statement(f"{deepest.message} because {root.message}", root.source)
        return Statement(lead.wanted), fault
    # Such a cause would not say what the actor has to do with the pod.
    if lead.wanted and (nodes_differ or not is_declared):
        return Statement(lead.wanted), deepest.statement
    return (cause, deepest.statement) if cause.text else (deepest.statement,)
