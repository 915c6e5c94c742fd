"""The Kubernetes release whose scheduler plugins are built into Volcano."""

from __future__ import annotations

from typing import Final

from kschedx.api.release import parse_release

KUBERNETES: Final = parse_release("1.36", {})
