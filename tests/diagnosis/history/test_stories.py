"""`why` names what changed in stories that were played on a real control plane."""

import json
import re
from datetime import datetime
from functools import cache

import pytest

from tests.case_files import FIXTURES
from tests.diagnosis.history.stories import FOLDER, STORIES, changes_in, dump, objects, why
from tests.form import form_faults
from tests.questions import ask, ask_about
from tests.screens import Screen, flat

TAKES_FROM_VICTIM = {"request-bit-lower", "request-much-lower", "relax-rule", "fewer-replicas"}


@cache
def report(name):
    return json.loads(ask(*why(name, *dump(name), "-o", "json")).out)


def culprits_in(found):
    return sorted({change["object"]["name"] for change in changes_in(found)})


def shown_kinds(found):
    fixes = found["explanations"][0]["fixes"] if found["explanations"] else found["creationFixes"]
    return [fix["remedyKind"] for fix in fixes["items"] if not fix["isDetail"]]


def without(value, is_unwanted):
    if isinstance(value, dict):
        return {
            k: without(part, is_unwanted) for k, part in value.items() if not is_unwanted(k, part)
        }
    return [without(part, is_unwanted) for part in value] if isinstance(value, list) else value


def test_every_recording_has_its_truth():
    assert sorted(STORIES) == sorted(path.name.split(".")[0] for path in FOLDER.glob("*.gz"))


@pytest.mark.parametrize("name", STORIES)
def test_only_the_culprits_are_named_and_the_fixes_follow_from_them(name):
    story, kinds = STORIES[name], shown_kinds(report(name))
    is_victim = story["culprits"] and re.split("[/ ]", story["subject"])[1] not in story["culprits"]

    assert culprits_in(report(name)) == story["culprits"]
    assert story.get("shows", kinds[0]) in kinds
    assert kinds[0] == story.get("first", kinds[0])
    if is_victim:
        assert kinds[0] not in TAKES_FROM_VICTIM


@pytest.mark.parametrize("name", [name for name in STORIES if len(STORIES[name]["culprits"]) == 1])
def test_a_time_is_right_or_absent(name):
    nodes = (item for item in objects(name) if item["kind"] == "Node")
    now = max(c.get("lastHeartbeatTime", "") for n in nodes for c in n["status"]["conditions"])
    time = changes_in(report(name))[0]["time"]

    age = time and (datetime.fromisoformat(now) - datetime.fromisoformat(time)).total_seconds()
    assert time is None or age == pytest.approx(STORIES[name]["age"], abs=90)


@pytest.mark.parametrize("name", STORIES)
def test_a_snapshot_names_the_same_changes_as_the_dump(name, tmp_path):
    saved = str(tmp_path / "saved.json")
    assert ask("snapshot", saved, *dump(name)).code == 0

    found = json.loads(ask(*why(name, "-f", saved, "--no-fixes", "-o", "json")).out)

    assert changes_in(found) == changes_in(report(name))


@pytest.mark.parametrize("name", STORIES)
def test_objects_without_times_show_no_change(name, tmp_path):
    def is_time(_, value):
        return isinstance(value, str) and re.fullmatch(r"\d{4}-\d\d-\d\dT[\d:.]+Z", value)

    timeless = without(objects(name), is_time)
    found = json.loads(ask_about(tmp_path, timeless, *why(name, "--no-fixes", "-o", "json")).out)

    assert [each for each in changes_in(found) if each["code"] != "preempted"] == []


@pytest.mark.parametrize("name", [name for name in STORIES if name != "busy_pool"])
def test_a_dump_without_managed_fields_and_events_blames_no_innocent_object(name, tmp_path):
    """In the busy pool, such a dump hides the scale-ups, so that three new workloads stand out."""
    items = [item for item in objects(name) if item["kind"] != "Event"]
    poor = without(items, lambda key, _: key == "managedFields")

    found = json.loads(ask_about(tmp_path, poor, *why(name, "--no-fixes", "-o", "json")).out)

    assert set(culprits_in(found)) <= set(STORIES[name]["culprits"])


