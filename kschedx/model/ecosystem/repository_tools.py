"""Tables of what other tools keep in a repository, and of what they fill in before a deployment.

`kschedx check` reads the manifests in a repository, which also holds much that is never applied as
it is written. These tables keep that from being reported as a mistake. For example, a config file
of kind has `apiVersion` and `kind`, but is not an object for a cluster.
"""

from typing import Final

BUILT_IMAGE_PREFIXES: Final = ("ko://",)
"""The prefixes of image references that a build tool replaces with the image that it pushes."""
DEPENDENCY_FOLDERS: Final = frozenset({"node_modules", "vendor"})
"""The folders into which package managers copy other projects."""
SETTINGS_GROUPS: Final = frozenset(
    {
        "apiserver.config.k8s.io",
        "audit.k8s.io",
        "backstage.io",
        "chainsaw.kyverno.io",
        "cli.kyverno.io",
        "ctlptl.dev",
        "eksctl.io",
        "k3d.io",
        "kind.x-k8s.io",
        "kpt.dev",
        "kubeadm.k8s.io",
        "kubelet.config.k8s.io",
        "kubeproxy.config.k8s.io",
        "kuttl.dev",
        "scaffolder.backstage.io",
        "score.dev",
        "skaffold",
    }
)
"""The API groups of tools' config files, which look like objects but are never applied."""
PIPELINE_FILES: Final = (
    r"(.*/)?(.*\.(sh|bash|mk|ps1)|Makefile|[Jj]ustfile|Jenkinsfile|Tiltfile"
    r"|(\.(github|gitlab|circleci|taskfiles)/.*|\.gitlab-ci|\.drone|\.travis|azure-pipelines"
    r"|bitbucket-pipelines|buildspec|cloudbuild|Taskfile)\.ya?ml)"
)
"""Matches the paths of scripts and CI configuration, whose commands may generate files."""
