"""An API server in memory for a user whose role is bound only in some namespaces."""

import io
import json
import re
from unittest import mock

from kschedx.input.live.client import HttpResponse
from tests.input.live.listing_server import ACCESS_REVIEWS, LIST, ListingServer
from tests.questions import ask

NOT_IN_VIEW = ("csistoragecapacities", "leases", "rolebindings")
"""Some of the namespaced kinds that the built-in role `view` may not list."""
VIEW = [
    {"verbs": ["create"], "apiGroups": ["authorization.k8s.io"], "resources": ["*"]},
    {"verbs": ["get", "list", "watch"], "apiGroups": ["*"], "resources": ["*"]},
]
EDIT = [{"verbs": ["*"], "apiGroups": ["*"], "resources": ["*"]}]


class TenantServer(ListingServer):
    """`own` has the user's namespaces, and `everywhere` the plurals that they may list anywhere."""

    def __init__(self, items, own=("shop",), everywhere=(), forbidden=NOT_IN_VIEW):
        super().__init__(items, forbidden)
        self.own, self.everywhere = own, everywhere
        self.refused = []
        self.review_status = {"resourceRules": EDIT, "incomplete": False}
        self.reviewed = []

    def dry_run(self, method, path, body, query):
        """Answer the reviews of the user's rights, which are the only requests that are no GET."""
        if path == ACCESS_REVIEWS:
            return super().dry_run(method, path, body, query)
        assert (method, path) == ("POST", "/apis/authorization.k8s.io/v1/selfsubjectrulesreviews")
        self.reviewed.append(json.loads(body[1])["spec"]["namespace"])
        return HttpResponse(201, {}, json.dumps({"status": self.review_status}).encode())

    def get(self, path, **options):
        answer = self._answer(path)
        if answer.status == 403:
            self.refused.append(path.partition("?")[0])
        return answer

    def _answer(self, path):
        place = path.partition("?")[0]
        if named := re.fullmatch(r"/api/v1/namespaces/([^/]+)", place):
            if named[1] in self.own and "namespaces" not in self._forbidden:
                namespaces = (item for item in self._items if item["kind"] == "Namespace")
                found = next((e for e in namespaces if e["metadata"]["name"] == named[1]), {})
                return HttpResponse(200 if found else 404, {}, json.dumps(found).encode())
            return HttpResponse(403, {}, b"{}")
        listed = LIST.fullmatch(place)
        if listed and listed[2] not in self.own and listed[3] not in self.everywhere:
            return HttpResponse(403, {}, b"{}")
        return super().get(path)

    def connected(self, folder, namespace="shop"):
        """Return a context manager in which kschedx talks to this server."""
        context = {"cluster": "test", "namespace": namespace}
        config = {
            "current-context": "test",
            "contexts": [{"name": "test", "context": context}],
            "clusters": [{"name": "test", "cluster": {"server": "http://127.0.0.1:1"}}],
        }
        (folder / "kubeconfig").write_text(json.dumps(config))
        return mock.patch("kschedx.input.live.access.ClusterAccess.connect", return_value=self)

    def ask(self, folder, command, *arguments, script="", namespace="shop"):
        """Run a command as the user. `namespace` is that of their context."""
        stdin = io.TextIOWrapper(io.BytesIO(script.encode()))
        with self.connected(folder, namespace), mock.patch("sys.stdin", stdin):
            return ask(command, "--kubeconfig", str(folder / "kubeconfig"), *arguments)
