"""Reads clusters, files and repositories into the objects of `model`, and saves snapshots.

Code belongs here if it opens a file, sends a request or runs a program. Start with `files/load.py`.

- `files`: dumps, support bundles, manifests and saved snapshots.
- `live`: the API server of a cluster.
- `pasted`: the output of kubectl that somebody has pasted.
- `redact`: the replacement of names in a snapshot that is to be shared.
- `repository`: the kustomizations, Helm charts and GitOps objects of a repository.
"""
