"""Finds the published form of an internal type, such as `EffectJson` for `Effect`."""

from collections.abc import Callable, Mapping
from functools import cache
from importlib import import_module
from typing import Any, Final, Protocol

from kschedx.base.record import Record


class Form[Internal](Protocol):
    """The class of a published form."""

    def convert(self, value: Internal, /) -> Record:
        """Convert an internal value."""


_MODULE_BY_PACKAGE: Final[Mapping[str, str]] = frozendict() | {
    "kschedx.advice": "fixes",
    "kschedx.changes.scenarios.drain": "drains",
    "kschedx.changes.scenarios.rollout": "rollouts",
    "kschedx.changes.verdicts": "assessments",
    "kschedx.diagnosis.autoscaling": "forecasts",
    "kschedx.diagnosis.forecasts": "forecasts",
    "kschedx.diagnosis.gangs": "gangs",
    "kschedx.diagnosis": "diagnoses",
    "kschedx.findings": "findings",
    "kschedx.input": "findings",
    "kschedx.model": "cluster",
    "kschedx.output": "diagnoses",
    "kschedx.replay.apiserver": "assessments",
    "kschedx.replay.engine": "diagnoses",
    "kschedx.replay.simulate.controllers": "rollouts",
    "kschedx.replay.simulate": "outcomes",
    "kschedx.rows": "cluster",
}
"""The module of this folder that has the forms for the types of a package. The first match counts.

A module is loaded on first use, so that the JSON of `why` does not load the types of `check`.
"""
_FORM_BY_TYPE: Final[dict[type, Form[Any]]] = {}


def published_form_of[Internal](
    internal: type[Internal],
) -> Callable[[Form[Internal]], Form[Internal]]:
    """Return a decorator that makes a class the published form of the type `internal`."""

    def register(form: Form[Internal]) -> Form[Internal]:
        _FORM_BY_TYPE[internal] = form
        return form

    return register


@cache
def form_for(kind: type[Record]) -> Form[Any] | None:
    """Return the published form of a type; None for a type of `output`, which is its own.

    Raises TypeError for an internal type without a form, so that nothing is published by accident.
    A type that inherits fields from an internal one is internal too.
    """
    records = (base for base in kind.__mro__ if issubclass(base, Record) and base is not Record)
    if all(base.__module__.startswith("kschedx.output.") for base in records):
        return None
    for package, module in _MODULE_BY_PACKAGE.items():
        if kind.__module__.startswith(package):
            import_module(f"{__package__}.{module}")
            break
    for base in kind.__mro__:
        if base in _FORM_BY_TYPE:
            return _FORM_BY_TYPE[base]
    raise TypeError(f"{kind.__name__} has no published form in {__package__}")
