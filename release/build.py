"""`make dist`: build everything that a release uploads, into dist/.

- in pypi/ the wheel and the sdist;
- for each platform a single file that needs only Python: a zip of the wheels of kschedx and its
  dependencies, for every supported Python;
- for each platform the archive that krew installs, and the manifest that names them;
- SHA256SUMS.

The same commit gives the same bytes. With names of platforms as arguments, only these are built.
"""

import gzip
import hashlib
import io
import re
import shutil
import subprocess
import sys
import tarfile
import tomllib
from collections.abc import Iterable, Sequence
from importlib.metadata import distribution
from pathlib import Path
from typing import Any, Final
from zipfile import ZIP_DEFLATED, ZipFile, ZipInfo

import yaml
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from kschedx import __version__

ROOT: Final = Path(__file__).parents[1]
WHEELS: Final = ROOT / "build" / "wheels"
PROJECT: Final[dict[str, Any]] = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
PYTHON: Final = (ROOT / ".python-version").read_text().strip()
"""The only Python that can load the compiled modules of a single file."""
PLATFORMS: Final = {
    # as Go and krew name them: as wheels name them
    "linux-amd64": ("manylinux2014_x86_64", "manylinux_2_17_x86_64", "manylinux_2_28_x86_64"),
    "linux-arm64": ("manylinux2014_aarch64", "manylinux_2_17_aarch64", "manylinux_2_28_aarch64"),
    "darwin-amd64": ("macosx_15_0_x86_64",),
    "darwin-arm64": ("macosx_15_0_arm64",),
}
UNUSED: Final = {"aiohttp", "aiohttp-retry"}
"""Only the asynchronous half of the Kubernetes client imports them; kschedx does not."""
LEFT_OUT: Final = re.compile(r"kubernetes/aio/|[^/]+\.data/|[^/]+\.dist-info/RECORD$")
COMPLETION_LINK: Final = (
    'ln -s kubectl-schedx "${KREW_ROOT:-$HOME/.krew}/bin/kubectl_complete-schedx"'
)
"""krew links only one program of an archive."""
EXECUTABLE: Final = 0o755
_DATE: Final = (1980, 1, 1, 0, 0, 0)


def packages(target: Path) -> list[Path]:
    """The wheel and the sdist."""
    run("hatchling", "build", "--directory", str(target))
    return sorted(target.glob(f"kschedx-{__version__}*"))


def run(*arguments: str) -> None:
    """Run a module of this environment, in the project's main folder."""
    subprocess.run([sys.executable, "-m", *arguments], cwd=ROOT, check=True)


def needed(name: str = "kschedx", found: frozenset[str] = frozenset()) -> frozenset[str]:
    """The packages that kschedx imports, and theirs."""
    found |= {name}
    # The installed metadata of kschedx may be older than pyproject.toml.
    declared = PROJECT["dependencies"] if name == "kschedx" else distribution(name).requires
    for requirement in map(Requirement, declared or []):
        other = canonicalize_name(requirement.name)
        wanted = requirement.marker is None or requirement.marker.evaluate({"extra": ""})
        if wanted and other not in found | UNUSED:
            found = needed(other, found)
    return found


def locked() -> dict[str, str]:
    """Each line of requirements.txt that kschedx needs to run."""
    text = (ROOT / "requirements.txt").read_text().replace("\\\n", " ")
    lines = {line.partition("==")[0]: line for line in text.splitlines() if "==" in line}
    return {name: lines[name] for name in sorted(needed() - {"kschedx"})}


def download(platform: str, lines: Iterable[str]) -> list[Path]:
    """The wheels for that platform."""
    folder = WHEELS / f"{platform}-{PYTHON}"
    folder.mkdir(parents=True, exist_ok=True)
    wanted = folder / "requirements.txt"
    wanted.write_text("\n".join(lines))
    run(
        *("pip", "download", "--quiet", "--dest", str(folder), "--require-hashes", "--no-deps"),
        *("--only-binary=:all:", "--python-version", PYTHON, "--requirement", str(wanted)),
        *(f"--platform={tag}" for tag in PLATFORMS[platform]),
    )
    return sorted(folder.glob("*.whl"))


