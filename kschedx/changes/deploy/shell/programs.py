"""The programs that a script for `kschedx try` may call, and what to write instead of others.

Only kubectl, Helm and sleep are simulated. A line with another program, such as `kubens prod`, gets
an error with a hint, here "name the namespace with -n".
"""

from collections.abc import Sequence
from typing import Final

from kschedx.changes.deploy.errors import ShellError
from kschedx.changes.deploy.kubectl.flags import leading_arguments, safe_to_show

_KUBECTL: Final = ("kubectl", "k", "oc")
"""The names that are read as kubectl: itself, its usual alias, and OpenShift's client."""
SUPPORTED_PROGRAMS: Final = (*_KUBECTL, "helm", "sleep")
"""The programs whose calls are simulated."""
SELECT_INSTEAD: Final = "select objects with -l or --field-selector, or write out their names"
BRANCH_INSTEAD: Final = "keep only the commands that would run"
CONTEXT_INSTEAD: Final = "name the cluster with --context or --kubeconfig"
_ADD_NODES_INSTEAD: Final = "for new nodes, give kschedx --add-nodes POOL=N"
_HINTS: Final = frozendict() | {
    "aws eksctl az gcloud": f"leave it out; {_ADD_NODES_INSTEAD}; to replace a pool's nodes, use "
    "kschedx simulate-upgrade --nodes POOL, or write kubectl drain -l LABEL=POOL",
    "minikube": f"leave it out; {_ADD_NODES_INSTEAD}",
    "kubectx": f"leave it out, and {CONTEXT_INSTEAD}",
    "kubens": "name the namespace with -n",
    "kustomize": "write kubectl apply -k FOLDER",
    "awk cut grep head tail": SELECT_INSTEAD,
    "jq yq sed envsubst": "use kubectl patch, or save the result and name that file with -f",
    "cat": "give manifests with -f FILE or -f - <<EOF, and values with --env NAME=VALUE",
    "curl wget": "download the file first, and name it with -f",
    ". source read": "give the values with --env NAME=VALUE",
    "[ [[ test exit break continue": BRANCH_INSTEAD,
    "cd pushd popd": "write the paths from the current folder",
    "sudo time timeout watch env": "write the command without it",
    "printf": "use echo",
    "xargs": "write kubectl get ... -o name | xargs kubectl ...",
}
"""The hints for unsupported programs. Each key is a list of programs, separated by spaces."""
_HINT_BY_PROGRAM: Final = frozendict() | {
    name: hint for names, hint in _HINTS.items() for name in names.split()
}
_DEFAULT_HINT: Final = "leave it out, or write the kubectl commands that have its effect"


def program_of(words: Sequence[str]) -> str:
    """Return the name of a command's program, without its folder."""
    return words[0].rpartition("/")[2] if words else ""


def kubectl_arguments(words: Sequence[str]) -> list[str] | None:
    """Return the words after kubectl or one of its other names; None for any other program."""
    if program_of(words) not in _KUBECTL:
        return None
    arguments = list(words[1:])
    if program_of(words) == "oc" and leading_arguments(arguments)[:1] == ["adm"]:
        arguments.remove("adm")  # `oc adm drain` is `kubectl drain`
    return arguments


def unsupported_program_error(
    words: Sequence[str], place: str = "", hint: str = _DEFAULT_HINT
) -> ShellError:
    """Return the error for a command whose program is not supported.

    `place` says where it is not supported, such as "in this pipe"; empty for anywhere. `hint` is
    used if the program has no hint of its own.
    """
    program = program_of(words)
    # An unknown word may be a secret, so `safe_to_show` repeats it only if it looks like a name.
    name = program if program in _HINT_BY_PROGRAM else safe_to_show(program)
    problem = f"kschedx cannot read {name} {place}".rstrip()
    return ShellError(problem, _HINT_BY_PROGRAM.get(program, hint))
