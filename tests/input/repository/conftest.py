"""A folder for a repository, and a server on loopback."""

import functools
import gzip
import subprocess
import threading
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer

import pytest

from tests.input.repository.trees import CLUSTER


@pytest.fixture(autouse=True)
def _in_repository(tmp_path, monkeypatch):
    (tmp_path / "cluster.yaml").write_text(CLUSTER)
    (tmp_path / "repository").mkdir()
    monkeypatch.chdir(tmp_path / "repository")
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    for name in ("no_proxy", "NO_PROXY"):
        monkeypatch.setenv(name, "127.0.0.1")


class _Handler(SimpleHTTPRequestHandler):
    """Serves the files of a folder, and the git repository at /base.git."""

    def do_GET(self):
        self.server.requests.append(self.path)
        if self.path.startswith("/base.git/"):
            start = b"001e# service=git-upload-pack\n0000"
            self._git("advertisement", start, b"", "--advertise-refs")
        else:
            super().do_GET()

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        is_packed = self.headers["Content-Encoding"] == "gzip"
        self._git("result", b"", gzip.decompress(body) if is_packed else body)

    def _git(self, kind, start, body, *options):
        command = ["git", "upload-pack", "--stateless-rpc", *options, f"{self.directory}/base"]
        output = subprocess.run(command, input=body, capture_output=True, check=False).stdout
        self.send_response(200)
        self.send_header("Content-Type", f"application/x-git-upload-pack-{kind}")
        self.end_headers()
        self.wfile.write(start + output)

    def log_message(self, *_):
        pass


@pytest.fixture
def server(tmp_path):
    folder = tmp_path / "served"
    folder.mkdir()
    handler = functools.partial(_Handler, directory=str(folder))
    with ThreadingHTTPServer(("127.0.0.1", 0), handler) as running:
        running.requests, running.folder = [], folder
        running.url = f"http://127.0.0.1:{running.server_port}"
        threading.Thread(target=running.serve_forever, args=(0.01,), daemon=True).start()
        yield running
        running.shutdown()
