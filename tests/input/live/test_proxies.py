"""Which proxy is chosen. The expected values are those of Go's http.ProxyFromEnvironment."""

from urllib.parse import urlsplit

import pytest

from kschedx.input.live.proxies import proxy_for

PROXY = "http://proxy:3128"
NO_PROXY = {
    "for this scheme": ("https://10.0.0.1:6443", "", PROXY),
    "not for this one": ("http://10.0.0.1:8080", "", ""),
    "never for this machine": ("https://127.0.0.1:6443", "", ""),
    "never for localhost": ("https://localhost:6443", "", ""),
    "not for a network": ("https://10.0.0.1:6443", "example.com, 10.0.0.0/8", ""),
    "not for an address": ("https://[fd00::1]:6443", "[fd00:0::1]:6443", ""),
    "for an address that only ends alike": ("https://10.0.0.1", "0.0.1", PROXY),
    "not for a domain": ("https://api.example.com", ".example.com", ""),
    "not for a domain with a star": ("https://api.example.com", "*.example.com", ""),
    "for the name of that domain": ("https://example.com", ".example.com", PROXY),
    "not for a host and what is below it": ("https://api.example.com", "Example.com", ""),
    "for a name that only looks alike": ("https://notexample.com", "example.com", PROXY),
    "not for this port": ("https://example.com:6443", "example.com:6443", ""),
    "not for the default port": ("https://example.com", "example.com:443", ""),
    "for another port": ("https://example.com:6443", "example.com:443", PROXY),
    "for nothing": ("https://example.com", "*", ""),
}


@pytest.mark.parametrize(("server", "excluded", "expected"), NO_PROXY.values(), ids=NO_PROXY)
def test_no_proxy_variable_excludes_matching_servers(
    server: str, excluded: str, expected: str
) -> None:
    assert proxy_for(urlsplit(server), {"HTTPS_PROXY": PROXY, "NO_PROXY": excluded}) == expected


VARIABLES = {
    "no scheme": ({"HTTPS_PROXY": "proxy:3128"}, PROXY),
    "upper case wins": ({"HTTPS_PROXY": PROXY, "https_proxy": "other"}, PROXY),
    "unless it is empty": ({"HTTPS_PROXY": "", "https_proxy": PROXY}, PROXY),
    "ALL_PROXY": ({"ALL_PROXY": PROXY}, ""),
}


@pytest.mark.parametrize(("variables", "expected"), VARIABLES.values(), ids=VARIABLES)
def test_proxy_is_chosen_from_environment_variables(
    variables: dict[str, str], expected: str
) -> None:
    assert proxy_for(urlsplit("https://example.com"), variables) == expected
