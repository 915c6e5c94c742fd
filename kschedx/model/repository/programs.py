"""Runs the user's helm, kustomize and git: without a shell, and within limits of time and size."""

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

from kschedx.model.repository.problems import RenderError, SetupError

MAX_SECONDS: Final = 120
MAX_OUTPUT_BYTES: Final = 64 << 20
MAX_MEMORY_BYTES: Final = 4 << 30
MAX_INPUT_BYTES: Final = 256 << 20
_MAX_ERROR_BYTES: Final = 1 << 16
_KEPT: Final = ("PATH", "SYSTEMROOT", "TMPDIR")
_LESS_COLLECTING: Final = {"GOGC": "400", "GOMEMLIMIT": "1GiB"}
"""The programs are written in Go, and end before much garbage has to be collected."""
_NOT_FOR_HELM: Final = ("HELM_KUBE", "HELM_NAMESPACE", "HELM_DEBUG")
_STOP_SIGNALS: Final = ("SIGINT", "SIGTERM", "SIGHUP")
_running: Final[set["subprocess.Popen[bytes]"]] = set()
_stopping: Final = threading.Event()


class ProgramError(RenderError):
    """A program has ended with an error. The message is its own, and may hold a secret."""


@contextmanager
def stopped_by_signals() -> Iterator[None]:
    """Let a signal end the programs and delete their copies, before it has its usual effect."""
    received: list[int] = []

    def stop(number: int, _: object) -> None:
        if not received:  # a second signal must not interrupt the cleaning up
            received.append(number)
            _stopping.set()
            for process in list(_running):
                _stop(process, threading.Event())
            raise KeyboardInterrupt

    is_main = threading.current_thread() is threading.main_thread()
    numbers = [getattr(signal, name) for name in _STOP_SIGNALS if is_main and hasattr(signal, name)]
    heeded = [n for n in numbers if signal.getsignal(n) not in (signal.SIG_IGN, None)]
    before = {number: signal.signal(number, stop) for number in heeded}
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)
        _stopping.clear()
        for number in received:
            signal.raise_signal(number)


def find_program(*names: str) -> str:
    """Return the path of the first of these programs. Raises RenderError if there is none."""
    # With a relative folder on the PATH, a pull request could bring its own program.
    path = os.pathsep.join(each for each in os.get_exec_path() if Path(each).is_absolute())
    for name in names:
        if (found := shutil.which(name, path=path)) and Path(found).is_absolute():
            return found
    if names[1:]:
        raise SetupError(f"neither {' nor '.join(names)} is installed")
    raise SetupError(f"{names[0]} is not installed")


@contextmanager
def temporary_copy(files: Mapping[str, bytes]) -> Iterator[Path]:
    """Write these files into a new folder, and delete it afterwards. Raises RenderError."""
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
    """Return an environment with an empty home beside `folder`, and no setting but `kept`."""
    environment = {name: os.environ[name] for name in (*_KEPT, *kept) if name in os.environ}
    home = str(folder.parent / "home")
    environment |= _LESS_COLLECTING
    return environment | {"HOME": home, "USERPROFILE": home, "GIT_ALLOW_PROTOCOL": "none"}


def environment_of_user() -> dict[str, str]:
    """Return the user's environment for helm, without plugins or its own choice of a cluster."""
    kept = {name: value for name, value in os.environ.items() if not name.startswith(_NOT_FOR_HELM)}
    paths = filter(None, kept.get("KUBECONFIG", "").split(os.pathsep))  # helm runs elsewhere
    kept["KUBECONFIG"] = os.pathsep.join(str(Path(each).absolute()) for each in paths)
    return kept | _LESS_COLLECTING | {"HELM_PLUGINS": os.devnull, "HELM_NO_PLUGINS": "1"}


def run(
    command: Sequence[str], folder: Path, environment: Mapping[str, str], stdin: bytes = b""
) -> bytes:
    """Return the output of a program that runs in `folder`. Raises RenderError."""
    name = Path(command[0]).stem
    timed_out = threading.Event()
    with tempfile.TemporaryFile() as errors:
        try:
            process = subprocess.Popen(
                command,
                cwd=folder,
                env=environment,
                stdin=subprocess.PIPE if stdin else subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=errors,
                start_new_session=True,
            )
        except (OSError, ValueError) as error:
            raise SetupError(f"{name} cannot be started") from error
        timer = threading.Timer(MAX_SECONDS, _stop, (process, timed_out))
        with process:
            assert process.stdout is not None
            try:
                _running.add(process)
                if _stopping.is_set():
                    raise RenderError(f"{name} was stopped")
                timer.start()
                _set_limits(process.pid)
                if process.stdin is not None:
                    with suppress(BrokenPipeError), process.stdin:  # helm reads before it writes
                        process.stdin.write(stdin)
                output = process.stdout.read(MAX_OUTPUT_BYTES + 1)
                if len(output) > MAX_OUTPUT_BYTES:
                    raise RenderError(f"{name} printed more than {MAX_OUTPUT_BYTES >> 20}Mi")
                process.wait()
            finally:
                timer.cancel()
                _stop(process, threading.Event())
                _running.discard(process)
        if timed_out.is_set():
            raise RenderError(f"{name} took longer than {MAX_SECONDS}s")
        if process.returncode:
            errors.seek(0)
            text = errors.read(_MAX_ERROR_BYTES).decode(errors="replace")
            raise ProgramError(text.replace(f"{folder}{os.sep}", "").replace(str(folder), "."))
    return output


def _stop(process: "subprocess.Popen[bytes]", stopped: threading.Event) -> None:
    """Kill a program that still runs, and those that it has started."""
    if process.returncode is None:
        stopped.set()
        if sys.platform != "win32":
            with suppress(OSError):
                os.killpg(process.pid, 9)
        process.kill()


def _set_limits(pid: int) -> None:
    """Limit the memory, and the processor time for the case that kschedx itself is killed."""
    if sys.platform == "linux":
        import resource

        with suppress(OSError, ValueError):  # it has ended, or has a lower limit
            resource.prlimit(pid, resource.RLIMIT_DATA, (MAX_MEMORY_BYTES, MAX_MEMORY_BYTES))
            seconds = (MAX_SECONDS + 1) * (os.cpu_count() or 1)
            resource.prlimit(pid, resource.RLIMIT_CPU, (seconds, seconds))
