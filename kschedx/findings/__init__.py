"""The logic of `check`, which finds the problems that applying a set of manifests would cause."""
