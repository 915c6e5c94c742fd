"""An API server for the judge of updates, and the kinds that it is asked about."""

from __future__ import annotations

import contextlib
import itertools
import json
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, Final

import yaml

from kschedx.model.api.served_kinds import kind_with_group
from tests.judges.live.control_plane import MERGE, Api, ControlPlane, Raw

_OPTIONS: Final = (
    "--service-cluster-ip-range=10.0.0.0/12,fd00::/108",
    "--service-node-port-range=1000-60000",
)
_numbers: Final = itertools.count(1)


def read_yaml(name: str) -> Any:
    return yaml.load(Path(__file__).with_name(name).read_text(), yaml.SafeLoader)  # noqa: TID251


@contextlib.contextmanager
def api_server(binaries: Path, options: Sequence[str] = ()) -> Iterator[ControlPlane]:
    with (
        tempfile.TemporaryDirectory() as folder,
        ControlPlane(
            binaries, Path(folder), scheduler=False, server_options=(*_OPTIONS, *options)
        ) as plane,
    ):
        yield plane


def minor_of(api: Api) -> int:
    version = api.call("GET", "/version")[1]
    return int((version.get("emulationMinor") or version["minor"]).rstrip("+"))


def resources_of(api: Api, api_version: str) -> list[Raw]:
    listed = api.call("GET", _root(api_version))[1].get("resources", ())
    return [resource for resource in listed if "/" not in resource["name"]]


def _root(api_version: str) -> str:
    return f"/apis/{api_version}" if "/" in api_version else f"/api/{api_version}"


class ServedKind:
    """A kind of seeds.yaml on a running server. Each kind has a namespace of its own."""

    def __init__(self, api: Api, entry: Raw, resource: Raw) -> None:
        self.api = api
        self.head = {"apiVersion": entry["apiVersion"], "kind": entry["kind"]}
        self.name = kind_with_group(entry["apiVersion"], entry["kind"])
        self.seeds: list[Raw] = entry["seeds"]
        self.states: list[str] = entry.get("states", [])
        self.namespace = f"of-{resource['name']}" if resource["namespaced"] else ""
        root = _root(entry["apiVersion"])
        place = f"/namespaces/{self.namespace}" if self.namespace else ""
        self.url = f"{root}{place}/{resource['name']}"
        if self.namespace:
            api.create("/api/v1/namespaces", {"metadata": {"name": self.namespace}})
        self.schemas: Raw = api.call("GET", f"/openapi/v3{root}")[1]["components"]["schemas"]
        self.schema: Raw = next(
            schema
            for schema in self.schemas.values()
            for named in schema.get("x-kubernetes-group-version-kind", ())
            if named["kind"] == entry["kind"]
        )

    def manifest(self, body: Raw, number: int) -> Raw:
        """Return the body as an object whose name, addresses and ports no other object has."""
        metadata = {"name": "NAME", **body.get("metadata", {})}
        metadata |= {"namespace": self.namespace} if self.namespace else {}
        fields = {name: part for name, part in body.items() if name != "status"}
        text = json.dumps({**self.head, **fields, "metadata": metadata})
        for offset, letter in enumerate("ABCD"):
            address = f"10.{offset + 1}.{number // 250}.{number % 250 + 1}"
            port = 1000 + number % 14_000 * 4 + offset
            text = text.replace(f"IP_{letter}", address).replace(f'"PORT_{letter}"', str(port))
        return json.loads(text.replace("NAME", f"x{number}"))

    @staticmethod
    def next_number() -> int:
        return next(_numbers)

    def is_valid(self, body: Raw) -> bool:
        return self.api.call("POST", f"{self.url}?dryRun=All", self.manifest(body, 0))[0] < 300

    def create(self, body: Raw) -> tuple[int, Raw] | None:
        """Return the number of a new object and what was stored; None if the body is invalid."""
        number = self.next_number()
        code, stored = self.api.call("POST", self.url, self.manifest(body, number))
        if code >= 300:
            return None
        self.settle(stored["metadata"]["name"], body)
        return number, stored

    def settle(self, name: str, body: Raw) -> None:
        """Give a new object the status that it has in a running cluster."""
        url = f"{self.url}/{name}"
        if "status" in body:
            assert (
                self.api.call("PATCH", f"{url}/status", {"status": body["status"]}, MERGE)[0] == 200
            )
        for _ in range(200 if self.head["kind"] == "CustomResourceDefinition" else 0):
            conditions = self.api.call("GET", url)[1]["status"]["conditions"] or ()
            if any(
                (condition["type"], condition["status"]) == ("Established", "True")
                for condition in conditions
            ):
                break
            time.sleep(0.02)


def served(api: Api) -> Iterator[ServedKind]:
    """Yield the kinds of seeds.yaml that this server has."""
    for entry in read_yaml("seeds.yaml"):
        for resource in resources_of(api, entry["apiVersion"]):
            if resource["kind"] == entry["kind"]:
                yield ServedKind(api, entry, resource)
