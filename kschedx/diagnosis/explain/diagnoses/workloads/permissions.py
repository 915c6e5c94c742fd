"""Recognizes that the API server forbids a controller to create what it should."""

from typing import Final

from kschedx.base.lazy_regex import lazy_compile

_CANNOT: Final = lazy_compile(r"cannot \w+ resource")
NO_FINALIZERS: Final = "resource you can't set finalizers"
"""The words of the admission plugin OwnerReferencesPermissionEnforcement, which names no user."""


def lacks_permission(message: str) -> bool:
    """Return whether a controller's error is a refusal for the lack of a permission."""
    return NO_FINALIZERS in message or bool(_CANNOT.search(message))
