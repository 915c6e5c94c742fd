"""A release that Helm has installed on a control plane, and two ways to test its upgrade."""

import os
import shlex
from pathlib import Path

from benchmarks.bench import Bench, program_path
from benchmarks.clusters import as_stored
from benchmarks.flux_repository import TEMPLATE
from benchmarks.live import serve

FOLDER = "helm-release"
TRY, BY_HAND = f"sh {FOLDER}/try.sh", f"sh {FOLDER}/by-hand.sh"
SCRIPTS = {
    "install.sh": "helm install web ./app --set cpu=100m",
    "try.sh": "kschedx try helm upgrade web ./app --reuse-values --set cpu=200m",
    "by-hand.sh": """\
helm history web
helm get manifest web >old.yaml
helm get values web -o yaml >values.yaml
helm template web ./app -f values.yaml --set cpu=200m >new.yaml
kschedx check new.yaml --base old.yaml""",
}


def install(bench: Bench, folder: Path) -> None:
    """Serve a cluster, write the chart and the scripts, and install the release."""
    path = os.pathsep.join(str(Path(program_path(name)).parent) for name in ("helm", "kschedx"))
    serve(bench, as_stored.cluster(nodes=10))
    (folder / "app/templates").mkdir(parents=True)
    (folder / "app/Chart.yaml").write_text("{apiVersion: v2, name: app, version: 1.0.0}")
    (folder / "app/templates/app.yaml").write_text(TEMPLATE)
    start = f"set -e\ncd {FOLDER}\nexport KUBECONFIG=../kubeconfig PATH={shlex.quote(path)}"
    for name, commands in SCRIPTS.items():
        (folder / name).write_text(f"{start}\n{commands}\n")
    bench.run(f"sh {FOLDER}/install.sh")
