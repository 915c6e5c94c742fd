"""Runs the user's helm, kustomize and git: without a shell, and within limits of time and size.

The files to render may come from a pull request that nobody has reviewed. So this module also
provides a temporary copy of only the files that a program needs, and an environment without the
user's settings.
"""

import os
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final
lazy import resource

from kschedx.input.repository.problems import RenderError, SetupError

MAX_SECONDS: Final = 120
MAX_OUTPUT_BYTES: Final = 64 << 20
MAX_MEMORY_BYTES: Final = 4 << 30
MAX_INPUT_BYTES: Final = 256 << 20
_MAX_ERROR_BYTES: Final = 1 << 16
_ALWAYS_KEPT_VARIABLES: Final = ("PATH", "SYSTEMROOT", "TMPDIR")
"""The environment variables that even `empty_environment` passes on."""
_GO_GC_SETTINGS: Final = frozendict() | {"GOGC": "400", "GOMEMLIMIT": "1GiB"}
"""Settings that make Go collect garbage less often, which is faster for such short programs."""
_DROPPED_HELM_PREFIXES: Final = ("HELM_KUBE", "HELM_NAMESPACE", "HELM_DEBUG")
"""The prefixes of the user's environment variables that helm does not get."""
_STOP_SIGNALS: Final = ("SIGINT", "SIGTERM", "SIGHUP")
_running: Final[set[subprocess.Popen[bytes]]] = set()
"""The programs that are running now, in all threads."""
_stopping: Final = threading.Event()
"""Set after a signal, so that a program that another thread is just starting is stopped too."""


class ProgramError(RenderError):
    """A program has ended with an error. The message is its stderr, which may hold a secret."""


@contextmanager
def cleanup_on_signals() -> Iterator[None]:
    """Within this context, clean up before SIGINT, SIGTERM or SIGHUP has its usual effect.

    The signal kills the running programs and raises KeyboardInterrupt, so that inner `with` blocks
    delete their temporary folders. When the context ends, the signal is raised again.
    """
    received: list[int] = []

    def handle_signal(number: int, _: object) -> None:
        if not received:  # a second signal must not interrupt the cleaning up
            received.append(number)
            _stopping.set()
            for process in list(_running):
                _kill(process)
            raise KeyboardInterrupt

    old_handlers = {number: signal.signal(number, handle_signal) for number in _signals_to_handle()}
    try:
        yield
    finally:
        for number, handler in old_handlers.items():
            signal.signal(number, handler)
        _stopping.clear()
        for number in received:
            signal.raise_signal(number)


def _signals_to_handle() -> list[int]:
    """Return the stop signals that this platform has, and that the process does not ignore."""
    # Python lets only the main thread set a signal handler.
    if threading.current_thread() is not threading.main_thread():
        return []
    numbers = [getattr(signal, name) for name in _STOP_SIGNALS if hasattr(signal, name)]
    # None means a handler that was not set from Python, and that could not be restored.
    return [number for number in numbers if signal.getsignal(number) not in (signal.SIG_IGN, None)]


def find_program(*names: str) -> str:
    """Return the path of the first of these programs that is installed. Raises SetupError."""
    # With a relative folder on the PATH, a pull request could bring its own program.
    search_path = os.pathsep.join(
        folder for folder in os.get_exec_path() if Path(folder).is_absolute()
    )
    for name in names:
        if (program := shutil.which(name, path=search_path)) and Path(program).is_absolute():
            return program
    if len(names) > 1:
        raise SetupError(f"neither {' nor '.join(names)} is installed")
    raise SetupError(f"{names[0]} is not installed")


@contextmanager
def temporary_copy(files: Mapping[str, bytes]) -> Iterator[Path]:
    """Write `files`, given as contents by path, into a new folder, and delete it afterwards.

    Raises RenderError if the files are too large or cannot be written.
    """
    if sum(map(len, files.values())) > MAX_INPUT_BYTES:
        raise RenderError(f"its files have more than {MAX_INPUT_BYTES >> 20}Mi")
    with tempfile.TemporaryDirectory(prefix="kschedx-") as name:
        folder = Path(name).resolve() / "files"
        try:
            folder.mkdir()
            for path, content in files.items():
                (folder / path).parent.mkdir(parents=True, exist_ok=True)
                (folder / path).write_bytes(content)
        except (OSError, ValueError) as error:
            raise RenderError("its files cannot be copied to a temporary folder") from error
        yield folder


