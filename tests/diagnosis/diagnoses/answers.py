"""The answer about a small cluster, and its advice."""

from kschedx.base.record import replace
from kschedx.model.api.meta import Object
from kschedx.output.reports.explanation import Explanation
from tests.builders import snapshot
from tests.diagnosis.diagnoses.placed_pods import NOW, explained

ROLE = "node-role.kubernetes.io/control-plane"


def answer(*objects: Object) -> Explanation:
    return explained(replace(snapshot(*objects), taken_at=NOW))


def advice(found: Explanation) -> list[str]:
    assert found.fixes is not None
    return [fix.text for fix in found.fixes.items]
