"""`kschedx rbac`, which prints the ClusterRole that kschedx needs."""

import sys
from pathlib import Path


def rbac() -> None:
    """Print the ClusterRole that kschedx needs.

    It allows only to list objects, and no Secrets. The YAML also has a service account with that
    role, in the namespace kschedx. This command does not contact a cluster.

    Examples:
      kschedx rbac > rbac.yaml
      kschedx rbac | kubectl apply -f -
    """
    package = Path(__file__).parents[2]
    # An installed package contains the file. A git checkout has it in the folder docs.
    candidates = package / "rbac.yaml", package.parent / "docs" / "rbac.yaml"
    manifest = next(path for path in candidates if path.is_file())
    sys.stdout.write(manifest.read_text(encoding="utf-8"))
