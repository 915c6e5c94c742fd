"""ServiceSpreadingPriority: the name of SelectorSpreadPriority before Kubernetes 1.0.

Upstream: pkg/scheduler/algorithmprovider/defaults/defaults.go (v1.11.10).
Differences: none. Upstream intends to use only the selectors of Services here, but in fact also
uses those of controllers.
"""

from __future__ import annotations

from typing import ClassVar

from kschedx.schedulers.legacy.priorities.selector_spread import SelectorSpread


class ServiceSpreading(SelectorSpread):
    """The SelectorSpread priority under its old name, ServiceSpreadingPriority."""

    name: ClassVar[str] = "ServiceSpreadingPriority"
