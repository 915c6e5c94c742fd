"""The fixes for a workload whose pods are refused because an admission webhook does not answer.

With the failurePolicy Fail, the API server refuses every pod for which it cannot call the webhook.
The advice is to repair the webhook, to bypass it for a while, or to delete the configuration of one
that was uninstalled. These are manual steps, which kschedx does not test in a simulation.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from kschedx.advice.edits.manual import ManualStep
from kschedx.advice.kubectl import checks
from kschedx.advice.kubectl.checks import Check
from kschedx.advice.kubectl.diffs import field_diff
from kschedx.advice.remedies.diagnosis_steps.workloads.refusals import unblocking_step
from kschedx.advice.remedy_kinds import RemedyKind
from kschedx.base.words import join_names
from kschedx.diagnosis.diagnoses.workloads.refusals import (
    WebhookFails,
    recorded_refusal,
)
from kschedx.diagnosis.evidence import Evidence
from kschedx.model.api.core import Service
from kschedx.model.api.pod import Pod
from kschedx.model.cluster.admission.webhooks import (
    ConfiguredWebhook,
    service_pods,
    webhooks_named,
    webhooks_of_service,
)
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.cluster.status.needs import Need
from kschedx.model.cluster.wording.command_line import (
    CommandLine,
    join_commands,
)
from kschedx.model.cluster.wording.printed_commands import compact_json, kubectl
from kschedx.rows.row import Label, Row


def webhook_fails_steps(diagnosis: WebhookFails, evidence: Evidence) -> Iterator[ManualStep]:
    """Yield the ways past an admission webhook that the API server cannot call."""
    need = next(diagnosis.needs(evidence), None)
    return webhook_steps(diagnosis.name, need, recorded_refusal(evidence), evidence)


_Configurations = dict[tuple[str, str], list[str]]
"""The names of webhooks, by the (lowercase kind, name) of the object that configures them."""

_BYPASS_WARNING: Final = (Row(Label.HARM, "pods that are created meanwhile bypass the webhook"),)


def webhook_steps(
    name: str, need: Need | None, recorded: ReportedMessage | None, evidence: Evidence
) -> Iterator[ManualStep]:
    """Yield the ways past the failing webhook `name`, and past all others with the same Service.

    `need.name` is the "namespace/name" of the webhook's Service. `need` is None if no Service is
    known. `recorded` is the error that the workload's controller reports, if any.
    """
    service = need.name if need else ""
    configurations = _group_by_configuration(_blocking_webhooks(name, service, evidence))
    ignore_command = join_commands(_ignore_failure_commands(configurations))
    error = classify_call_error(recorded)
    check = _webhook_check(need, configurations, error)
    names = join_names([configuration for _, configuration in configurations])
    where = f" in {names}" if len(configurations) > 1 else ""

    if need and evidence.find_actor(need).includes_waiting_pod:
        # The refused pods are the webhook's own, so it cannot recover by itself.
        action = f"Set the webhook's failurePolicy to Ignore{where} until its pod is Ready"
        yield unblocking_step(action, _BYPASS_WARNING, ignore_command).with_check(check)
    elif need and configurations and _is_left_over(need, evidence):
        action = f"Delete {names} if the webhook's program was uninstalled, or else reinstall it"
        note = Row(Label.NOTE, f"Service {service} selects no pod")
        harm = Row(Label.HARM, "new pods are no longer checked or changed by it")
        deletions = (kubectl("delete", *kind_and_name) for kind_and_name in configurations)
        yield unblocking_step(action, (harm, note), join_commands(deletions))
    elif configurations:
        yield unblocking_step(error.remedy).with_check(check)
        action = f"Set its failurePolicy to Ignore{where} until it answers again"
        yield unblocking_step(action, _BYPASS_WARNING, ignore_command, remedy=RemedyKind.RELAX_RULE)
    else:
        # It is not known which object configures the webhook, so there is no command.
        action = (
            f"{error.remedy}, or meanwhile let it skip namespace {evidence.pod.namespace} "
            "or set its failurePolicy to Ignore"
        )
        path = f"webhooks[{name or '*'}].failurePolicy"
        diff = field_diff("Its configuration", path, "Fail", "Ignore")
        yield unblocking_step(action, _BYPASS_WARNING, diff=diff).with_check(check)


def _blocking_webhooks(name: str, service: str, evidence: Evidence) -> list[ConfiguredWebhook]:
    """Return the webhooks that the pods have to get past; none if it is unclear which is meant."""
    with_service = webhooks_of_service(service, evidence.pod, evidence.snapshot)
    if len(with_service) > 1:
        return with_service
    with_name = webhooks_named(name, evidence.snapshot)
    return [] if len(with_name) > 1 else with_name


def _webhook_check(need: Need | None, configurations: _Configurations, error: CallError) -> Check:
    """Return the read-only command that shows most about why the call fails."""
    if error.look_for and len(configurations) == 1:
        return checks.manifest(*next(iter(configurations)), error.look_for)
    if error.look_for:
        return checks.webhooks("the configuration that has it")
    if need:
        namespace, _, service = need.name.partition("/")
        return Check(kubectl("describe", "service", service, "-n", namespace), "its Endpoints")
    if configurations:
        return checks.manifest(*next(iter(configurations)), "the address in its clientConfig")
    return checks.webhooks("its Service")


def _group_by_configuration(webhooks: Sequence[ConfiguredWebhook]) -> _Configurations:
    configurations: _Configurations = {}
    for configuration, webhook in webhooks:
        key = configuration.kind_name.lower(), configuration.name
        configurations.setdefault(key, []).append(webhook.name)
    return configurations


def _ignore_failure_commands(configurations: _Configurations) -> Iterator[CommandLine]:
    """Yield a command for each configuration, which sets its webhooks' failurePolicy to Ignore."""
    for kind_and_name, webhook_names in configurations.items():
        webhooks = [{"name": name, "failurePolicy": "Ignore"} for name in webhook_names]
        yield kubectl("patch", *kind_and_name, "-p", compact_json({"webhooks": webhooks}))


