# The rights that kschedx needs: to list the kinds that affect scheduling or show why a pod waits.
# They allow no Secrets, and no change. kschedx reads three ConfigMaps: the settings of Volcano and
# Kueue, and the status of Cluster Autoscaler. With the verb watch, kschedx shell, watch and mcp list
# each kind only once.
#
# kschedx rbac | kubectl apply -f - creates a namespace with a service account that has these rights.
# You can bind the ClusterRole to other subjects, too. If you remove a kind, kschedx reports what it
# cannot check without it. A replay needs pods and nodes.
#
# kschedx also reads any custom kind that it may list: why for the conditions of what owns pods, and
# try and check for the users of what a change deletes. Add a rule for each such kind:
#
#   - apiGroups: [example.com]
#     resources: [ledgers]
#     verbs: [list, watch]
apiVersion: v1
kind: Namespace
metadata:
  name: kschedx
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: kschedx
  namespace: kschedx
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kschedx
rules:
  - apiGroups: [""]
    resources:
      - events
      - limitranges
      - namespaces
      - nodes
      - persistentvolumeclaims
      - persistentvolumes
      - pods
      - replicationcontrollers
      - resourcequotas
      - services
    verbs: [list, watch]
  - apiGroups: [apps]
    resources: [controllerrevisions, daemonsets, deployments, replicasets, statefulsets]
    verbs: [list, watch]
  # Without cronjobs, kschedx why cronjob/NAME sees only the Jobs.
  - apiGroups: [batch]
    resources: [cronjobs, jobs]
    verbs: [list, watch]
  # Optional. A Lease shows whether a scheduler or a controller is down, or runs and does nothing.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [list, watch]
  # Optional. Without it, a missing ServiceAccount is known only once a controller reports it.
  - apiGroups: [""]
    resources: [serviceaccounts]
    verbs: [list, watch]
  # Optional. Without it, answers cannot name the webhooks and policies that may refuse or change pods.
  # Without the bindings, each policy counts as denying.
  - apiGroups: [admissionregistration.k8s.io]
    resources:
      - mutatingadmissionpolicies
      - mutatingwebhookconfigurations
      - validatingadmissionpolicies
      - validatingadmissionpolicybindings
      - validatingwebhookconfigurations
    verbs: [list, watch]
  # Optional. Without it, new pods get the requests of their workload's newest pod.
  - apiGroups: [autoscaling.k8s.io]
    resources: [verticalpodautoscalers]
    verbs: [list, watch]
  # Optional. Without it, kschedx why cannot show what the pods on a full node use.
  - apiGroups: [metrics.k8s.io]
    resources: [pods]
    verbs: [list, watch]
  - apiGroups: [autoscaling]
    resources: [horizontalpodautoscalers]
    verbs: [list, watch]
  - apiGroups: [policy]
    resources: [poddisruptionbudgets]
    verbs: [list, watch]
  - apiGroups: [scheduling.k8s.io]
    resources: [priorityclasses, podgroups, workloads]
    verbs: [list, watch]
  - apiGroups: [node.k8s.io]
    resources: [runtimeclasses]
    verbs: [list, watch]
  - apiGroups: [storage.k8s.io]
    resources: [csidrivers, csinodes, csistoragecapacities, storageclasses, volumeattachments]
    verbs: [list, watch]
  - apiGroups: [resource.k8s.io]
    resources:
      - deviceclasses
      - devicetaintrules
      - resourceclaims
      - resourceclaimtemplates
      - resourceslices
    verbs: [list, watch]
  # The ends of links, such as the Ingress that names a Service's port. They are listed only for a
  # snapshot, or for a change that can break such a link. Without them, that change is "not checked".
  - apiGroups: [networking.k8s.io]
    resources: [ingressclasses, ingresses, networkpolicies]
    verbs: [list, watch]
  - apiGroups: [rbac.authorization.k8s.io]
    resources: [clusterrolebindings, rolebindings]
    verbs: [list, watch]
  - apiGroups: [gateway.networking.k8s.io]
    resources: [gateways, grpcroutes, httproutes, referencegrants]
    verbs: [list, watch]
  - apiGroups: [monitoring.coreos.com]
    resources: [podmonitors, servicemonitors]
    verbs: [list, watch]
  # For clusters with Karpenter; the other ones do not need these.
  - apiGroups: [karpenter.sh]
    resources: [nodeclaims, nodepools]
    verbs: [list, watch]
  - apiGroups: [karpenter.k8s.aws]
    resources: [ec2nodeclasses]
    verbs: [list, watch]
  # For clusters with the Volcano scheduler; the other ones do not need these.
  - apiGroups: [scheduling.volcano.sh]
    resources: [podgroups, queues]
    verbs: [list, watch]
  - apiGroups: [batch.volcano.sh]
    resources: [jobs]
    verbs: [list, watch]
  # For clusters with Argo Rollouts. Without it, Rollouts are "not checked".
  - apiGroups: [argoproj.io]
    resources: [rollouts]
    verbs: [list, watch]
  # For clusters with OpenKruise or LeaderWorkerSet. Without the right they are "not checked".
  - apiGroups: [apps.kruise.io]
    resources: [clonesets, statefulsets]
    verbs: [list, watch]
  - apiGroups: [leaderworkerset.x-k8s.io]
    resources: [leaderworkersets]
    verbs: [list, watch]
  # For clusters with these operators. kschedx keeps only the fields that affect scheduling, but the
  # right shows the whole resources, which can hold passwords. Without it they are "not checked".
  - apiGroups: [acid.zalan.do]
    resources: [postgresqls]
    verbs: [list, watch]
  - apiGroups: [elasticsearch.k8s.elastic.co]
    resources: [elasticsearches]
    verbs: [list, watch]
  - apiGroups: [kafka.strimzi.io]
    resources: [kafkanodepools, kafkas]
    verbs: [list, watch]
  - apiGroups: [monitoring.coreos.com]
    resources: [alertmanagers, prometheuses]
    verbs: [list, watch]
  - apiGroups: [postgresql.cnpg.io]
    resources: [clusters]
    verbs: [list, watch]
  - apiGroups: [rabbitmq.com]
    resources: [rabbitmqclusters]
    verbs: [list, watch]
  # For clusters with Kueue; the other ones do not need these.
  - apiGroups: [kueue.x-k8s.io]
    resources:
      - admissionchecks
      - clusterqueues
      - cohorts
      - localqueues
      - resourceflavors
      - workloadpriorityclasses
      - workloads
    verbs: [list, watch]
  # Optional: whether Argo CD or Flux would undo a patch. Nothing else of them is kept.
  - apiGroups: [argoproj.io]
    resources: [applications]
    verbs: [list, watch]
  - apiGroups: [helm.toolkit.fluxcd.io]
    resources: [helmreleases]
    verbs: [list, watch]
  - apiGroups: [kustomize.toolkit.fluxcd.io]
    resources: [kustomizations]
    verbs: [list, watch]
  # The settings of Volcano and Kueue, and what Cluster Autoscaler says of its node groups.
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [cluster-autoscaler-status, kueue-manager-config, volcano-scheduler-configmap]
    verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kschedx
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kschedx
subjects:
  - kind: ServiceAccount
    name: kschedx
    namespace: kschedx
