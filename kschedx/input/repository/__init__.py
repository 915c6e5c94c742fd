"""Renders the kustomizations, Helm charts and GitOps objects of a repository for `check`.

`kschedx check` needs the plain manifests that would reach a cluster. The code here runs kustomize
and Helm as Flux, Argo CD or the user would, and follows each Application, Kustomization or
HelmRelease to the manifests that it deploys. One such run is a *build*. With --base-ref, an earlier
commit (the *base*) is rendered too, so that only the change is checked.

Start with `repository.py`, which drives the rendering, and `builds.py`, which has the main types.
"""
