"""A command in `kschedx shell` does what it does outside, and nothing outlives the shell."""

import json
import os
import pty
import signal
import socket
import stat
import subprocess
import sys
import termios
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from unittest import mock

import pytest

from kschedx.cli.arguments.options import Display, Sources
from kschedx.cli.main import run
from kschedx.cli.shell import server
from kschedx.cli.sources.live_cluster import LiveCluster
from kschedx.cli.sources.needs import Needs
from kschedx.input.live.watches import Watches
from tests.cli.shell_session import (
    KSCHEDX,
    Session,
    marked_environment,
    marked_processes,
    run_kschedx,
    shell_session,
    status_of,
)
from tests.input.live.plugins import API
from tests.input.live.watched_cluster import WatchedCluster, wait_until, watched_cluster
from tests.replay.simulate.clusters import deployment, node, pod

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="finds processes in /proc")
ITEMS = (node("n1"), node("n2"), *deployment("web", "1", "n1", "n2"), pod("big", "9"))
WHY = ("why", "big", "--no-fixes")
NOBODY = 65534


@pytest.fixture(scope="module")
def cluster() -> Iterator[WatchedCluster]:
    with watched_cluster(ITEMS) as running:
        yield running


@pytest.fixture(scope="module")
def kubeconfig(cluster: WatchedCluster, tmp_path_factory: pytest.TempPathFactory) -> str:
    return cluster.write_kubeconfig(tmp_path_factory.mktemp("shell") / "kubeconfig")


@pytest.fixture(scope="module")
def shell(kubeconfig: str) -> Iterator[Session]:
    with shell_session(kubeconfig) as session:
        yield session


@contextmanager
def lists_pods(cluster: WatchedCluster, times: int) -> Iterator[None]:
    before = cluster.lists_of("pods")
    yield
    assert cluster.lists_of("pods") - before == times


def has_threads(pid: int) -> bool:
    return len(list(Path(f"/proc/{pid}/task").iterdir())) > 1


@contextmanager
def waiting_command(
    shell: Session, cluster: WatchedCluster, **options: object
) -> Iterator[tuple[subprocess.Popen[bytes], int]]:
    """Give a client, and the process that runs its command and waits for the API server."""
    wait_until(lambda: shell.processes() == shell.own_processes)
    cluster.gate.clear()
    with shell.start(*WHY, **options) as client:
        try:

            def commands() -> set[int]:
                return shell.processes() - shell.own_processes - {client.pid}

            # Only a request starts a thread.
            wait_until(lambda: any(map(has_threads, commands())))
            (command,) = commands()
            yield client, command
        finally:
            cluster.gate.set()
            client.kill()


def test_the_first_line_says_what_is_followed(shell):
    assert shell.greeting == "Following 2 nodes and 3 pods of context test.\n"


@pytest.mark.parametrize(
    ("words", "code"),
    [
        (("why", "big"), 0),
        (("why", "no-such-pod", "-o", "json"), 3),
        (("try", "--fail-on", "risk", "kubectl scale deploy/web --replicas 20"), 1),
        (("why", "--no-such-option"), 2),
    ],
)
def test_a_command_gives_the_same_bytes_and_exit_code_without_a_list(shell, cluster, words, code):
    with lists_pods(cluster, 0):
        inside = shell.run(*words)

    assert inside == shell.run_outside(*words)
    assert inside.code == code


def test_a_change_is_in_the_next_answer(shell, cluster):
    with lists_pods(cluster, 0):
        cluster.put(pod("late", "7"))
        added = shell.run("why", "--no-fixes")
        cluster.delete(pod("late", "7"))
        deleted = shell.run("why", "--no-fixes")

    assert b"late" in added.out
    assert b"late" not in deleted.out


