"""Builds the doubts about the traffic of a Service, which are reported at its manifest."""

from typing import Final

from kschedx.changes.detection import suspects
from kschedx.changes.verdicts.doubt_subject import DoubtSubject
from kschedx.changes.verdicts.origin import RiskOrigin, SuspectField
from kschedx.changes.verdicts.risk import Doubt, DoubtCode
from kschedx.model.api.core import Service, ServicePort
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.model.snapshot.field_path import Where

ABOUT_TRAFFIC: Final = "traffic"
"""The value of `RiskOrigin.about` for an issue that is reported at the Service."""


def port_field(port: ServicePort) -> SuspectField:
    """Return the field of the Service's manifest that has this port's targetPort."""
    return SuspectField(("spec", "ports", Where(("port",), str(port.port)), "targetPort"))


def service_doubt(
    service: Service, what: str, why: str = "", *fields: SuspectField, subject: DoubtSubject
) -> Doubt:
    """Return a doubt whose headline is the Service's name, followed by `what`.

    `fields` are the fields that may be at fault, apart from the selector.
    """
    name = ObjectName.of(service)
    all_fields = (*fields, *suspects.fields_at("spec.selector"))
    origin = RiskOrigin(name, f"{name} {what}", why, suspect_fields=all_fields, about=ABOUT_TRAFFIC)
    return Doubt.of(origin, DoubtCode.TRAFFIC, is_about_outcome=False, details=subject)
