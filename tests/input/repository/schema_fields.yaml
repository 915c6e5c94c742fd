# The names of the fields in the schemas of Flux's and Argo CD's objects (below spec), and in kustomize's types.
# They are from the CRDs of argo-cd 37ee0097cf, kustomize-controller 186fb3b, helm-controller 0f61a86, source-controller 39b711b1 and
# source-watcher 825fa15, and from api/types of kustomize 12f9e6391. What lies below a field that the table treats as a whole is left out.
Application: >-
  destination destination.name destination.namespace destination.server ignoreDifferences ignoreDifferences.group
  ignoreDifferences.jqPathExpressions ignoreDifferences.jsonPointers ignoreDifferences.kind ignoreDifferences.managedFieldsManagers
  ignoreDifferences.name ignoreDifferences.namespace info project revisionHistoryLimit source source.chart source.directory
  source.directory.disableExtensionFilter source.directory.exclude source.directory.include source.directory.jsonnet
  source.directory.recurse source.helm source.helm.apiVersions source.helm.fileParameters source.helm.ignoreMissingValueFiles
  source.helm.kubeVersion source.helm.namespace source.helm.parameters source.helm.parameters.forceString source.helm.parameters.name
  source.helm.parameters.value source.helm.passCredentials source.helm.releaseName source.helm.skipCrds source.helm.skipSchemaValidation
  source.helm.skipTests source.helm.valueFiles source.helm.values source.helm.valuesObject source.helm.version source.kustomize
  source.kustomize.apiVersions source.kustomize.commonAnnotations source.kustomize.commonAnnotationsEnvsubst source.kustomize.commonLabels
  source.kustomize.components source.kustomize.forceCommonAnnotations source.kustomize.forceCommonLabels
  source.kustomize.ignoreMissingComponents source.kustomize.images source.kustomize.kubeVersion source.kustomize.labelIncludeTemplates
  source.kustomize.labelWithoutSelector source.kustomize.namePrefix source.kustomize.nameSuffix source.kustomize.namespace
  source.kustomize.patches source.kustomize.replicas source.kustomize.replicas.count source.kustomize.replicas.name source.kustomize.version
  source.name source.path source.plugin source.ref source.repoURL source.tagPrefix source.targetRevision sourceHydrator sources
  sources.chart sources.directory sources.directory.disableExtensionFilter sources.directory.exclude sources.directory.include
  sources.directory.jsonnet sources.directory.recurse sources.helm sources.helm.apiVersions sources.helm.fileParameters
  sources.helm.ignoreMissingValueFiles sources.helm.kubeVersion sources.helm.namespace sources.helm.parameters
  sources.helm.parameters.forceString sources.helm.parameters.name sources.helm.parameters.value sources.helm.passCredentials
  sources.helm.releaseName sources.helm.skipCrds sources.helm.skipSchemaValidation sources.helm.skipTests sources.helm.valueFiles
  sources.helm.values sources.helm.valuesObject sources.helm.version sources.kustomize sources.kustomize.apiVersions
  sources.kustomize.commonAnnotations sources.kustomize.commonAnnotationsEnvsubst sources.kustomize.commonLabels
  sources.kustomize.components sources.kustomize.forceCommonAnnotations sources.kustomize.forceCommonLabels
  sources.kustomize.ignoreMissingComponents sources.kustomize.images sources.kustomize.kubeVersion sources.kustomize.labelIncludeTemplates
  sources.kustomize.labelWithoutSelector sources.kustomize.namePrefix sources.kustomize.nameSuffix sources.kustomize.namespace
  sources.kustomize.patches sources.kustomize.replicas sources.kustomize.replicas.count sources.kustomize.replicas.name
  sources.kustomize.version sources.name sources.path sources.plugin sources.ref sources.repoURL sources.tagPrefix sources.targetRevision
  syncPolicy syncPolicy.automated syncPolicy.automated.allowEmpty syncPolicy.automated.enabled syncPolicy.automated.prune
  syncPolicy.automated.selfHeal syncPolicy.managedNamespaceMetadata syncPolicy.managedNamespaceMetadata.annotations
  syncPolicy.managedNamespaceMetadata.labels syncPolicy.retry syncPolicy.syncOptions
ApplicationSet: >-
  applyNestedSelectors generators generators.clusterDecisionResource generators.clusters generators.git generators.git.directories
  generators.git.directories.exclude generators.git.directories.path generators.git.files generators.git.files.exclude
  generators.git.files.path generators.git.pathParamPrefix generators.git.repoURL generators.git.requeueAfterSeconds generators.git.revision
  generators.git.template generators.git.values generators.list generators.list.elements generators.list.elementsYaml
  generators.list.template generators.matrix generators.matrix.generators generators.matrix.generators.clusterDecisionResource
  generators.matrix.generators.clusters generators.matrix.generators.git generators.matrix.generators.git.directories
  generators.matrix.generators.git.directories.exclude generators.matrix.generators.git.directories.path
  generators.matrix.generators.git.files generators.matrix.generators.git.files.exclude generators.matrix.generators.git.files.path
  generators.matrix.generators.git.pathParamPrefix generators.matrix.generators.git.repoURL
  generators.matrix.generators.git.requeueAfterSeconds generators.matrix.generators.git.revision generators.matrix.generators.git.template
  generators.matrix.generators.git.values generators.matrix.generators.list generators.matrix.generators.list.elements
  generators.matrix.generators.list.elementsYaml generators.matrix.generators.list.template generators.matrix.generators.matrix
  generators.matrix.generators.merge generators.matrix.generators.plugin generators.matrix.generators.pullRequest
  generators.matrix.generators.scmProvider generators.matrix.generators.selector generators.matrix.template generators.merge
  generators.plugin generators.pullRequest generators.scmProvider generators.selector goTemplate goTemplateOptions
  ignoreApplicationDifferences preservedFields strategy syncPolicy template templatePatch
