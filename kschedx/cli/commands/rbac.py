"""`kschedx rbac`, which prints the role that kschedx needs."""

import re
import sys
from pathlib import Path
from typing import Annotated

from kschedx.base.errors import UsageError
from kschedx.cli.arguments.options import namespace_option
lazy from kschedx.input.live.role import namespace_role


def rbac(
    namespace: Annotated[
        str | None, namespace_option(help="Print a Role for this namespace, and no ClusterRole.")
    ] = None,
) -> None:
    """Print the role that kschedx needs.

    It allows only to read objects, and no Secrets. The YAML also has a service account with that
    role, in the namespace kschedx or in that of -n. This command does not contact a cluster.

    Examples:
      kschedx rbac > rbac.yaml
      kschedx rbac | kubectl apply -f -
      kschedx rbac -n shop | kubectl apply -f -
    """
    if namespace is not None:
        if not re.fullmatch(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?", namespace):
            raise UsageError("not-a-namespace", f"{namespace!r} is not the name of a namespace")
        sys.stdout.write(namespace_role(namespace))
        return
    package = Path(__file__).parents[2]
    # An installed package contains the file. A git checkout has it in the folder docs.
    candidates = package / "rbac.yaml", package.parent / "docs" / "rbac.yaml"
    manifest = next(path for path in candidates if path.is_file())
    sys.stdout.write(manifest.read_text(encoding="utf-8"))
