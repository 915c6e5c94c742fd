"""The diagnosis for a spread rule that asks for more domains than the cluster has."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar, Self

from kschedx.api.words import agree, format_count
from kschedx.engine.causes.neighbours import SkewTooLarge
from kschedx.explain.diagnoses.diagnosis import Diagnosis
from kschedx.explain.diagnoses.neighbours.scope import alone_on, domain_noun
from kschedx.explain.evidence import Evidence
from kschedx.explain.remark import Remark, remark
from kschedx.fixes.edits.edit import Edits
from kschedx.fixes.edits.placement import LowerMinDomains


class TooFewDomains(Diagnosis):
    """A topology spread constraint of the pod has a minDomains above the number of zones or nodes.

    Until there are that many, each zone or node may have at most maxSkew matching pods.
    """

    code: ClassVar[str] = "too-few-domains"
    helps: ClassVar[str] = "Add a node in a new zone, or lower minDomains."

    topology_key: str
    domain_count: int
    min_domains: int
    max_skew: int

    @classmethod
    def recognize(cls, evidence: Evidence) -> Self | None:
        for skew in alone_on(SkewTooLarge, evidence).values():
            if skew.domains < skew.min_domains:
                return cls(skew.topology_key, skew.domains, skew.min_domains, skew.max_skew)
        return None

    def reason(self, evidence: Evidence) -> str:
        wanted = format_count(self.min_domains, domain_noun(self.topology_key))
        exist = f"{agree(self.domain_count, 'is', 'are')} only {self.domain_count}"
        return f"its spread rule asks for {wanted}, and there {exist}"

    def story(self, evidence: Evidence) -> Iterator[str]:
        word, most = domain_noun(self.topology_key), format_count(self.max_skew, "pod")
        yield f"With fewer {word}s than minDomains, each {word} may have at most {most} (maxSkew {self.max_skew})."
        yield f"Every {word} that could take the pod has reached that number."

    def edits(self, evidence: Evidence) -> Iterator[Edits]:
        yield (LowerMinDomains(self.topology_key, self.min_domains, max(1, self.domain_count)),)

    @classmethod
    def remarks(cls, evidence: Evidence) -> Iterator[Remark]:
        skews = {cause.topology_key: cause for cause in evidence.causes.examples(SkewTooLarge)}
        for key, skew in skews.items():
            if skew.domains < skew.min_domains:
                yield remark(
                    "too-few-domains",
                    f"the nodes have {format_count(skew.domains, 'domain')} of {key}, but "
                    f"minDomains is {skew.min_domains}, so the minimum counts as 0; a node in "
                    "another domain would change that",
                    topology_key=key,
                    domain_count=skew.domains,
                    min_domains=skew.min_domains,
                )
