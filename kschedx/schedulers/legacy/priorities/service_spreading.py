"""ServiceSpreadingPriority: the name that SelectorSpreadPriority had before 1.0.

Upstream: pkg/scheduler/algorithmprovider/defaults/defaults.go (v1.11.10).
Differences: none. Upstream means to leave out the selectors of controllers here, but counts them.
"""

from __future__ import annotations

from typing import ClassVar

from kschedx.schedulers.legacy.priorities.selector_spread import SelectorSpread


class ServiceSpreading(SelectorSpread):
    """The SelectorSpread priority under its old name, ServiceSpreadingPriority."""

    name: ClassVar[str] = "ServiceSpreadingPriority"
