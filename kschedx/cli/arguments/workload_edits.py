"""The options with which `kschedx simulate-upgrade` changes a workload, and their parsers.

The values are written as for `kubectl set image` and `kubectl set resources`. A container's name
may come first, as in `--image app=web:2` and `--requests app:cpu=2,memory=4Gi`.
"""

import functools
import re
from typing import Annotated, Final, NamedTuple

import typer

from kschedx.base.errors import UsageError
from kschedx.cli.arguments.completion import complete_priority_class
lazy from kschedx.answers.rollouts.maximum import RequestedMaximum
lazy from kschedx.answers.rollouts.requested_change import RequestedChange
lazy from kschedx.model.api.quantity import QuantityError, to_milli

MAX: Final = "max"
"""The word that a user writes instead of a number to ask for the largest value that works."""
_MAX_REQUESTS: Final = (f"cpu={MAX}", f"memory={MAX}")
"""The items of --requests that ask for the largest request that works."""
_HELP_HINT: Final = "see kschedx simulate-upgrade --help"
change_option = functools.partial(typer.Option, rich_help_panel="Rollouts: what to change")


class WorkloadEdits(NamedTuple):
    """Options that change single fields of a workload."""

    image: Annotated[
        list[str] | None,
        change_option(
            "--image",
            metavar="IMAGE",
            help="Set the image, as in web:2 or CONTAINER=web:2. Repeatable.",
        ),
    ] = None
    requests: Annotated[
        list[str] | None,
        change_option(
            "--requests",
            metavar="AMOUNTS",
            help="Set requests, as in cpu=2,memory=4Gi or CONTAINER:cpu=2. With cpu=max or "
            "memory=max, find the most that works. Repeatable.",
        ),
    ] = None
    limits: Annotated[
        list[str] | None,
        change_option(
            "--limits", metavar="AMOUNTS", help="Set limits, written like requests. Repeatable."
        ),
    ] = None
    replicas: Annotated[
        str | None,
        change_option(
            "--replicas", metavar="N", help="Set the number of replicas, or find the most with max."
        ),
    ] = None
    priority_class: Annotated[
        str | None,
        change_option(
            "--priority-class",
            metavar="NAME",
            help="Set the pods' PriorityClass.",
            autocompletion=complete_priority_class,
        ),
    ] = None
    partition: Annotated[
        int | None,
        change_option(
            "--partition",
            metavar="N",
            min=0,
            max=2**31 - 1,
            help="Set the partition of a StatefulSet: its first N pods keep their old version.",
        ),
    ] = None

    @property
    def seeks_maximum(self) -> bool:
        return self.replicas == MAX or any(f"={MAX}" in text for text in self.requests or ())

    def parse(self) -> RequestedChange:
        """Return the change that the options describe. Raises UsageError."""
        return RequestedChange(
            images=[_parse_image(text) for text in self.image or ()],
            requests=[_parse_amounts(text, "requests") for text in self.requests or ()],
            limits=[_parse_amounts(text, "limits") for text in self.limits or ()],
            replicas=_parse_replicas(self.replicas),
            priority_class=self.priority_class,
            partition=self.partition,
        )

    def parse_maximum(self) -> RequestedMaximum:
        """Return the question of options in which one value is the word "max".

        For example, "main:cpu=max,memory=4Gi" asks for the largest cpu request of the container
        "main" if its memory request is 4Gi. Raises UsageError unless exactly one value is "max".
        """
        # The (container, resource) of each value that is "max".
        maximized = [("", "replicas")] if self.replicas == MAX else []
        fixed_requests = []
        for text in self.requests or ():
            container, amounts = _split_container(text)
            fixed_amounts = []
            for amount in amounts:
                if amount in _MAX_REQUESTS:
                    maximized.append((container, amount.removesuffix(f"={MAX}")))
                else:
                    fixed_amounts.append(amount)
            if fixed_text := ",".join(fixed_amounts):
                fixed_requests.append(f"{container}:{fixed_text}" if container else fixed_text)
        change = self._replace(requests=fixed_requests).parse()
        if len(maximized) != 1:
            raise contradiction(f"only one figure can be {MAX}")
        container, resource = maximized[0]
        return RequestedMaximum(change, container, resource)


