"""A request that fails for a passing reason is repeated, and never counts as an answer."""

import json
import time

import pytest

from kschedx.base.errors import KschedxError
from kschedx.input.live.client import HttpResponse
from kschedx.input.live.lister import DISCOVERY, Lister
from kschedx.input.live.retries import RetryingReader
from kschedx.model.snapshot.kinds import BY_NAME
from tests.input.live.scripted_server import Server, status
from tests.input.live.tls_server import tls_server, write_kubeconfig
from tests.questions import ask

QUOTAS = BY_NAME["ResourceQuota"]
LIST = "/api/v1/resourcequotas?limit=500&resourceVersion=0"
FAILURE = {"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 500}


def success(value):
    return HttpResponse(200, {}, json.dumps(value).encode())


def lister_of(answers):
    return Lister(Server(answers), sleep=lambda _: None)


PASSING = [status(429), status(503), success({"status": "ok"}), success(FAILURE), success([])]


@pytest.mark.parametrize("answer", [*PASSING, success({"items": {}})])
def test_a_failed_list_is_recorded_and_is_not_empty(answer):
    lister = lister_of({LIST: answer})

    assert lister.read(QUOTAS).objects is None
    assert "/api/v1/resourcequotas returned" in lister.failed_reads["ResourceQuota"]


@pytest.mark.parametrize("code", [400, 403, 404, 405])
def test_a_lasting_refusal_is_no_failed_read(code):
    lister = lister_of({LIST: status(code)})

    assert (lister.read(QUOTAS).objects, lister.failed_reads) == (None, {})


@pytest.mark.parametrize("items", [[], None])
def test_a_list_without_items_is_empty(items):
    assert lister_of({LIST: success({"items": items})}).read(QUOTAS).objects == {}


@pytest.mark.parametrize("answer", PASSING)
def test_failed_discovery_is_recorded(answer):
    lister = lister_of({"/apis": answer})
    lister.discover()

    assert list(lister.failed_reads) == [DISCOVERY]


@pytest.mark.parametrize("answer", PASSING)
def test_a_failed_read_of_one_object_is_an_error(answer):
    with pytest.raises(KschedxError, match="/one returned"):
        RetryingReader(Server({"/one": answer}), lambda _: None).get_object("/one")


@pytest.mark.parametrize("answer", [success({"kind": "ConfigMap"}), status(403), status(404)])
def test_a_lasting_answer_about_one_object_is_returned(answer):
    assert RetryingReader(Server({"/one": answer})).get_object("/one") == answer


@pytest.mark.parametrize(
    "start",
    [b"HTTP/1.1 200 OK\r\nX-Slow: ", b"HTTP/1.1 200 OK\r\nContent-Length: 9999\r\n\r\n"],
    ids=["headers", "body"],
)
def test_the_timeout_ends_a_response_that_keeps_arriving(start, tmp_path, monkeypatch):
    def drip(handler):
        handler.close_connection = True
        try:
            handler.wfile.write(start)
            for _ in range(1000):
                handler.wfile.write(b" ")
                time.sleep(0.01)
        except OSError:  # the client has left
            pass

    monkeypatch.setattr("kschedx.input.live.retries.MAX_TIMEOUTS", 1)
    with tls_server(drip) as (address, _):
        trust = {"server": address, "insecure-skip-tls-verify": True}
        config = write_kubeconfig(tmp_path / "config", trust, {"token": "t"})
        code, _, err = ask("why", "--kubeconfig", str(config), "--request-timeout", "300ms")

    assert code == 3
    assert "within 0.3 s" in err