def empty_environment(folder: Path, kept: Sequence[str] = ()) -> dict[str, str]:
    """Return an environment without the user's settings, for a program that runs in `folder`.

    Its home folder lies beside `folder` and has no files, and git may use no protocol. `kept` names
    further variables to pass on.
    """
    environment = {
        name: os.environ[name] for name in (*_ALWAYS_KEPT_VARIABLES, *kept) if name in os.environ
    }
    home = str(folder.parent / "home")
    environment |= _GO_GC_SETTINGS
    return environment | {"HOME": home, "USERPROFILE": home, "GIT_ALLOW_PROTOCOL": "none"}


def environment_of_user() -> dict[str, str]:
    """Return the user's environment for helm, with plugins turned off.

    Helm's own variables for the cluster and the namespace are dropped, since kschedx chooses them.
    """
    environment = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(_DROPPED_HELM_PREFIXES)
    }
    # helm may run in another folder, where a relative path would not be found.
    kubeconfigs = filter(None, environment.get("KUBECONFIG", "").split(os.pathsep))
    environment["KUBECONFIG"] = os.pathsep.join(str(Path(path).absolute()) for path in kubeconfigs)
    return environment | _GO_GC_SETTINGS | {"HELM_PLUGINS": os.devnull, "HELM_NO_PLUGINS": "1"}


def run(
    command: Sequence[str], folder: Path, environment: Mapping[str, str], stdin: bytes = b""
) -> bytes:
    """Run a program in `folder`, and return its standard output.

    Raises ProgramError if its exit code is not 0, and another RenderError if it cannot be started,
    exceeds the limit of time or output, or is stopped before it begins.
    """
    name = Path(command[0]).stem
    timed_out = threading.Event()
    with tempfile.TemporaryFile() as stderr_file:
        try:
            process = subprocess.Popen(
                command,
                cwd=folder,
                env=environment,
                stdin=subprocess.PIPE if stdin else subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=stderr_file,
                start_new_session=True,  # so that `_kill` reaches its child processes
            )
        except (OSError, ValueError) as error:
            raise SetupError(f"{name} cannot be started") from error
        timer = threading.Timer(MAX_SECONDS, _kill, (process, timed_out))
        with process:
            assert process.stdout is not None
            try:
                _running.add(process)
                if _stopping.is_set():
                    raise RenderError(f"{name} was stopped")
                timer.start()
                _set_limits(process.pid)
                if process.stdin is not None:
                    # This cannot deadlock, because helm reads its input before it writes.
                    with suppress(BrokenPipeError), process.stdin:
                        process.stdin.write(stdin)
                output = process.stdout.read(MAX_OUTPUT_BYTES + 1)
                if len(output) > MAX_OUTPUT_BYTES:
                    raise RenderError(f"{name} printed more than {MAX_OUTPUT_BYTES >> 20}Mi")
                process.wait()
            finally:
                timer.cancel()
                _kill(process)
                _running.discard(process)
        if timed_out.is_set():
            raise RenderError(f"{name} took longer than {MAX_SECONDS}s")
        if process.returncode:
            stderr_file.seek(0)
            text = stderr_file.read(_MAX_ERROR_BYTES).decode(errors="replace")
            # The name of a temporary folder means nothing to the user, so paths become relative.
            raise ProgramError(text.replace(f"{folder}{os.sep}", "").replace(str(folder), "."))
    return output


def _kill(process: subprocess.Popen[bytes], was_killed: threading.Event | None = None) -> None:
    """If a program still runs, kill it with its child processes, and set `was_killed`."""
    if process.returncode is None:
        if was_killed is not None:
            was_killed.set()
        if sys.platform != "win32":
            with suppress(OSError):
                os.killpg(process.pid, 9)  # SIGKILL
        process.kill()


def _set_limits(pid: int) -> None:
    """Limit the memory and the processor time of a process, on Linux only.

    The limit of processor time ends the process even if kschedx itself has been killed.
    """
    if sys.platform == "linux":
        with suppress(OSError, ValueError):  # the process has ended, or has a lower limit
            resource.prlimit(pid, resource.RLIMIT_DATA, (MAX_MEMORY_BYTES, MAX_MEMORY_BYTES))
            seconds = (MAX_SECONDS + 1) * (os.cpu_count() or 1)
            resource.prlimit(pid, resource.RLIMIT_CPU, (seconds, seconds))
