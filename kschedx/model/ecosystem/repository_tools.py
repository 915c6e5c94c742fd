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
UNDEPLOYED_FILES: Final = (
    r"\.[^/]*",
    r"\.(changes|circleci|devcontainer|forgejo|gitea|github|gitlab|renovate|taskfiles|vscode)/.*",
    r"\.woodpecker/.*",
    r"(azure-pipelines|docker-compose|mkdocs|package|package-lock|renovate|Taskfile|tsconfig)\.\w+",
    r"(artifacthub-repo|cr|ct|lintconf)\.ya?ml",  # Artifact Hub, chart-releaser and chart-testing
    r"[^/]*\.md\.(gotmpl|j2|tmpl|tpl)",  # the templates of documentation, as for helm-docs
)
"""Patterns for the end of a path: hidden files, and the settings of CI servers and other tools."""
CHART_TEST_FOLDERS: Final = ("ci", "tests", "unittests")
"""The folders beside a Chart.yaml that hold the input of chart-testing and helm-unittest."""
PIPELINE_FILES: Final = (
    r"(.*/)?(.*\.(sh|bash|mk|ps1)|Makefile|[Jj]ustfile|Jenkinsfile|Tiltfile"
    r"|(\.(github|gitlab|circleci|taskfiles)/.*|\.gitlab-ci|\.drone|\.travis|azure-pipelines"
    r"|bitbucket-pipelines|buildspec|cloudbuild|Taskfile)\.ya?ml)"
)
"""Matches the paths of scripts and CI configuration, whose commands may generate files."""
