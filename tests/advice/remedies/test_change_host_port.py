"""The pod gets another host port than the one that is taken."""

from tests.advice.cards import in_why_and_try, of_new_workload, why
from tests.advice.objects import with_host_port
from tests.replay.simulate.clusters import deployment, node


def listening(name, port, *nodes, **more):
    return with_host_port(deployment(name, "100m", *nodes, **more), port)


@in_why_and_try
def test_another_host_port_is_free(command):
    others = [node("n1"), *listening("one", 80, "n1"), *listening("two", 8080, "n1")]

    first = of_new_workload(command, others, listening("web", 80, "")).shown[0]

    assert (first.codes, "9080" in first.action) == ("change-host-port", True)


def test_another_host_port_is_no_help_against_the_own_workload():
    card = why([node("n1"), *listening("web", 80, "n1", "")])

    assert card.shown
    assert "change-host-port" not in card.mentioned


def test_port_on_the_host_network_changes_in_the_container_too():
    web = listening("web", 9100, "", hostNetwork=True)

    first = why([node("n1"), *listening("one", 9100, "n1"), *web]).shown[0]

    assert "containerPort: 19100, hostPort: 19100" in first.text
