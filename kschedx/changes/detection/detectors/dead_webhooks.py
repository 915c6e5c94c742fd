"""Reports the webhooks that fail closed and cannot be called, since they refuse all they match.

Such a webhook is often what an uninstalled policy engine or ingress controller has left behind. The
simulation itself follows only the webhooks whose pods are not Ready, or go during a change.
"""

from collections.abc import Iterator, Sequence
from itertools import chain
from typing import NamedTuple

from kschedx.base.record import replace
from kschedx.changes.deploy.accounting import without_api_group
from kschedx.changes.detection.detectors.policies import is_simulated, risk_of_refused_request
from kschedx.changes.detection.result import ChangeResult
from kschedx.changes.verdicts.origin import ABOUT_ADMISSION, RiskOrigin
from kschedx.changes.verdicts.risk import Doubt, DoubtCode, Issue, Risk, RiskCode, RiskTopic
from kschedx.model.api.core import Service
from kschedx.model.api.selectors import may_match
from kschedx.model.api.webhooks import Webhook
from kschedx.model.api.workloads.workload import PodOwner
from kschedx.model.cluster.admission.webhooks import (
    namespace_named,
    webhooks_in,
    webhooks_without_endpoint,
    why_service_fails,
    why_unreachable,
)
from kschedx.model.cluster.wording.references import ObjectName
from kschedx.replay.apiserver.write import Deleted
from kschedx.rows.row import Label, Row
lazy from kschedx.changes.detection.admission_requests import SeenRequest, requests_of
lazy from kschedx.changes.detection.validators import Selectors, requests_in


class _DeadWebhook(NamedTuple):
    configuration: ObjectName
    webhook: Webhook
    why: str
    """A clause such as "its Service a/b does not exist"."""

    @property
    def rows(self) -> tuple[Row, ...]:
        text = f"if its software was uninstalled, {self.configuration} is left over, and can go"
        return (Row(Label.NOTE, text),)


def detect(change: ChangeResult) -> Iterator[Issue]:
    """Yield what such webhooks refuse, and each webhook whose Service the change takes away."""
    configured = [entry for entry in webhooks_in(change.before) if entry.webhook.fails_closed]
    if not configured:
        return
    written = {write.name for write in (*change.writes, *change.untracked_deletions)}
    dead = []
    for configuration, webhook in configured:
        name = ObjectName.of(configuration)
        if name in written:
            continue  # the change itself repairs or removes it
        if why := why_unreachable(webhook, change.before):
            dead.append(_DeadWebhook(name, webhook, why))
        else:
            yield from _lost_service(webhook, change)
    if dead and change.options.audit:
        yield from _audited(dead, change)
    elif dead:
        yield from _refused_requests(dead, change)


def _lost_service(webhook: Webhook, change: ChangeResult) -> Iterator[Risk]:
    """Yield a risk if the change deletes the Service of a webhook, or takes its port."""
    writes = (write for write in change.writes if write.name.kind == Service.kind_name)
    last = {write.name.key: write for write in writes}.get(webhook.service)
    if last is None or last.validation.refusals:
        return
    service = None if isinstance(last, Deleted) else last.after.typed_object
    if why := why_service_fails(webhook, service if isinstance(service, Service) else None):
        headline = f"webhook {webhook.name} would refuse every request that it matches"
        label = f"it fails closed, and after the change {why}"
        origin = RiskOrigin(last.name, headline, label, about=webhook.name)
        risk = Risk.of(RiskCode.BROKEN_LINK, RiskTopic.BROKEN_LINK, origin)
        yield replace(risk, script_line=change.line_of(last))


def _audited(dead: Sequence[_DeadWebhook], change: ChangeResult) -> Iterator[Risk]:
    scope = change.options.audit
    if scope is None or scope.objects is not None:
        return
    namespace = namespace_named(scope.namespace, change.before) if scope.namespace else None
    for each in dead:
        if namespace is None or may_match(each.webhook.namespace_selector, namespace.labels):
            headline = f"webhook {each.webhook.name} refuses every request that it matches"
            origin = RiskOrigin(
                each.configuration, headline, each.why, each.rows, about=each.webhook.name
            )
            yield Risk.of(RiskCode.BROKEN_LINK, RiskTopic.BROKEN_LINK, origin)


def _refused_requests(dead: Sequence[_DeadWebhook], change: ChangeResult) -> Iterator[Issue]:
    selectors = Selectors(change)
    records = (
        list(requests_of(record, change.before, is_scale=False, is_creation=True))
        for command in change.commands
        if (record := command.end.request.release_record)
    )
    for requests in chain(records, requests_in(change)):
        matches = (
            (each, seen)
            for seen in requests
            for each in dead
            # A dry run shows that the webhook answers, or is not asked.
            if not seen.is_answered and selectors.webhook_sees(each.webhook, seen)
            if not _is_left_to_simulation(each.webhook, seen, change)
        )
        if match := next(matches, None):
            each, seen = match
            is_certain = selectors.is_certain(each.webhook, seen) and not (
                each.webhook.match_conditions or _may_come_back(each.webhook, change)
            )
            yield _refusal(each, seen, change, is_certain=is_certain)


def _is_left_to_simulation(webhook: Webhook, seen: SeenRequest, change: ChangeResult) -> bool:
    """Return whether the simulation has dealt with the refusal of a controller's pod."""
    # The controller tries again, and the webhook's own pods may be about to start.
    may_start = seen.is_pod_of_controller and webhook in webhooks_without_endpoint(change.before)
    return may_start or is_simulated(seen, change)


def _may_come_back(webhook: Webhook, change: ChangeResult) -> bool:
    """Return whether the change writes the webhook's Service, or the workload that it lacks."""
    service = change.before.get(Service, webhook.service)
    lacks_only_pods = service is not None and not why_service_fails(webhook, service)
    for write in (write for write in change.writes if not write.is_unchanged):
        item = write.after.typed_object
        if isinstance(item, Service) and write.name.key == webhook.service:
            return True
        if service and lacks_only_pods and isinstance(item, PodOwner):
            has_labels = service.spec.selector.items() <= item.template.metadata.labels.items()
            if has_labels and item.namespace == service.namespace:
                return True
    return False


def _refusal(
    dead: _DeadWebhook, seen: SeenRequest, change: ChangeResult, *, is_certain: bool
) -> Issue:
    name = without_api_group(seen.write.name)
    verb = "would" if is_certain else "may"
    origin = RiskOrigin(
        name,
        f"the API server {verb} refuse {seen.subject}",
        f"the webhook {dead.webhook.name} fails closed, and {dead.why}",
        dead.rows,
        about=ABOUT_ADMISSION,
        cause=(dead.webhook.name, dead.why),
    )
    doubt = Doubt.of(origin, DoubtCode.MAY_BE_REFUSED)
    issue = risk_of_refused_request(seen, origin) if is_certain else doubt
    return replace(issue, script_line=change.line_of(seen.write))
