"""A snapshot keeps the name and the amounts of an exceeded quota, and nothing beside them."""

import pytest

from kschedx.base.credentials import without_credentials
from kschedx.model.cluster.status.events import ReportedMessage
from kschedx.model.ecosystem.event_phrases import Meaning, only_phrases

AMOUNTS = "requested: requests.cpu=1100m, used: requests.cpu=43950m, limited: requests.cpu=44"
AZURE = "Current Limit: 340, Current Usage: 336, (Minimum) New Limit Required: 352"
GOOGLE = "Quota 'PREEMPTIBLE_NVIDIA_A100_GPUS' exceeded. Limit: 8.0 in region europe-west4"


@pytest.mark.parametrize(
    ("message", "figures"),
    [
        (
            f'pods "web-1" is forbidden: exceeded quota: compute, {AMOUNTS}',
            f"exceeded quota: compute, {AMOUNTS}",
        ),
        (f"Instance 'gke-a-1' of project acme creation failed: {GOOGLE}.", GOOGLE),
        (
            "Quota 'N2_CPUS' exceeded.  Limit: 24.0 globally.",
            "Quota 'N2_CPUS' exceeded. Limit: 24.0 globally",
        ),
        (
            "exceeding approved\n standardNCADSA100v4Family Cores quota. Additional details - "
            f"Location: westeurope, {AZURE}. Submit a request at https://aka.ms/x?id=1234",
            f"approved standardNCADSA100v4Family Cores quota {AZURE}",
        ),
    ],
)
def test_saved_message_is_quoted_with_the_figures(message: str, figures: str) -> None:
    saved = ReportedMessage.of("Failed", only_phrases(message))

    assert (saved.quote, saved.meaning, saved.is_verbatim) == (figures, Meaning.QUOTA, False)


@pytest.mark.parametrize(
    "template",
    [
        "Quota '{}' exceeded. Limit: 1.0",
        "Quota 'CPUS' exceeded. Limit: 1.0 in region {}",
        "approved {} Cores quota. Current Limit: 1",
        "approved Total Regional Cores quota. {} Current Limit: 1",
        "approved Total Regional Cores quota. Current Limit: 1, {}: 2",
        "exceeded quota: q, requested: cpu={}, used: cpu=1, limited: cpu=1",
        "exceeded quota: q, requested: cpu=1, used: cpu=1, limited: cpu=1,token={}",
    ],
)
@pytest.mark.parametrize("secret", ["hunter2", "JBSWY3DPEHPK3PXPJBSWY3DPEHPK3PXP", "a1B2c3D4e5F6"])
def test_other_text_in_the_place_of_a_figure_is_not_saved(template: str, secret: str) -> None:
    assert secret not in only_phrases(template.format(secret))


def test_name_of_a_quota_is_no_credential_only_in_its_sentence() -> None:
    assert without_credentials(GOOGLE) == GOOGLE
    assert without_credentials("use PREEMPTIBLE_NVIDIA_A100_GPUS") == "use [hidden]"


def test_redaction_keeps_only_the_amounts_of_common_resources() -> None:
    both = "acme.example/fpga=1,pods=2"
    message = f"exceeded quota: team, requested: {both}, used: {both}, limited: {both}"
    redacted = only_phrases(message, with_names=False)

    assert redacted == "exceeded quota: ..., requested: pods=2, used: pods=2, limited: pods=2"
    assert only_phrases(redacted, with_names=False) == redacted
    assert only_phrases(GOOGLE, with_names=False) == "quota"
