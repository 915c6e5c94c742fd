"""An Ingress that names a targetPort works only with some controllers."""

from unittest import mock

import pytest

from kschedx.changes.detection.links import ingress_classes
from tests.changes.detection.links.app import Case, added, assessment_of, audit_of

TO_TARGET = "port: {number: 80}", "port: {number: 8080}"
ALB = "ingress.k8s.aws/alb"
NGINX = "k8s.io/ingress-nginx"


def of_class(name):
    return "  rules:\n  - host", f"  ingressClassName: {name}\n  rules:\n  - host"


def annotated(name):
    start = "kind: Ingress\nmetadata: {name: store, namespace: shop"
    return start, f"{start}, annotations: {{kubernetes.io/ingress.class: {name}}}"


def defined(name, controller, *, is_default=False):
    mark = f"ingressclass.kubernetes.io/is-default-class: '{str(is_default).lower()}'"
    return added(f"""apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {{name: {name}, annotations: {{{mark}}}}}
spec: {{controller: {controller}}}""")


CLASSES = {
    "the name nginx": ([of_class("nginx-internal")], "ok"),
    "the name traefik": ([of_class("traefik")], "unsafe"),
    "the annotation": ([annotated("gce")], "unsafe"),
    "an unknown name": ([of_class("public")], "not-checked"),
    "no class": ([], "not-checked"),
    "a lenient controller": ([of_class("alb"), defined("alb", NGINX)], "ok"),
    "a strict controller": ([of_class("nginx"), defined("nginx", ALB)], "unsafe"),
    "an unknown controller": ([of_class("nginx"), defined("nginx", "a.example/b")], "not-checked"),
    "the default class": ([defined("public", ALB, is_default=True)], "unsafe"),
}


@pytest.mark.parametrize("name", CLASSES)
def test_the_controller_decides_about_a_change(name, tmp_path):
    before, verdict = CLASSES[name]
    says = "8080, which is only the targetPort of port 80" if verdict == "unsafe" else ()

    Case(TO_TARGET, before=before, verdict=verdict, says=says).verify(tmp_path)


@pytest.mark.parametrize("name", CLASSES)
def test_the_controller_decides_in_an_audit(name, tmp_path):
    before, verdict = CLASSES[name]

    audit = audit_of(Case(before=[*before, TO_TARGET]), tmp_path)

    codes = [each["code"] for each in (*audit["risks"], *audit["doubts"])]
    assert codes.count("broken-link") == (verdict == "unsafe")
    assert codes.count("traffic") == (verdict == "not-checked")


def test_a_port_that_stays_only_as_a_target_is_lost(tmp_path):
    before = [of_class("alb"), TO_TARGET, ("port: 80, targetPort", "port: 8080, targetPort")]
    moved = "port: 8080, targetPort", "port: 80, targetPort"

    Case(moved, before=before, verdict="unsafe", says="would stop reaching").verify(tmp_path)


def test_a_move_to_a_strict_class_breaks_the_link(tmp_path):
    moved = "ClassName: nginx", "ClassName: alb"
    before = [of_class("nginx"), TO_TARGET, defined("alb", ALB)]
    case = Case(moved, before=before, verdict="unsafe", says="AWS")

    case.verify(tmp_path)


def test_an_ingress_that_failed_already_is_not_reported(tmp_path):
    by_name = "targetPort: 8080", "targetPort: http"

    Case(by_name, before=[of_class("alb"), TO_TARGET]).verify(tmp_path)


def test_classes_are_listed_only_for_a_target_port(tmp_path):
    by_name = "port: {number: 80}", "port: {name: web}"
    for replacement, is_listed in ((by_name, False), (TO_TARGET, True)):
        with mock.patch.object(ingress_classes, "list_kinds", return_value={}) as list_kinds:
            assessment_of(*Case(replacement).commands(tmp_path)["try"])

        assert list_kinds.called == is_listed
