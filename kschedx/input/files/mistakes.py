"""Recognizes text that a user has passed to `-f` by mistake, such as a table of `kubectl get`.

Such text would otherwise cause a confusing YAML error. If its first line matches a pattern in
`MISTAKES`, the user is told what the text is and which command gives usable input.
"""

from typing import Final

from kschedx.base.lazy_regex import lazy_compile

_TABLE_HEADER: Final = lazy_compile(r"(NAMESPACE +)?NAME +[A-Z(][A-Z() -]*$")
_KUBECTL_ERROR: Final = lazy_compile(
    r"(Error from server|error:|Unable to connect|The connection to the server)"
)
MISTAKES: Final = (
    (
        _TABLE_HEADER,
        "kubectl-table",
        "this is a table, which lacks most fields",
        "add -o json to kubectl",
    ),
    (
        lazy_compile(r"No resources found"),
        "no-resources",
        "kubectl found no resources",
        "add -A for all namespaces",
    ),
    (
        _KUBECTL_ERROR,
        "kubectl-failed",
        "this is an error message of kubectl",
        "run the kubectl command again",
    ),
    (
        lazy_compile(r"Name: +\S+$"),
        "kubectl-describe",
        "this is the output of kubectl describe",
        "use kubectl get -o json",
    ),
    (
        lazy_compile("```"),
        "not-yaml",
        "this text has no object, event or message that kschedx recognizes",
        "paste the whole output of kubectl describe pod",
    ),
)
"""The known mistakes, each as (pattern of the first line, error code, problem, hint)."""
