"""Detects pods that start only if they get the same node as another user of their claim.

Only one node can attach a ReadWriteOnce volume. With real nodes, the simulation shows where the
pods go. So these conflicts are known only for a cluster that is made up from the manifests.
"""

from collections.abc import Iterator

from kschedx.base.words import inflect, noun_and_names
from kschedx.changes.deploy.target import CHANGED
from kschedx.changes.detection import suspects
from kschedx.changes.detection.facts import ClaimUsedTwice
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import NEXT_ROLLOUT, RiskOrigin
from kschedx.changes.verdicts.risk import Risk, RiskCode, RiskTopic


def detect(change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk for each workload and conflict. One fix cures all claims of a conflict."""
    for pods in change.new_pods:
        for conflict, claim_names in pods.claim_conflicts.items():
            key = f"{pods.name.namespace}/{min(claim_names)}"
            # A changed workload gets another `about`. Otherwise the same finding for the earlier
            # manifests (--base) would hide that this change starts a rollout.
            about = f"volume of {key}"
            if conflict.is_for_later:
                about = NEXT_ROLLOUT
            elif pods.target.difference == CHANGED:
                about = f"rollout with {about}"
            verb = inflect(len(claim_names), "is", "are")
            pronoun = inflect(len(claim_names), "it", "them")
            origin = RiskOrigin(
                pods.name,
                conflict.headline.format(pods.name),
                f"{noun_and_names('claim', claim_names)} {verb} ReadWriteOnce, "
                f"so only one node can use {pronoun}",
                (conflict.row,),
                facts=ClaimUsedTwice(conflict.sharers),
                suspect_fields=tuple(suspects.claim_name_fields(key)),
                about=about,
            )
            code = RiskCode.NO_ROLLOUT if conflict.is_for_later else RiskCode.STUCK
            yield Risk.of(code, RiskTopic.MAY_STOP, origin)