Kustomization: >-
  buildMetadata commonMetadata commonMetadata.annotations commonMetadata.labels components decryption deletionPolicy dependsOn force
  healthCheckExprs healthChecks ignore ignoreMissingComponents images images.digest images.name images.newName images.newTag interval
  kubeConfig kubeConfig.configMapRef kubeConfig.secretRef namePrefix nameSuffix patches patches.patch patches.target path postBuild
  postBuild.substitute postBuild.substituteFrom postBuild.substituteFrom.kind postBuild.substituteFrom.name
  postBuild.substituteFrom.optional postBuild.substituteStrategy prune retryInterval serviceAccountName sourceRef sourceRef.apiVersion
  sourceRef.kind sourceRef.name sourceRef.namespace suspend targetNamespace timeout wait
HelmRelease: >-
  chart chart.metadata chart.spec chart.spec.chart chart.spec.ignoreMissingValuesFiles chart.spec.interval chart.spec.reconcileStrategy
  chart.spec.sourceRef chart.spec.sourceRef.apiVersion chart.spec.sourceRef.kind chart.spec.sourceRef.name chart.spec.sourceRef.namespace
  chart.spec.valuesFiles chart.spec.verify chart.spec.version chartRef chartRef.apiVersion chartRef.kind chartRef.name chartRef.namespace
  commonMetadata commonMetadata.annotations commonMetadata.labels dependsOn driftDetection healthCheckExprs install install.crds
  install.createNamespace install.disableHooks install.disableOpenAPIValidation install.disableSchemaValidation install.disableTakeOwnership
  install.disableWait install.disableWaitForJobs install.remediation install.replace install.serverSideApply install.skipCRDs
  install.strategy install.timeout interval kubeConfig kubeConfig.configMapRef kubeConfig.secretRef maxHistory persistentClient
  postRenderStrategy postRenderers postRenderers.kustomize postRenderers.kustomize.images postRenderers.kustomize.images.digest
  postRenderers.kustomize.images.name postRenderers.kustomize.images.newName postRenderers.kustomize.images.newTag
  postRenderers.kustomize.patches postRenderers.kustomize.patches.patch postRenderers.kustomize.patches.target releaseName rollback
  serviceAccountName storageNamespace suspend targetNamespace test timeout uninstall upgrade upgrade.chartNameChangeStrategy
  upgrade.cleanupOnFail upgrade.crds upgrade.disableHooks upgrade.disableOpenAPIValidation upgrade.disableSchemaValidation
  upgrade.disableTakeOwnership upgrade.disableWait upgrade.disableWaitForJobs upgrade.force upgrade.preserveValues upgrade.remediation
  upgrade.serverSideApply upgrade.strategy upgrade.timeout values valuesFrom valuesFrom.kind valuesFrom.literal valuesFrom.name
  valuesFrom.optional valuesFrom.targetPath valuesFrom.valuesKey waitStrategy
GitRepository: >-
  ignore include interval provider proxySecretRef recurseSubmodules ref ref.branch ref.commit ref.name ref.semver ref.tag secretRef
  serviceAccountName sparseCheckout suspend timeout url verify
HelmChart: >-
  chart ignoreMissingValuesFiles interval reconcileStrategy sourceRef sourceRef.apiVersion sourceRef.kind sourceRef.name suspend valuesFiles
  verify version
HelmRepository: >-
  accessFrom certSecretRef insecure interval passCredentials provider secretRef suspend timeout type url
OCIRepository: >-
  certSecretRef ignore insecure interval layerSelector provider proxySecretRef ref ref.digest ref.semver ref.semverFilter ref.tag secretRef
  serviceAccountName suspend timeout url verify
ArtifactGenerator: >-
  artifacts artifacts.copy artifacts.copy.exclude artifacts.copy.from artifacts.copy.strategy artifacts.copy.to artifacts.name
  artifacts.originRevision artifacts.revision commonMetadata pathPattern sources sources.alias sources.kind sources.name sources.namespace
kustomization: >-
  apiVersion bases buildMetadata commonAnnotations commonLabels components configMapGenerator configurations crds generatorOptions
  generators helmChartInflationGenerator helmCharts helmCharts.additionalValuesFiles helmCharts.apiVersions helmCharts.debug
  helmCharts.devel helmCharts.includeCRDs helmCharts.kubeVersion helmCharts.name helmCharts.nameTemplate helmCharts.namespace
  helmCharts.releaseName helmCharts.repo helmCharts.skipHooks helmCharts.skipTests helmCharts.valuesFile helmCharts.valuesInline
  helmCharts.valuesMerge helmCharts.version helmGlobals helmGlobals.chartHome helmGlobals.configHome imageTags images kind labels metadata
  namePrefix nameSuffix namespace openapi patches patchesJson6902 patchesStrategicMerge replacements replicas resources secretGenerator
  sortOptions transformers validators vars
