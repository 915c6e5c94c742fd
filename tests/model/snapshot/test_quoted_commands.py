"""No format and no snapshot shows what a container is given, although a message quotes it."""

import json

import pytest

from tests.input.live.listing_server import ListingServer
from tests.questions import ask
from tests.recorded.servers import connected
from tests.replay.simulate.clusters import deployment, node
from tests.screens import flat

SECRET = "marmalade"
RUNC = 'unable to start container process: exec: "{}": executable file not found in $PATH: unknown'
QUOTES = {
    "one string": (
        {"command": [f"migrate admin {SECRET}"]},
        RUNC.format(f"migrate admin {SECRET}"),
    ),
    "an argument": ({"args": ["--user", SECRET]}, f"invalid argument {SECRET} for the program"),
    "a variable": ({"env": [{"name": "X", "value": SECRET}]}, f'setenv "{SECRET}": invalid'),
    "a word of a script": (
        {"command": ["sh", "-c", f"login admin; {SECRET}-42 start"]},
        f"sh: 1: {SECRET}-42: not found",
    ),
    "a hook": (
        {"lifecycle": {"postStart": {"exec": {"command": ["login", SECRET]}}}},
        f"login has failed with the arguments {SECRET}",
    ),
}


def failing(fields, message, *, in_status=True):
    """Return a cluster whose pod has these fields in its container, and reports the message."""
    workload, replica_set, pod = json.loads(json.dumps(deployment("web", "1", "n1")))
    for spec in (workload["spec"]["template"], replica_set["spec"]["template"], pod):
        spec["spec"]["containers"][0] |= fields
    waiting = {"reason": "RunContainerError", "message": message if in_status else ""}
    name = pod["spec"]["containers"][0]["name"]
    pod["status"] = {
        "phase": "Pending",
        "conditions": [{"type": "PodScheduled", "status": "True"}],
        "containerStatuses": [{"name": name, "state": {"waiting": waiting}}],
    }
    about = {"kind": "Pod", "namespace": "default", "name": pod["metadata"]["name"]}
    event = {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": "failed", "namespace": "default"},
        "involvedObject": about,
        "type": "Warning",
        "reason": "Failed",
        "message": f"Error: {message}",
    }
    return [node("n1"), workload, replica_set, pod, event]


def saved(folder, items):
    (file := folder / "dump.json").write_text(json.dumps({"kind": "List", "items": items}))
    return "-f", str(file)


def everything_about(source):
    """Return all formats of `why`, and the snapshot with whole messages."""
    options = ((), ("--details",), ("-ojson",), ("-oyaml",), ("-ohtml",))
    answers = [ask("why", "deploy/web", *source, *each) for each in options]
    answers.append(ask("snapshot", "-", "--with-messages", *source))
    assert [answer.err for answer in answers if answer.code] == []
    return flat(" ".join(answer.out + answer.err for answer in answers))


@pytest.mark.parametrize("in_status", [True, False], ids=["status", "only an event"])
@pytest.mark.parametrize("case", QUOTES)
def test_a_quoted_value_is_hidden_from_a_file_and_from_a_cluster(case, in_status, tmp_path):
    items = failing(*QUOTES[case], in_status=in_status)

    with connected(ListingServer(items), tmp_path) as live:
        outputs = everything_about(saved(tmp_path, items)), everything_about(live)

    assert [SECRET in output for output in outputs] == [False, False]
    assert all("[hidden]" in output for output in outputs)


@pytest.mark.parametrize(
    "message",
    [
        RUNC.format(f"migrate admin {SECRET}"),
        f'exec: "/migrate {SECRET}": stat /migrate {SECRET}: no such file or directory: unknown',
        f'starting container process caused "exec: \\"migrate {SECRET}\\": permission denied"',
        f"executable file `migrate admin {SECRET}` not found in $PATH",
        f"Exec lifecycle hook ([migrate {SECRET}]) for Container app failed",
        f'command "migrate {SECRET}" timed out',
    ],
)
def test_a_known_form_is_hidden_although_the_input_lacks_the_command(message, tmp_path):
    output = everything_about(saved(tmp_path, failing({}, message)))

    assert SECRET not in output
    assert "migrate [hidden]" in output


def test_the_output_of_describe_hides_its_own_arguments(tmp_path):
    (file := tmp_path / "pod.txt").write_text(f"""\
Name:         web
Namespace:    default
Node:         n1/10.0.0.1
Status:       Pending
Containers:
  app:
    Image:  web:1
    Args:
      {SECRET}
    State:          Waiting
      Reason:       RunContainerError
Events:
  Type     Reason  Age  From     Message
  ----     ------  ---  ----     -------
  Warning  Failed  5s   kubelet  Error: the runtime cannot use {SECRET} here
""")

    output = flat(ask("why", "-f", str(file), "--details").out)

    assert "cannot use [hidden] here" in output


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"args": ["start", "container"]}, RUNC.format("serve")),
        ({"args": ["serve"]}, RUNC.format("serve")),
        ({"env": [{"name": "NAME", "value": "db-login"}]}, 'secret "db-login" not found'),
    ],
)
def test_the_program_and_ordinary_words_stay(fields, message, tmp_path):
    assert "[hidden]" not in everything_about(saved(tmp_path, failing(fields, message)))
