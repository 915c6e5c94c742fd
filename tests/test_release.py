"""What `make dist` built: it installs, runs, and is built from the same bytes each time.

`.ci/fresh` builds it and names the folder in KSCHEDX_DIST; without it these tests are skipped.
"""

import hashlib
import os
import re
import stat
import subprocess
import sys
import tarfile
from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from kschedx import __version__
from kschedx.input.files.settings_file import read_value
from release.build import COMPLETION_LINK, PLATFORMS, ROOT, WHEELS, packages, single_file

WHY: Final = ("why", "deploy/checkout", "-n", "shop", "-f", "example:idle")
HERE: Final = "linux-amd64"


@pytest.fixture(scope="module")
def dist() -> Path:
    named = os.environ.get("KSCHEDX_DIST", "")
    if not named:
        pytest.skip("needs the packages: make dist")
    return Path(named).resolve()


@pytest.fixture(scope="module")
def screen() -> str:
    """The example in the README."""
    text = (ROOT / "README.md").read_text()
    return text.partition(f"$ kschedx {' '.join(WHY)}\n")[2].partition("```")[0]


@pytest.fixture(scope="module")
def home(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Where the single file unpacks itself, once for all tests."""
    return tmp_path_factory.mktemp("home")


def ran(program: Path, *arguments: str, home: Path) -> tuple[int, str, str]:
    """The program in an environment that has nothing but this home."""
    environment = {"HOME": str(home), "PATH": f"{Path(python()).parent}:/usr/bin:/bin"}
    done = subprocess.run(
        [program, *arguments], env=environment, capture_output=True, text=True, check=False
    )
    return done.returncode, done.stdout, done.stderr


def python() -> str:
    """This Python without the packages of the environment."""
    return str(Path(sys.base_prefix) / "bin" / "python3")


def test_build_is_reproducible(dist: Path, tmp_path: Path) -> None:
    again = packages(tmp_path)
    wheels = [*again[:1], *sorted(WHEELS.glob(f"{HERE}-*/*.whl"))]
    again.append(single_file(tmp_path, HERE, wheels))

    assert [path.read_bytes() == next(dist.rglob(path.name)).read_bytes() for path in again] == [
        True
    ] * 3


def test_the_sdist_makes_the_same_wheel(dist: Path, tmp_path: Path) -> None:
    with tarfile.open(dist / "pypi" / f"kschedx-{__version__}.tar.gz") as sdist:
        sdist.extractall(tmp_path, filter="data")
    build = [sys.executable, "-m", "hatchling", "build", "--target", "wheel"]
    subprocess.run(build, cwd=tmp_path / f"kschedx-{__version__}", check=True, capture_output=True)
    wheel = next(tmp_path.glob("*/dist/*.whl"))

    assert wheel.read_bytes() == (dist / "pypi" / wheel.name).read_bytes()


def test_the_wheel_runs_in_an_empty_environment(dist: Path, tmp_path: Path, screen: str) -> None:
    subprocess.run([python(), "-m", "venv", tmp_path / "venv"], check=True)
    pip = [str(tmp_path / "venv" / "bin" / "pip"), "install", "--quiet", "--no-compile"]
    locked = ["--require-hashes", "--no-deps", "-r", str(ROOT / "requirements.txt")]
    subprocess.run([*pip, *locked], check=True)
    subprocess.run([*pip, "--no-index", str(next(dist.glob("pypi/*.whl")))], check=True)
    programs = tmp_path / "venv" / "bin"

    assert ran(programs / "kschedx", *WHY, home=tmp_path) == (0, screen, "")
    assert ran(programs / "kubectl-schedx", "--version", home=tmp_path)[0] == 0


def test_the_single_file_needs_only_python(dist: Path, home: Path, screen: str) -> None:
    program = dist / f"kschedx-{__version__}-{HERE}.pyz"

    assert ran(program, *WHY, home=home) == (0, screen, "")
    assert [path.name for path in home.iterdir()] == [".cache"]


def test_the_single_file_loads_re2(dist: Path, home: Path) -> None:
    ran(dist / f"kschedx-{__version__}-{HERE}.pyz", "--version", home=home)
    folder = next((home / ".cache" / "kschedx").iterdir())
    code = "from kschedx.model.cel.regex import find; print(find('[0-9]+', 'A100'))"
    code = f"import sys; sys.path.insert(0, {str(folder)!r}); {code}"

    assert ran(Path(python()), "-I", "-c", code, home=home) == (0, "100\n", "")


def test_the_single_file_runs_without_a_home(dist: Path) -> None:
    """As in a container with a read-only file system."""
    program = dist / f"kschedx-{__version__}-{HERE}.pyz"

    assert ran(program, "--version", home=Path("/proc"))[:2] == (0, f"kschedx {__version__}\n")


def test_the_single_file_can_talk_to_a_cluster(dist: Path, home: Path, tmp_path: Path) -> None:
    """The client is left out in part: what remains gets as far as the network."""
    cluster = {"name": "gone", "cluster": {"server": "https://127.0.0.1:9"}}
    context = {"name": "gone", "context": {"cluster": "gone", "user": ""}}
    config = {"clusters": [cluster], "contexts": [context], "current-context": "gone"}
    (tmp_path / "kubeconfig").write_text(yaml.safe_dump(config))
    code, _, errors = ran(
        dist / f"kschedx-{__version__}-{HERE}.pyz",
        *("why", "--kubeconfig", str(tmp_path / "kubeconfig")),
        home=home,
    )

    assert (code, errors.partition(":")[0]) == (3, "error[api-unreachable]")


def test_krew_archive_installs_and_runs(dist: Path, home: Path, tmp_path: Path) -> None:
    """`kubectl krew install --manifest=schedx.yaml --archive=...`, written after krew's source.

    Upstream: krew internal/index/validation/validate.go and internal/installation/install.go.
    """
    manifest = read_value(str(dist / "schedx.yaml"))
    assert_valid(manifest, "schedx")
    platform = next(
        item
        for item in manifest["spec"]["platforms"]
        if item["selector"]["matchLabels"] == {"os": "linux", "arch": "amd64"}
    )
    archive = dist / platform["uri"].rpartition("/")[2]
    assert hashlib.sha256(archive.read_bytes()).hexdigest() == platform["sha256"]
    store, links = tmp_path / "store" / "schedx" / manifest["spec"]["version"], tmp_path / "bin"
    store.mkdir(parents=True)
    links.mkdir()
    with tarfile.open(archive, "r:gz") as packed:
        assert [member.name for member in packed if ".." in member.name or not member.isreg()] == []
        packed.extractall(store, filter="data")
    (links / "kubectl-schedx").symlink_to(store / platform["bin"])

    assert (store / "LICENSE").is_file()
    assert stat.S_IMODE((store / platform["bin"]).stat().st_mode) == 0o755
    assert ran(links / "kubectl-schedx", "why", "--help", home=home)[1].startswith(
        "Usage: kubectl schedx why"
    )
    assert COMPLETION_LINK in manifest["spec"]["caveats"]
    subprocess.run(["sh", "-c", COMPLETION_LINK], env={"KREW_ROOT": str(tmp_path)}, check=True)
    assert ran(links / "kubectl_complete-schedx", "pree", home=home)[1].startswith("preempt")


def assert_valid(manifest: dict[str, Any], name: str) -> None:
    """krew refuses unknown fields, and what these lines refuse."""
    spec = manifest["spec"]
    assert manifest.keys() == {"apiVersion", "kind", "metadata", "spec"}
    assert manifest["apiVersion"] == "krew.googlecontainertools.github.com/v1alpha2"
    assert (manifest["kind"], manifest["metadata"]) == ("Plugin", {"name": name})
    texts = {"version", "shortDescription", "description", "caveats", "homepage"}
    assert spec.keys() == texts | {"platforms"}
    assert all(isinstance(spec[text], str) and spec[text] for text in texts)
    assert re.fullmatch(r"v\d+\.\d+\.\d+(-[0-9a-z.]+)?", spec["version"])
    assert "\n" not in spec["shortDescription"]
    assert spec["platforms"]
    for platform in spec["platforms"]:
        assert platform.keys() == {"uri", "sha256", "selector", "bin"}
        assert re.fullmatch(r"[a-f0-9]{64}", platform["sha256"])
        assert platform["selector"].keys() == {"matchLabels"}
        assert "-".join(platform["selector"]["matchLabels"].values()) in PLATFORMS
        assert platform["selector"]["matchLabels"].keys() == {"os", "arch"}