def _is_left_over(need: Need, evidence: Evidence) -> bool:
    """Return whether the webhook's Service has neither a pod nor a workload behind it."""
    snapshot = evidence.snapshot
    service = snapshot.get(Service, need.name)
    if (
        service is None
        or not service.spec.selector
        or not snapshot.was_read(Pod, service.namespace)
    ):
        return False
    return not service_pods(need.name, snapshot) and evidence.find_actor(need).program is None


class CallError(NamedTuple):
    """One way in which the API server's call to a webhook fails, and what helps against it."""

    phrases: tuple[str, ...]
    """The known phrases of an error message that show it, as `event_phrases.PHRASES` has them.

    A saved snapshot keeps these phrases too.
    """
    remedy: str
    """The instruction for the user."""
    look_for: str = ""
    """What to look for in the webhook's configuration; empty if its Service says more."""


_CALL_ERRORS: Final = (
    CallError(
        ("x509:",),
        "Renew the webhook's certificate and its caBundle, and restart its pods",
        "its caBundle, and the tool that manages it",
    ),
    CallError(
        ('no endpoints available for service "{}"',),
        "Repair that webhook, so that its Service has a Ready pod",
    ),
    CallError(
        ("not found",),
        "Restore the webhook's Service, or remove the webhook",
        "the Service in its clientConfig, and the tool that manages it",
    ),
    CallError(
        ("deadline exceeded", "i/o timeout", "timed out", "TLS handshake timeout"),
        "Repair that webhook, or the firewall that blocks the API server",
    ),
)

_UNKNOWN_ERROR: Final = CallError((), "Repair that webhook")


def classify_call_error(report: ReportedMessage | None) -> CallError:
    """Return how the call has failed according to a controller's report, or a general error."""
    phrases = {phrase.template for phrase in report.known_phrases} if report else set()
    return next(
        (error for error in _CALL_ERRORS if phrases.intersection(error.phrases)), _UNKNOWN_ERROR
    )
