"""The programs that a script may name, and what to write instead of the others."""

from collections.abc import Sequence
from typing import Final

from kschedx.changes.deploy.errors import ShellError
from kschedx.changes.deploy.kubectl.flags import leading_arguments, shown

_KUBECTL: Final = ("kubectl", "k", "oc")
READ_PROGRAMS: Final = (*_KUBECTL, "helm", "sleep")
SELECT_INSTEAD: Final = "select objects with -l or --field-selector, or write out their names"
BRANCH_INSTEAD: Final = "keep only the commands that would run"
CONTEXT_INSTEAD: Final = "name the cluster with --context or --kubeconfig"
_HINTS: Final = {
    "eksctl az gcloud": "for a node pool, use kschedx simulate-upgrade --nodes POOL, "
    "or write kubectl drain -l LABEL=POOL; leave out a login",
    "kubectx": f"leave it out, and {CONTEXT_INSTEAD}",
    "aws": "leave it out; for a node pool, use kschedx simulate-upgrade --nodes POOL",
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
_HINT_BY_PROGRAM: Final = {name: hint for names, hint in _HINTS.items() for name in names.split()}
_OTHERWISE: Final = "leave it out, or write the kubectl commands that have its effect"


def program_of(words: Sequence[str]) -> str:
    """Return the name of a command's program, without its folder."""
    return words[0].rpartition("/")[2] if words else ""


def kubectl_arguments(words: Sequence[str]) -> list[str] | None:
    """Return the words after kubectl or one of its other names; None for any other program."""
    if program_of(words) not in _KUBECTL:
        return None
    arguments = list(words[1:])
    if program_of(words) == "oc" and leading_arguments(arguments)[:1] == ["adm"]:
        arguments.remove("adm")
    return arguments


def unread_program(words: Sequence[str], place: str = "", hint: str = _OTHERWISE) -> ShellError:
    """Return the error for a program that is not read, or not in a `place` such as a pipe."""
    program = program_of(words)
    name = program if program in _HINT_BY_PROGRAM else shown(program)
    problem = f"kschedx cannot read {name} {place}".rstrip()
    return ShellError(problem, _HINT_BY_PROGRAM.get(program, hint))
