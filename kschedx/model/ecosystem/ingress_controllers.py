"""Knows which ingress controllers take a `targetPort` in place of the port of a Service.

The API says that a backend names the Service's port, by its number or its name. Some controllers
also compare the value with each `targetPort`.
"""

import re
from typing import Final, NamedTuple

CLASS_ANNOTATION: Final = "kubernetes.io/ingress.class"
"""The older way in which an Ingress names its class."""
DEFAULT_CLASS_ANNOTATION: Final = "ingressclass.kubernetes.io/is-default-class"


class IngressController(NamedTuple):
    """A program that serves Ingresses."""

    name: str
    controller: str
    """A part of the `spec.controller` of its classes. A second copy often adds a word to that."""
    class_word: str
    """The word by which its classes are usually named; empty if others use the same."""
    accepts_target_port: bool


INGRESS_CONTROLLERS: Final = (
    # internal/ingress/controller/controller.go serviceEndpoints
    IngressController("ingress-nginx", "ingress-nginx", "nginx", accepts_target_port=True),
    # pkg/converters/utils/services.go FindServicePort
    IngressController("HAProxy Ingress", "haproxy-ingress.github.io", "", accepts_target_port=True),
    # pkg/k8s/service_utils.go LookupServicePort
    IngressController(
        "the AWS Load Balancer Controller", "ingress.k8s.aws/alb", "alb", accepts_target_port=False
    ),
    # pkg/provider/kubernetes/ingress/kubernetes.go loadService
    IngressController("Traefik", "traefik.io/ingress", "traefik", accepts_target_port=False),
    # ingress-gce, func ServicePort of the package translator
    IngressController("GKE's ingress controller", "ingress-gce", "gce", accepts_target_port=False),
)


def ingress_controller(class_name: str, controller: str) -> IngressController | None:
    """Return the controller of a class; None if it is not known.

    `controller` is the class's `spec.controller`. If it is empty, the name of the class decides.
    """
    words = re.findall(r"[a-z0-9]+", class_name)
    matching = [
        each
        for each in INGRESS_CONTROLLERS
        if (each.controller in controller if controller else each.class_word in words)
    ]
    return matching[0] if len(matching) == 1 else None