def test_a_command_has_the_callers_input_folder_and_umask(shell, cluster, tmp_path):
    dump = json.dumps({"kind": "List", "items": [node("other"), pod("piped", "9")]}).encode()
    with lists_pods(cluster, 0):
        piped = shell.run("why", "-f", "-", "--no-fixes", input=dump)
        for name, mask in (("open.json", 0o002), ("closed.json", 0o277)):
            assert shell.run("snapshot", name, cwd=tmp_path, umask=mask).code == 0
    shell.run_outside("snapshot", "plain.json", cwd=tmp_path, umask=0o002)

    assert piped == shell.run_outside("why", "-f", "-", "--no-fixes", input=dump)
    assert b"piped" in piped.out
    modes = {file.stem: stat.S_IMODE(file.stat().st_mode) for file in tmp_path.iterdir()}
    assert (modes["open"], modes["closed"]) == (modes["plain"], 0o400)
    assert (tmp_path / "open.json").read_bytes() == (tmp_path / "plain.json").read_bytes()


def test_a_command_has_the_callers_environment_and_encoding(shell):
    environment = {"COLUMNS": "50", "FORCE_COLOR": "1", "PYTHONIOENCODING": "ascii"}

    inside = shell.run("capacity", env=environment)

    assert inside == shell.run_outside("capacity", env=environment)
    assert inside.out.isascii()
    assert inside != shell.run("capacity")


def screen(environment: Mapping[str, str], columns: int) -> bytes:
    unset = ("COLUMNS", "NO_COLOR", "CI")
    environment = {name: value for name, value in environment.items() if name not in unset}
    main, terminal = pty.openpty()
    termios.tcsetwinsize(terminal, (40, columns))
    streams = dict.fromkeys(("stdin", "stdout", "stderr"), terminal)
    command = [*KSCHEDX, *WHY, "--quiet"]
    shown = b""
    with subprocess.Popen(command, env=environment | {"TERM": "xterm-256color"}, **streams):
        os.close(terminal)
        with suppress(OSError):  # that is how Linux reports the end
            while piece := os.read(main, 4096):
                shown += piece
    os.close(main)
    return shown


def test_a_command_has_the_width_and_the_colours_of_the_terminal(shell):
    narrow = screen(shell.inside, 50)

    assert narrow == screen(shell.outside, 50)
    assert narrow != screen(shell.inside, 120)
    assert b"\x1b[" in narrow


@pytest.mark.parametrize("option", [("--token", "bob"), ("--as", "bob")])
def test_another_user_reads_the_cluster(shell, cluster, option):
    with lists_pods(cluster, 1):
        assert shell.run(*WHY, *option).code == 0


def test_another_cluster_is_read_even_under_the_same_name(shell, tmp_path):
    with watched_cluster([node("n1"), pod("elsewhere", "9")]) as other:
        environment = {"KUBECONFIG": other.write_kubeconfig(tmp_path / "kubeconfig")}
        assert b"elsewhere" in shell.run("why", "--no-fixes", env=environment).out
        assert not other.watches


def test_another_proxy_is_used(shell):
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        config = json.loads(Path(shell.outside["KUBECONFIG"]).read_text())
        config["clusters"][0]["cluster"]["proxy-url"] = (
            f"http://127.0.0.1:{closed.getsockname()[1]}"
        )
        result = shell.run(*WHY, "--kubeconfig", "/dev/stdin", input=json.dumps(config).encode())

    assert result.err.startswith(b"error[api-unreachable]")


@pytest.mark.parametrize("is_in_environment", [False, True])
def test_a_file_that_only_the_caller_has_is_read_by_the_caller(shell, is_in_environment):
    with Path(shell.outside["KUBECONFIG"]).open() as file:
        path = f"/dev/fd/{file.fileno()}"  # what bash makes of <(...)
        words = WHY if is_in_environment else (*WHY, "--kubeconfig", path)
        environment = {"KUBECONFIG": path} if is_in_environment else {}
        result = shell.run(*words, env=environment, pass_fds=[file.fileno()])

    assert (result.code, result.err) == (0, b"")


