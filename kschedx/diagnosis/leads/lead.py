"""Defines `Lead`, a finding on whose fault it is that a pod is stuck.

A diagnosis says what blocks a pod: "it needs a volume". A lead adds why that lasts: "the
provisioner keeps crashing". The component that should provide what the pod needs is called its
"actor". A broken actor is diagnosed in turn, so leads form a chain through `because`: actor, its
diagnosis, the next actor. The "headline" is an answer's first sentence.
"""

from __future__ import annotations

from functools import cached_property

from kschedx.base.record import Record, replace
from kschedx.diagnosis.forecasts.outlook import Outlook
from kschedx.diagnosis.leads.certainty import Certainty
from kschedx.model.api.meta import Object
from kschedx.model.cluster.status.needs import Need, NeedKind
from kschedx.model.cluster.wording.statements import Origin, Statement, StatementKind
from kschedx.rows.row import Row
lazy from kschedx.diagnosis.diagnoses.diagnosis import Diagnosis
lazy from kschedx.diagnosis.evidence import Evidence
lazy from kschedx.diagnosis.leads.actors import Actor
lazy from kschedx.diagnosis.meant_values import MeantValue


class LeadFacts(Record):
    """The objects that a lead is about, for proposing fixes. Which are set depends on its code."""

    evidence: Evidence
    item: Object | None = None
    """The object that is at fault, or that reports the fault."""
    node: str = ""
    actor: Actor | None = None
    actor_diagnosis: TracedDiagnosis | None = None
    """Why the actor's pod is Pending, or why it has none."""
    meant_value: MeantValue | None = None
    """A wrong value in the pod's spec, with the value that was probably meant."""
    has_scheduled_new_pod: bool = False
    """Whether a pod of the new revision has got a node."""


class Lead(Record):
    """A fact that may be behind a diagnosis, such as the broken agent that a pod waits for."""

    code: str
    """The kind of lead, such as "actor-broken", or the diagnosis of a broken actor."""
    subject: str
    """The object or program, such as "DaemonSet kube-system/cilium"."""
    message: str
    """What is the matter with the subject, as a clause."""
    certainty: Certainty
    because: tuple[Lead, ...] = ()
    """The leads behind this one."""
    need: NeedKind | None = None
    """What the subject should provide; None if the lead comes from a comparison or a Warning."""
    source: Origin | None = None
    """The field that reports `message`; None if it is derived."""
    rows: tuple[Row, ...] = ()
    """The lines that the lead adds to the answer. Without any, only --details lists the lead."""
    is_in_headline: bool = False
    """Whether the lead is sure and important enough for the answer's first sentence."""
    subject_key: str = ""
    """The subject as "namespace/name", if it is a pod or can own pods."""
    need_clause: str = ""
    """The clause that stands for the diagnosis in the headline, such as "it needs a new node"."""
    outlook: Outlook | None = None
    """What happens if nobody acts. It replaces the outlook of the diagnosis."""
    facts: LeadFacts | None = None
    """The objects that the lead is about; None for a mere remark, which calls for no action."""
    state_text: str = ""
    """`message` without its subject, such as "keeps crashing".

    It is set only if the actor has the same name as the need, as an autoscaler does.
    """

    @property
    def statement(self) -> Statement:
        return Statement(self.message, self.source)

    @property
    def kind(self) -> StatementKind:
        """What `message` rests on. `certainty` says whether it has to do with the diagnosis."""
        return self.statement.kind

    @property
    def chain(self) -> tuple[Lead, ...]:
        """This lead and those behind it, as far as they are sure enough for a headline."""
        for reason in self.because:
            if reason.is_in_headline:
                return self, *reason.chain
        return (self,)

    @property
    def deepest_actor_lead(self) -> Lead:
        """The last lead of the chain that is about an actor, or else this one."""
        return next((lead for lead in reversed(self.chain) if lead.need), self)

    @property
    def next_actor_lead(self) -> Lead | None:
        """The lead about what this lead's broken actor waits for in turn; None if there is none."""
        leads = (lead for diagnosis in self.because for lead in diagnosis.because)
        return next((lead for lead in leads if lead.is_in_headline or lead.need), None)

    def without_facts(self) -> Lead:
        """Return the lead without `facts`, so that a report does not keep the cluster in memory."""
        return replace(self, facts=None, because=tuple(map(Lead.without_facts, self.because)))


class TracedDiagnosis(Record, dict=True):
    """A diagnosis with the leads behind it."""

    evidence: Evidence
    diagnosis: Diagnosis
    needs: tuple[Need, ...]
    """What the diagnosis says that the pod waits for."""
    leads: tuple[Lead, ...]

    @cached_property
    def decisive_lead(self) -> Lead | None:
        """The lead that the answer's first sentence is about; None if no lead is sure enough."""
        return next((lead for lead in self.leads if lead.is_in_headline), None)

    @property
    def is_stuck(self) -> bool:
        """Whether a lead shows that waiting does not help, whatever the replay forecasts."""
        return self.decisive_lead is not None and bool(self.decisive_lead.outlook)
