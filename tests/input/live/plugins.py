"""What a credentials plugin prints."""

from __future__ import annotations

import json

API = "client.authentication.k8s.io/v1"


def answer(**status: str) -> str:
    credential = {"kind": "ExecCredential", "apiVersion": API, "status": status}
    return f"echo '{json.dumps(credential)}'"
