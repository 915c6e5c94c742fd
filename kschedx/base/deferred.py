"""References to classes that can be looked for without importing their modules.

Most clusters have no objects of Kueue or Volcano, and importing their code would slow down every
start. A `lazy import` is not enough: `isinstance` or a lookup in a table would import the module.
"""

import sys
from collections.abc import Hashable, Mapping
from functools import cached_property
from importlib import import_module
from types import new_class

from kschedx.base.record import Record


class DeferredClass[T](Record, dict=True):
    """A reference to a class by its dotted path."""

    path: str
    """The module and the name in it, such as "kschedx.model.api.pod.Pod"."""
    base: type = object
    """The base class of the stand-in that `if_loaded` returns."""

    @cached_property
    def value(self) -> type[T]:
        """The class. Its module is imported if necessary."""
        imported: type[T] = getattr(import_module(self._module), self.name)
        return imported

    @property
    def name(self) -> str:
        return self.path.rpartition(".")[2]

    @property
    def if_loaded(self) -> type[T]:
        """The real class if its module has been imported, and else an empty stand-in class.

        Before the import, the class cannot have instances, so a search for instances of the
        stand-in correctly finds none. Do not store the result, because the module may be imported
        later.
        """
        return self.value if self._module in sys.modules else self._stand_in

    @cached_property
    def _module(self) -> str:
        return self.path.rpartition(".")[0]

    @cached_property
    def _stand_in(self) -> type[T]:
        return new_class(self.name, (self.base,))


type ByClass[T] = Mapping[Hashable, T]
"""A table whose keys are classes, or `DeferredClass` references to them."""


def entry_for_class[T](kind: type, table: ByClass[T]) -> T | None:
    """Return the table's value for exactly the class `kind`; None if it has none."""
    if kind in table:
        return table.get(kind)
    return table.get(DeferredClass(f"{kind.__module__}.{kind.__name__}"))


def inherited_entry[T](kind: type, table: ByClass[T]) -> T:
    """Return the table's value for the class `kind`, or else for its nearest base class.

    The table must have an entry for one of these classes.
    """
    entries = (entry_for_class(base, table) for base in kind.__mro__)
    return next(entry for entry in entries if entry is not None)
