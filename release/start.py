"""The start of the single file: unpack it once, because Python loads no compiled module from a zip.

The folder is ~/.cache/kschedx, or a temporary one if that cannot be written.
"""

import os
import shutil
import sys
import tempfile
from contextlib import ExitStack
from pathlib import Path
from zipfile import ZipFile

_NEEDS = "this file of kschedx needs Python @PYTHON@ on @PLATFORM@, with glibc on Linux"


def unpacked(archive: Path, at_end: ExitStack) -> Path:
    """The folder with the content of this file."""
    try:
        cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "kschedx"
        cache.mkdir(mode=0o700, parents=True, exist_ok=True)
        if cache.stat().st_uid != os.getuid():
            raise PermissionError  # another user could have put code there
        folder = cache / "@BUILD@"
        if folder.is_dir():
            return folder
        new = Path(tempfile.mkdtemp(dir=cache))
    except (OSError, RuntimeError):  # a read-only file system, or no home
        folder = new = Path(tempfile.mkdtemp(prefix="kschedx-"))
        at_end.callback(shutil.rmtree, new, ignore_errors=True)
    with ZipFile(archive) as content:
        content.extractall(new)
    if new != folder:
        try:
            new.rename(folder)  # at once: nobody sees half of it
        except OSError:  # another process was faster
            shutil.rmtree(new)
    return folder


def start(at_end: ExitStack) -> None:
    """Run kschedx."""
    if sys.version_info < (3, 15):  # any python3 may start this file
        sys.exit(_NEEDS)  # noqa: TID251
    sys.path[0] = str(unpacked(Path(__file__).parent, at_end))
    try:
        import msgspec  # noqa: F401
    except ImportError:  # its compiled part is for other machines or other Pythons
        sys.exit(_NEEDS)  # noqa: TID251
    if Path(sys.argv[0]).name == "kubectl_complete-schedx":
        from kschedx.cli.kubectl_plugin import kubectl_complete as main
    else:
        from kschedx.__main__ import main

    main()


with ExitStack() as stack:  # kschedx ends without running the functions of `atexit`
    start(stack)
