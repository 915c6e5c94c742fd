"""The labels that charts and deploy tools change with each release."""

from typing import Final

VERSION_LABELS: Final = ("app.kubernetes.io/version", "chart", "helm.sh/chart")
"""No object that was not read is assumed to select these labels."""
