"""The table that says which module has the published form of a type."""

import pkgutil
from importlib import import_module

from kschedx.output import published
from kschedx.output.published import forms


def test_each_form_is_where_the_table_looks_for_it_and_no_entry_is_unused():
    for module in pkgutil.iter_modules(published.__path__):
        import_module(f"{published.__name__}.{module.name}")
    table = forms._MODULE_BY_PACKAGE
    used = set()

    for internal, form in forms._FORM_BY_TYPE.items():
        package = next(name for name in table if internal.__module__.startswith(name))
        assert form.__module__ == f"{published.__name__}.{table[package]}", internal
        used.add(package)

    assert used == set(table)