def test_an_older_snapshot_shows_no_change(tmp_path):
    name, saved = "new_workload", tmp_path / "saved.json"
    ask("snapshot", str(saved), *dump(name))
    older = without(json.loads(saved.read_text()), lambda key, _: key == "kschedx.io/history")
    saved.write_text(json.dumps(older))

    assert "Changed" not in Screen.of(ask(*why(name, "-f", str(saved), "--no-fixes")).out).rows


@pytest.mark.parametrize(
    ("name", "words"),
    [
        ("waiting_pod_takes_the_place", "grew from 3 to 8 replicas"),
        ("waiting_pod_takes_the_place", "got base-c when this pod was replaced"),
        ("two_causes_together", "the pod fits only if both are undone"),
        ("either_of_two", "without either of these, the pod fits"),
        ("pod_security_level", "Without that, the pod is admitted"),
    ],
)
def test_changed_row(name, words):
    text = ask(*why(name, *dump(name), "--no-fixes")).out

    assert words in Screen.of(text).rows["Changed"]
    assert form_faults(text) == []


def test_card_names_the_class_of_a_preemptor():
    text = ask(*why("preempted", *dump("preempted"), "--no-fixes")).out

    assert "PriorityClass" in Screen.of(text).rows["Changed"]


def test_neighbour_with_an_autoscaler_is_contained_by_its_maximum():
    name = "hpa_scales_a_neighbour"
    fixes = Screen.of(ask(*why(name, *dump(name), "--details")).out).fixes

    (fix,) = (fix for fix in fixes if "thumbnailer" in fix.action)
    assert '"maxReplicas":2' in fix.commands[0]
    assert "the maximum of HorizontalPodAutoscaler backoffice/thumbnailer from 10" in fix.action
    assert "its cpu would be about 2.8 times the target" in fix.rows["Harm"]
    assert "Ask" in fix.rows


def test_each_of_two_culprits_has_its_way_back():
    fixes = report("either_of_two")["explanations"][0]["fixes"]["items"]

    assert {fix["action"] for fix in fixes if not fix["isDetail"]} >= {
        "Roll DaemonSet platform/meshguard back to revision 1",
        "Scale StatefulSet analytics/eventlog back to 3 replicas",
    }


def test_deletion_of_a_bare_culprit_is_simulated_and_waits_for_its_owner():
    fixes = report("forgotten_pod_holds_the_gpu")["explanations"][0]["fixes"]

    (fix,) = (each for each in fixes["items"] if each["action"].startswith("Delete pod"))
    assert fix["complete"]
    assert "has agreed" in fix["steps"][0]["wait"]
    assert not any("scratch-notebook" in each["action"] for each in fixes["avoid"])


def test_preempt_names_the_culprit_too():
    name = "waiting_pod_takes_the_place"

    found = json.loads(ask("preempt", "data/catalog-2", *dump(name), "-o", "json").out)

    assert found["changes"] == changes_in(report(name))


def test_overview_names_a_culprit_once_with_its_namespace():
    text = flat(ask("why", *dump("waiting_pod_takes_the_place"), "--no-fixes").out)

    assert text.count("Deployment ops/crawler grew") == 1


def test_own_scale_up_has_replaced_no_pod():
    found = report("own_replicas")

    assert [change["code"] for change in changes_in(found)] == ["scaled-up"]
    assert "replaced" not in found["explanations"][0]["message"]


def test_first_sentence_has_the_volume_that_leaves_one_node():
    name = "job_takes_the_place"
    screen = Screen.of(ask(*why(name, *dump(name), "--no-fixes")).out)

    assert "base-c, the only node that it may use with its volume" in screen.verdict
    assert "by requests, not by use" in screen.rows["Free"]


def test_script_and_simulation_put_the_priority_first_for_a_place_that_will_be_taken():
    cluster = (
        "-f",
        str(FIXTURES / "cases/statefulset-freed-room-taken-by-a-waiting-pod/cluster.yaml"),
    )

    for question in (("simulate-upgrade", "sts/db"), ("try", "kubectl rollout restart sts/db")):
        first = Screen.of(ask(*question, *cluster, "--complete").out).fixes[0]
        assert "priority" in first.action
        assert "cannot take its place again" in first.rows["Result"]