def contradiction(problem: str) -> UsageError:
    """Return the error for options of `simulate-upgrade` that do not go together."""
    return UsageError("options-contradict", problem, hint=_HELP_HINT)


def _parse_replicas(text: str | None) -> int | None:
    """Parse --replicas. Return None if the option is absent or is "max". Raises UsageError."""
    if text is not None and not re.fullmatch(rf"\+?[0-9]{{1,30}}|{MAX}", text):
        problem = f"--replicas must be a number of at least 0, or {MAX}"
        raise UsageError("usage", problem, hint=_HELP_HINT)
    return None if text is None or text == MAX else int(text)


def _parse_image(text: str) -> tuple[str, str]:
    """Parse "[CONTAINER=]IMAGE" into the container, which may be empty, and the image.

    Raises UsageError if the image is missing.
    """
    container, equals, image = text.partition("=")
    if not equals:
        container = ""
        image = text
        # An image has no colon before its name, but for a registry's port. So in "app:web:2" and
        # "app:example.com/web", the first word is a container, written as for --requests.
        if match := re.fullmatch(r"([a-z0-9-]+):(?![0-9]+/)([^@]*[:/].*)", text):
            container, image = match.groups()
    if not image:
        raise UsageError("not-an-image", f"{text!r} has no image", hint="use CONTAINER=IMAGE")
    return container, image


def _split_container(text: str) -> tuple[str, list[str]]:
    """Split "main:cpu=2,memory=4Gi" into the container, which may be empty, and the amounts.

    "main=cpu=2" means the same, because --image has that sign after the container.
    """
    match = re.fullmatch(r"([^:=,]*)[:=]([^:=,]+=.*)", text)
    container, amounts = match.groups() if match else ("", text)
    return container, [amount.strip() for amount in amounts.split(",")]


def _parse_amounts(text: str, noun: str) -> tuple[str, dict[str, str]]:
    """Parse "main:cpu=2,memory=4Gi" into a container, which may be empty, and its amounts.

    `noun` is "requests" or "limits". Raises UsageError.
    """
    code = "not-requests" if noun == "requests" else "not-limits"
    container, amounts = _split_container(text)
    quantities = {}
    for amount in amounts:
        resource, _, quantity = amount.partition("=")
        if not (resource and quantity):
            problem = f"{text!r} is not a list of {noun}"
            hint = "use cpu=2,memory=4Gi, or CONTAINER:cpu=2 if the pod has several containers"
            raise UsageError(code, problem, hint=hint)
        try:
            is_valid = to_milli(quantity) >= 0
        except QuantityError:
            is_valid = False
        if not is_valid:
            problem = f"{quantity!r} in --{noun} is not an amount of {resource}"
            raise UsageError(code, problem, hint=_quantity_hint(resource, quantity))
        quantities[resource] = quantity
    return container, quantities


def _quantity_hint(resource: str, quantity: str) -> str:
    """Return how to write an amount of the resource, in place of the invalid `quantity`."""
    if quantity == MAX:
        return f"only --requests and --replicas take {MAX}"
    if resource == "cpu":
        return "use cores or millicores, such as 2, 0.5 or 500m"
    if match := re.fullmatch(r"(?i)([0-9.]+) ?([mgt])i?b?", quantity):
        amount = f"{match[1]}{match[2].upper()}"
        return f"write the unit as in {amount}i (powers of 1024) or {amount} (powers of 1000)"
    is_bytes = resource in ("memory", "ephemeral-storage") or resource.startswith("hugepages-")
    return "use a number with a unit, such as 512Mi or 4Gi" if is_bytes else "use a whole number"
