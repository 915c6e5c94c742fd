"""The keys, ConfigMaps and Secrets that new pods would wait for are provided."""

from tests.advice.cards import of_release
from tests.advice.objects import namespaced, with_container
from tests.replay.simulate.clusters import deployment, node

SETTINGS = namespaced("ConfigMap", "settings", data={"colour": "red"})
OLD = deployment("web", "1", "n1")


def release_that_reads(*keys, **options):
    references = ({"name": "settings", "key": key, **options} for key in keys)
    env = [{"name": each["key"], "valueFrom": {"configMapKeyRef": each}} for each in references]
    new = with_container(deployment("web", "1", ""), env=env)
    return of_release("try", [node("n1"), SETTINGS], OLD, new)


def test_all_missing_keys_are_one_fix():
    fix = release_that_reads("user", "colour", "host").shown[0]

    assert fix.action == "Add the keys host and user to ConfigMap default/settings"
    assert fix.is_complete


def test_optional_key_needs_no_fix():
    assert release_that_reads("user", optional=True).fixes == []
