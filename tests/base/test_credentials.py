"""Tokens are hidden by their shape. The formats are those that gitleaks documents."""

import random
import string

import pytest

from kschedx.base.credentials import without_credentials

MIXED = string.ascii_letters + string.digits
URL_SAFE = MIXED + "-_"
LOWER = string.ascii_lowercase + string.digits
HEX = "0123456789abcdef"
FORMATS = [
    ("AKIA", string.ascii_uppercase + "234567", 16),
    ("AIza", URL_SAFE, 35),
    ("abc8Q~", URL_SAFE + "~.", 34),
    ("dapi", HEX, 32),
    ("dop_v1_", HEX, 64),
    ("dp.pt.", LOWER, 43),
    ("ghp_", MIXED, 36),
    ("github_pat_", MIXED, 82),
    ("glpat-", URL_SAFE, 20),
    ("gldt-", URL_SAFE, 20),
    ("glrt-", URL_SAFE, 20),
    ("glc_", MIXED + "+/", 40),
    ("hf_", string.ascii_letters, 34),
    ("hvs.", URL_SAFE, 95),
    ("s.", LOWER, 24),
    ("npm_", LOWER, 36),
    ("pul-", HEX, 40),
    ("pypi-AgEIcHlwaS5vcmc", URL_SAFE, 60),
    ("rubygems_", HEX, 48),
    ("SG.", URL_SAFE + ".", 66),
    ("sha256~", URL_SAFE, 43),
    ("sk-ant-api03-", URL_SAFE, 95),
    ("sk_live_", MIXED, 24),
    ("xapp-1-", LOWER + "-", 60),
    ("xoxb-", MIXED + "-", 50),
    ("https://hooks.slack.com/services/", MIXED + "/", 44),
    ("curl -u admin:", LOWER, 12),
    ("-----BEGIN RSA " + "PRIVATE KEY-----\n", MIXED + "/\n", 200),
    ("", URL_SAFE, 64),
    ("A3T", string.ascii_uppercase + "234567", 17),
    ("sc_" + "client.key1.acc-" + "a1b2c3d4e5.", LOWER + "/=", 30),
    ("1234567890123456" + "|", LOWER, 27),
    ("FLWPUBK" + "_TEST-", HEX, 32),
    ("sat." + "a" * 22 + "." + "b" * 24 + ".", LOWER, 20),
    ("ey" + "a" * 17 + ".ey", LOWER, 20),
    ("ZXlK" + "aGJHY2lPaU", LOWER + "\n", 80),
    ("EA" + "AA", LOWER + "-", 22),
    ("'secret_key' => ", LOWER, 12),
    ("Authorization: Token ", string.ascii_letters, 12),
    ("Authorization: 1", LOWER, 12),
    ("Authorization:Basic\t", LOWER, 8),
    ("ico" + "-", LOWER, 32),
    ("tk-us" + "-", URL_SAFE, 48),
    ("LT" + "AI", LOWER, 20),
    ("curl -uadmin:", LOWER, 12),
    ("fo1" + "_", LOWER + "-", 43),
    ("sk-" + "proj-", LOWER + "-", 124),
    ("X-Auth-Key:  ", LOWER, 12),
    ('curl -H "Key: ', LOWER, 12),
    ("Authorization: API-TOKEN ", LOWER, 12),
]


@pytest.mark.parametrize(("prefix", "alphabet", "length"), FORMATS)
def test_token_is_hidden(prefix, alphabet, length):
    draw = random.Random(prefix)
    for _ in range(20):
        token = "".join(draw.choices(alphabet, k=length))

        shown = without_credentials(f"the request with {prefix}{token} was rejected")

        assert not [at for at in range(length - 5) if token[at : at + 6] in shown], shown


# In lower case and short, so that only its prefix gives a token away.
DISTINCT = """
    xoxa- xoxb- xoxp- xapp-1- glpat- gldt- glrt- glptt- glcbt- glffct- glft- glimt- gloas- glsoat-
    glagent- glc_ GR1348941 AIza sha256~ hvb. hvs. sk_test_ rk_live_ sk_prod_ sk-ant- dp.pt. dt0c01.
    sq0atp- sq0csp- PMAK- HRKU- pscale_tkn_ sntrys_ sntryu_ xkeysib- sm_aat_ sm_pat_ sm_sat_
    FLWSECK-
    fio-u- duffel_live_ pypi-AgE
"""
SHORT = ("SG.", "A3-abcdef-ghijk-", "dapi", "pul-", "p8e-", "s-s4t2ud-", "s-s4t2af-", "v1.0-", "s.")


@pytest.mark.parametrize("before", [" ", ".", "-", "_", "/"])
@pytest.mark.parametrize("prefix", DISTINCT.split())
def test_token_with_a_distinct_prefix_is_hidden_wherever_it_begins(prefix, before):
    shown = without_credentials(f"bad login{before}{prefix}qwertzuiop")

    assert shown == f"bad login{before}[hidden]"


@pytest.mark.parametrize("prefix", SHORT)
def test_token_with_a_short_prefix_is_hidden_at_the_start_of_a_word(prefix):
    assert without_credentials(f"bad {prefix}{'qwertzui' * 3} here") == "bad [hidden] here"


@pytest.mark.parametrize(
    "name",
    [
        "web-7d9f8b6c54-x2k9q",
        "pvc-40270b0e-bd29-5315-b9f0-55a38bcfe0d2",
        "registry.example/app@sha256:" + "ab12" * 16,
        "Standard_NC24ads_A100_v4",
        "FailedCreatePodSandBox",
        "spec.template.spec.containers[0].securityContext.runAsNonRoot",
        "Microsoft.Compute/virtualMachineScaleSets/aks-gpu-1234-vmss",
        "web_shop(40270b0e-bd29-5315-b9f0-55a38bcfe0d2)",
        "sk-learn-trainer-0",
        "vol-0a1b2c3d4e5f67890",
        "ext_authz.filters.http.access-log",
        "eye-tracker-production.eyewear.svc",
        "authorization: forbidden",
        "sat.example.com/images/web:1",
        "123456789012.dkr.ecr.eu-west-1.amazonaws.com/web",
    ],
)
def test_name_stays_readable(name):
    assert without_credentials(f"cannot use {name} now") == f"cannot use {name} now"


@pytest.mark.parametrize(
    "message",
    [
        "token 'hunter2' is invalid",
        'the API key is "hunter2"',
        "the password is hunter2",
        "mount failed, key=hunter2",
        'env DB_PASSWORD has value "hunter2"',
        'env[API_TOKEN]: Invalid value: "hunter2"',
        '{"name":"DB_PASSWORD","value":"hunter2"}',
        r"{\"name\":\"DB_PASSWORD\",\"value\":\"hunter2\"}",
        "{Name:ACCESS_KEY Value:hunter2 ValueFrom:nil}",
        'curl -u "Jo Doe:hunter2" https://example.com',
        "curl --user='jo:my hunter2' https://example.com",
        r'sh -c "curl -u \"Jo Doe:hunter2\" https://example.com"',
    ],
)
def test_value_after_the_name_of_a_credential_is_hidden(message):
    assert "hunter2" not in without_credentials(message)


@pytest.mark.parametrize(
    "message",
    [
        'secret "db" not found',
        "the password is wrong",
        'tolerations[0].key: Invalid value: "a b"',
        "unsatisfiable topology constraint for topology spread, key=rack (counts = a: 2)",
        "unsatisfiable topology constraint for pod anti-affinity, key=example.com/rack",
    ],
)
def test_message_without_a_credential_stays_whole(message):
    assert without_credentials(message) == message
