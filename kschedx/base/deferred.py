"""Deferred: a row of a table whose module is imported only when the row is used."""

import sys
from collections.abc import Hashable, Mapping
from importlib import import_module
from types import new_class
from typing import Generic, TypeVar

from kschedx.base.record import Record, cached_property

T = TypeVar("T")


class Deferred(Record, Generic[T], dict=True):
    """The name of a value that few clusters need, such as the controller of Argo Rollouts."""

    path: str
    """The module and the name in it, such as "kschedx.model.api.pod.Pod"."""

    @cached_property
    def value(self) -> T:
        module, _, name = self.path.rpartition(".")
        found: T = getattr(import_module(module), name)
        return found


class DeferredClass(Deferred[type[T]], Generic[T]):
    """The name of a class that code can look for without importing it."""

    base: type = object

    @property
    def name(self) -> str:
        return self.path.rpartition(".")[2]

    @property
    def if_loaded(self) -> type[T]:
        """The class to look for. Before its import it has no instances, so a stand-in will do.

        The result must not be stored.
        """
        return self.value if self._module in sys.modules else self._stand_in

    @cached_property
    def _module(self) -> str:
        return self.path.rpartition(".")[0]

    @cached_property
    def _stand_in(self) -> type[T]:
        return new_class(self.name, (self.base,))


ByClass = Mapping[Hashable, T]
"""A table that may name classes which are not imported."""


def entry_for_class(kind: type, table: ByClass[T]) -> T | None:
    """Return what a table has for exactly this class."""
    return table.get(kind if kind in table else DeferredClass(f"{kind.__module__}.{kind.__name__}"))


def inherited_entry(kind: type, table: ByClass[T]) -> T:
    """Return what a table has for a class, or else for its nearest base class."""
    return next(
        found for base in kind.__mro__ if (found := entry_for_class(base, table)) is not None
    )
