"""The pods that are created and get a node, but cannot start there."""

from collections.abc import Iterator

from kschedx.risks.origin import RiskOrigin
from kschedx.risks.risk import Risk, RiskCode, RiskTopic
from kschedx.safety.manifests.context import ManifestAnalysis
from kschedx.safety.manifests.new_pods import FILLED_IN_LATER, wanted_pods
from kschedx.safety.pod_counts import pods_would_not
from kschedx.safety.written import wrong_units


def unstartable_pods(analysis: ManifestAnalysis) -> Iterator[Risk]:
    """Yield the pods without a volume, a network or an object, and limits of a few bytes."""
    yield from wrong_units(analysis.applied)
    for target, lacks in analysis.new_pods.never_started:
        wanted, (need, why) = wanted_pods(analysis.new_pods.applied, target), lacks[0]
        origin = RiskOrigin(
            target.shown,
            pods_would_not(len(lacks), wanted, target.shown, "start"),
            why,
            about="obstacle",
            amount=len(lacks),
            blames_other_object=True,
        )
        topic = RiskTopic.UNFILLED_VALUE if need in FILLED_IN_LATER else RiskTopic.CANNOT_START
        yield Risk.of(RiskCode.STUCK, topic, origin)