def test_another_version_runs_by_itself(shell, cluster):
    program = "import kschedx; kschedx.__version__ = '99'; import kschedx.__main__ as m; m.main()"
    with lists_pods(cluster, 1):
        done = subprocess.run(
            [sys.executable, "-c", program, *WHY], env=shell.inside, capture_output=True
        )

    assert done.stdout == shell.run(*WHY).out


def test_two_commands_run_at_once(shell, cluster):
    with lists_pods(cluster, 0), waiting_command(shell, cluster) as (first, _):
        second = shell.run("why", "-f", "example:pending", "--no-fixes")
        assert first.poll() is None
        cluster.gate.set()
        out, _ = first.communicate()

    assert (first.returncode, second.code) == (0, 0)
    assert out == shell.run(*WHY).out


@pytest.mark.parametrize(
    ("number", "code"),
    [
        (signal.SIGINT, 130),
        (signal.SIGTERM, -signal.SIGTERM),
        (signal.SIGHUP, -signal.SIGHUP),
        (signal.SIGKILL, -signal.SIGKILL),
    ],
)
def test_a_signal_ends_the_command_as_it_does_outside(shell, cluster, number, code):
    with waiting_command(shell, cluster) as (client, _):
        client.send_signal(number)

        assert client.communicate(timeout=30) == (b"", b"")
        assert client.returncode == code
        wait_until(lambda: shell.processes() == shell.own_processes)


def test_a_killed_command_is_not_taken_for_a_success(shell, cluster):
    with waiting_command(shell, cluster) as (client, command):
        os.kill(command, signal.SIGKILL)
        assert client.wait(30) == -signal.SIGKILL


def test_ctrl_z_stops_the_command_until_it_is_continued(shell, cluster):
    with waiting_command(shell, cluster) as (client, command):
        client.send_signal(signal.SIGTSTP)
        _, status = os.waitpid(client.pid, os.WUNTRACED)
        wait_until(lambda: status_of(command)[0] == "T")
        cluster.gate.set()
        client.send_signal(signal.SIGCONT)
        out, _ = client.communicate(timeout=30)

    assert os.WSTOPSIG(status) == signal.SIGTSTP
    assert (client.returncode, out) == shell.run(*WHY)[:2]


def test_a_closed_pipe_gives_141(shell):
    reading, writing = os.pipe()
    os.close(reading)
    with shell.start(*WHY, stdout=writing) as client:
        os.close(writing)
        assert (client.communicate()[1], client.returncode) == (b"", 141)


def test_the_folder_is_private_and_has_only_the_socket(shell):
    folder = shell.socket.parent
    assert stat.S_IMODE(folder.stat().st_mode) == 0o700
    assert list(folder.iterdir()) == [shell.socket]


@pytest.mark.skipif(sys.platform != "linux" or os.geteuid() != 0, reason="needs a second user")
def test_another_user_of_the_machine_cannot_connect(shell):
    program = (
        f"import os, socket; os.setgroups([]); os.setgid({NOBODY}); os.setuid({NOBODY}); "
        f"socket.socket(socket.AF_UNIX).connect({str(shell.socket)!r})"
    )
    done = subprocess.run([sys.executable, "-c", program], capture_output=True)
    assert b"PermissionError" in done.stderr


