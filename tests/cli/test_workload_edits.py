"""The options with which `simulate-upgrade` changes a workload, and the hints for mistakes."""

import json

import pytest

from tests.questions import ask
from tests.screens import Screen, flat


def upgrade(line):
    return ask("simulate-upgrade", *line.split(), "-f", "example:upgrade", "--no-fixes", "-q")


def change_of(line):
    return json.loads(upgrade(f"{line} -o json").out)["change"]


@pytest.mark.parametrize(
    ("line", "usual"),
    [
        ("--image c:postgres:17.2", "--image c=postgres:17.2"),
        ("--image c:example.com/postgres", "--image c=example.com/postgres"),
        ("--image registry:5000/postgres:17", "--image c=registry:5000/postgres:17"),
        ("--image postgres:17@sha256:ab", "--image c=postgres:17@sha256:ab"),
        ("--requests c=cpu=2,memory=1Gi", "--requests c:cpu=2,memory=1Gi"),
        ("--limits c=cpu=4", "--limits cpu=4"),
    ],
)
def test_container_is_followed_by_either_sign(line, usual):
    assert change_of(f"sts/db {line}") == change_of(f"sts/db {usual}")


def test_limit_below_the_request_is_refused():
    assert upgrade("deploy/web --limits cpu=100m").out.startswith("Refused: ")
    assert upgrade("deploy/web --limits cpu=100m --requests cpu=100m").out.startswith("OK: ")


def test_priority_class_that_does_not_exist_stops_the_rollout():
    answer = upgrade("deploy/web --priority-class absent")

    assert answer.code == 1
    assert "PriorityClass absent does not exist" in flat(answer.out)


def test_priority_class_wins_the_place_back(tmp_path):
    high = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": 1000}
    path = tmp_path / "class.json"
    path.write_text(json.dumps(high | {"metadata": {"name": "db-first"}}))

    assert upgrade(f"sts/db --with {path}").code == 1
    assert upgrade(f"sts/db --with {path} --priority-class db-first").code == 0


def test_partition_holds_a_new_image():
    answer = upgrade("sts/db --image postgres:17.2 --partition 2 --without pod/batch/report-x")

    assert "held after 1 of 3 pods" in Screen.of(answer.out).verdict


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("deploy/web --partition 1", "--partition does not apply to Deployment prod/web"),
        ("sts/db --partition -1", "--partition"),
        ("sts/db --requests memory=21GB", "21Gi (powers of 1024) or 21G"),
        ("sts/db --limits cpu=2cores", "such as 2, 0.5 or 500m"),
        ("sts/db --limits cpu=max", "only --requests and --replicas take max"),
        ("sts/db --limits cpu", "is not a list of limits"),
        ("sts/db --cpu 2", "hint: use --requests cpu=AMOUNT"),
        ("sts/db --partiton 2", "--partition"),
        ("sts/db --priority-class-name x", "--priority-class?"),
        ("--all --limits cpu=1", "options-contradict"),
        ("--nodes all --partition 1", "options-contradict"),
    ],
)
def test_mistake_gets_an_error_that_says_what_to_type(line, said):
    answer = upgrade(line)

    assert answer.code == 2
    assert said in flat(answer.err)


def test_help_has_separate_sections_for_rollouts_and_node_upgrades():
    sections = ask("simulate-upgrade", "--help").out.split("\n\n")

    (change,) = (text for text in sections if text.startswith("Rollouts: what to change:"))
    (nodes,) = (text for text in sections if text.startswith("Node upgrades:"))
    assert all(option in change for option in ("--limits", "--partition", "--priority-class"))
    assert "--surge" in nodes
    assert "--surge" not in change


def test_deadlock_that_needs_a_future_pod_says_so_first_and_has_no_timeline():
    answer = ask("simulate-upgrade", "sts/postgres", "-f", "example:pools", "--no-fixes")

    assert answer.code == 1
    assert "only if a pod that does not exist yet" in Screen.of(answer.out).verdict.split(". ")[0]
    assert "stays Pending" not in answer.out


def test_list_counts_possible_deadlocks_apart_from_certain_ones():
    text = flat(ask("simulate-upgrade", "--all", "-n", "data", "-f", "example:pools").out)

    assert text.startswith("Stuck: both rollouts may get stuck.")
    assert text.count("may get stuck StatefulSet") == 2
    assert "data/kafka: not as things are, but a new pod of" in text


@pytest.mark.parametrize(
    ("line", "hint"),
    [
        ("--requests mem=200Gi", "did you mean memory?"),
        ("--limits memroy=1Gi", "did you mean memory?"),
        ("--requests cpu=1,Memory=1Gi", "did you mean memory?"),
        ("--requests cpus=2", "did you mean cpu?"),
        ("--requests cpu=max,mem=1Gi", "did you mean memory?"),
        ("--requests gpu=1", "or DOMAIN/NAME, such as nvidia.com/gpu"),
    ],
)
def test_name_that_is_no_resource_is_refused(line, hint):
    answer = upgrade(f"deploy/web {line}")

    assert answer.code == 3
    assert hint in flat(answer.out + answer.err)


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("--partition x", "--partition must be a whole number"),
        ("--partition -1", "--partition must be at least 0"),
        ("--partition 9999999999", "--partition must be at most 2147483647"),
        ("--stop-seconds x", "--stop-seconds must be a number"),
    ],
)
def test_bad_number_gets_a_plain_sentence(line, said):
    assert upgrade(f"sts/db {line}").err.splitlines()[0] == f"error[usage]: {said}"


@pytest.mark.parametrize(
    ("amount", "opening"),
    [
        ("2", "Caution: Deployment prod/web would get 2 bytes of memory."),
        ("512", "Caution: Deployment prod/web would get 512 bytes of memory."),
        ("512m", "Caution: Deployment prod/web would get 512m of memory."),
        ("134217728", "OK: "),
        ("0", "OK: "),
    ],
)
def test_memory_request_of_a_few_bytes_calls_for_caution(amount, opening):
    answer = upgrade(f"deploy/web --limits cpu=4 --requests cpu=100m,memory={amount}")

    assert answer.code == 0
    assert flat(answer.out).startswith(opening)