def single_file(target: Path, platform: str, wheels: Iterable[Path]) -> Path:
    """All wheels in one zip that Python can run."""
    content: dict[str, bytes] = {}
    for wheel in wheels:
        with ZipFile(wheel) as archive:
            for name in archive.namelist():
                if not name.endswith("/") and not LEFT_OUT.match(name):
                    content[name] = archive.read(name)
    digest = hashlib.sha256()
    for name in sorted(content):
        digest.update(f"{name} {len(content[name])} ".encode() + content[name])
    start = (ROOT / "release" / "start.py").read_text()
    words = {"@BUILD@": digest.hexdigest()[:16], "@PLATFORM@": platform, "@PYTHON@": PYTHON}
    for word, value in words.items():
        start = start.replace(word, value)
    content["__main__.py"] = start.encode()

    packed = io.BytesIO()
    with ZipFile(packed, "w", ZIP_DEFLATED) as archive:
        for name in sorted(content):
            archive.writestr(ZipInfo(name, _DATE), content[name], ZIP_DEFLATED)
    path = target / f"kschedx-{__version__}-{platform}.pyz"
    path.write_bytes(b"#!/usr/bin/env python3\n" + packed.getvalue())
    path.chmod(EXECUTABLE)
    return path


def krew_archive(program: Path) -> Path:
    """The single file in an archive, because krew unpacks nothing else, with the license."""
    path = program.with_name(program.stem.replace("kschedx", "kubectl-schedx") + ".tar.gz")
    with (
        path.open("wb") as file,
        gzip.GzipFile("", "wb", fileobj=file, mtime=0) as packed,
        tarfile.open(fileobj=packed, mode="w") as archive,
    ):
        for name, source in (("LICENSE", ROOT / "LICENSE"), ("kubectl-schedx", program)):
            member = tarfile.TarInfo(name)
            member.size = source.stat().st_size
            member.mode = EXECUTABLE if source == program else 0o644
            with source.open("rb") as content:
                archive.addfile(member, content)
    return path


def krew_manifest(archives: dict[str, Path]) -> dict[str, Any]:
    """Upstream: krew pkg/index/types.go."""
    releases = f"{PROJECT['urls']['Source']}/releases/download/v{__version__}"
    return {
        "apiVersion": "krew.googlecontainertools.github.com/v1alpha2",
        "kind": "Plugin",
        "metadata": {"name": "schedx"},
        "spec": {
            "version": f"v{__version__}",
            "homepage": PROJECT["urls"]["Homepage"],
            "shortDescription": "Explain why pods are Pending",
            "description": (
                "Replays kube-scheduler on a live cluster or a snapshot: "
                "why a pod is Pending, what would help, what preemption would evict, and whether a "
                "rollout would get stuck. It only lists objects and never changes the cluster."
            ),
            "caveats": (
                f"This plugin needs Python {PYTHON} as python3 on your PATH.\n"
                "For shell completion, link it under the name that kubectl looks for:\n"
                f"  {COMPLETION_LINK}"
            ),
            "platforms": [
                {
                    "selector": {
                        "matchLabels": dict(zip(("os", "arch"), platform.split("-"), strict=True))
                    },
                    "uri": f"{releases}/{archive.name}",
                    "sha256": checksum(archive),
                    "bin": "kubectl-schedx",
                }
                for platform, archive in archives.items()
            ],
        },
    }


def checksum(path: Path) -> str:
    """SHA-256, as krew and sha256sum write it."""
    return hashlib.sha256(path.read_bytes()).hexdigest()


def build(target: Path, platforms: Sequence[str]) -> None:
    """Everything, for these platforms."""
    wheel = next(path for path in packages(target / "pypi") if path.suffix == ".whl")
    lines = locked()
    pure: list[Path] = []
    archives = {}
    for platform in platforms:
        wheels = [wheel, *pure, *download(platform, lines.values())]
        if not pure:  # the others differ by platform
            pure = [path for path in wheels[1:] if path.stem.endswith("-none-any")]
            for path in pure:
                del lines[canonicalize_name(path.name.partition("-")[0])]
        archives[platform] = krew_archive(single_file(target, platform, wheels))
    manifest = yaml.safe_dump(krew_manifest(archives), sort_keys=False, width=100)
    (target / "schedx.yaml").write_text(manifest)
    files = sorted(path for path in target.rglob("*") if path.is_file())
    sums = [f"{checksum(path)}  {path.name}\n" for path in files]
    (target / "SHA256SUMS").write_text("".join(sums))


if __name__ == "__main__":
    for folder in (WHEELS, ROOT / "dist"):
        shutil.rmtree(folder, ignore_errors=True)
    build(ROOT / "dist", sys.argv[1:] or list(PLATFORMS))