def test_a_new_token_of_a_plugin_uses_the_follower_only_for_the_same_user(cluster, tmp_path):
    script = tmp_path / "plugin.sh"
    credential = {"kind": "ExecCredential", "apiVersion": API, "status": {"token": "%s-%s"}}
    script.write_text(f"printf '{json.dumps(credential)}' \"$PERSON\" $$")
    plugin = {"apiVersion": API, "command": "sh", "args": [str(script)], "interactiveMode": "Never"}
    kubeconfig = cluster.write_kubeconfig(tmp_path / "kubeconfig", {"exec": plugin})
    # As after `su`, the variable names a folder that cannot be used.
    environment = {"PERSON": "alice", "XDG_RUNTIME_DIR": str(tmp_path / "missing")}

    with shell_session(kubeconfig, env=environment) as shell:
        with lists_pods(cluster, 0):
            same = shell.run(*WHY)
        with lists_pods(cluster, 1):
            other = shell.run(*WHY, env={"PERSON": "bob"})
        shell.process.communicate(b"7\n")

    assert same == other
    assert (same.code, shell.process.returncode) == (0, 7)


def test_lists_of_one_user_are_not_kept_for_the_next(cluster, tmp_path):
    token = tmp_path / "token"
    kubeconfig = cluster.write_kubeconfig(tmp_path / "kubeconfig", {"tokenFile": str(token)})
    live = LiveCluster(Sources(kubeconfig=kubeconfig))
    relay = mock.patch.object(server, "Relay", Watches)  # no fork in the process of the tests
    token.write_text("alice-1")
    with relay, mock.patch.object(server, "load_program"):
        following = server.Server(live, Needs())

    for text, lists in ("alice-1", 1), ("alice-2", 0), ("bob-1", 1):
        token.write_text(text)
        live.access._login.invalidate()
        with lists_pods(cluster, lists):
            following.read(Display(quiet=True))
    live.follower.forget()
    live.follower.catch_up()


def test_commands_run_as_usual_after_the_follower_was_killed(cluster, kubeconfig, tmp_path):
    long_path = tmp_path / ("x" * 100)  # too long for the path of a socket
    long_path.mkdir()
    with shell_session(kubeconfig, env={"TMPDIR": str(long_path)}) as shell:
        expected = shell.run(*WHY)
        for pid in shell.own_processes - {shell.process.pid}:
            os.kill(pid, signal.SIGKILL)
        wait_until(lambda: shell.processes() == {shell.process.pid})

        with lists_pods(cluster, 1):
            assert shell.run(*WHY) == expected
        shell.socket.unlink()  # a killed process cannot do that
        shell.socket.parent.rmdir()

    assert not list(long_path.iterdir())


def test_a_killed_shell_leaves_nothing_even_with_a_stopped_command(cluster, kubeconfig):
    with shell_session(kubeconfig) as shell, waiting_command(shell, cluster) as (client, command):
        client.send_signal(signal.SIGTSTP)
        wait_until(lambda: status_of(command)[0] == "T")
        client.kill()
        shell.process.kill()

        wait_until(lambda: not shell.processes())
        assert not shell.socket.parent.exists()


def test_a_missing_program_is_a_usage_error(capsys):
    assert run(["shell", "--", "./no-such-program"]) == 2
    assert "./no-such-program: not found, or not executable" in capsys.readouterr().err


def test_a_script_without_an_interpreter_line_runs_in_sh(kubeconfig, tmp_path):
    script = tmp_path / "deploy.sh"
    script.write_text('echo "started $1"\n')
    script.chmod(0o700)

    environment = marked_environment(tmp_path, kubeconfig)
    result = run_kschedx(["shell", "--", str(script), "web"], environment)

    assert (result.code, result.out) == (0, b"started web\n")


def test_an_unreachable_cluster_starts_no_shell(tmp_path):
    with watched_cluster([]) as stopped:
        kubeconfig = stopped.write_kubeconfig(tmp_path / "kubeconfig")
    environment = marked_environment(tmp_path, kubeconfig) | {"XDG_RUNTIME_DIR": str(tmp_path)}

    result = run_kschedx(["shell", "--", "echo", "started"], environment)

    assert (result.code, result.out) == (3, b"")
    assert result.err.startswith(b"error[api-unreachable]")
    wait_until(lambda: not marked_processes(tmp_path))
    assert [file.name for file in tmp_path.iterdir()] == ["kubeconfig"]
