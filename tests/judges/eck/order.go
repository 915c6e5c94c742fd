package stateful

// build.sh adds this file to ECK's own package, whose rules for upgrades are not exported.

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	esv1 "github.com/elastic/cloud-on-k8s/v3/pkg/apis/elasticsearch/v1"
	"github.com/elastic/cloud-on-k8s/v3/pkg/controller/elasticsearch/client"
	"github.com/elastic/cloud-on-k8s/v3/pkg/controller/elasticsearch/migration"
	"github.com/elastic/cloud-on-k8s/v3/pkg/controller/elasticsearch/reconcile"
)

// Upgrade is one case, with its pods in the order of their names. Labels and Rounds are the answer.
type Upgrade struct {
	From, To                  string
	MaxUnavailable            int
	GoneSeconds, StartSeconds int
	Pods                      []struct {
		Name, Set string
		Roles     []string
		Labels    map[string]string
	}
	Rounds [][]string
}

// deletions returns the pods that handleUpgrades would delete now. The health is green, and there are no shards.
func (u *Upgrade) deletions(pods upgradeTestPods) []corev1.Pod {
	es := pods.toES(u.To, u.MaxUnavailable, nil)
	es.Status.Version = u.To
	if len(pods.toUpgrade()) > 0 {
		es.Status.Version = u.From
	}
	// HandleUpscaleAndSpecChanges writes the masters' StatefulSets when all other pods have the new version.
	isMaster := func(pod testPod) bool { return slices.Contains(pod.roles, "master") }
	if slices.ContainsFunc(pods, func(pod testPod) bool { return !isMaster(pod) && pod.version != u.To }) {
		pods = slices.Clone(pods)
		for n := range pods {
			pods[n].toUpgrade = pods[n].toUpgrade && !isMaster(pods[n])
		}
	}
	masters, current := pods.toMasters(noMutation), pods.toCurrentPods()
	if must(isVersionUpgrade(es)) && isNonHACluster(current, masters) {
		return slices.DeleteFunc(pods.toUpgrade(), func(pod corev1.Pod) bool { return pod.DeletionTimestamp != nil })
	}
	upgrade := upgradeCtx{ES: es, statefulSets: pods.toStatefulSetList(), healthyPods: pods.toHealthyPods()}
	allowed, reached := upgrade.getAllowedDeletions()
	candidates := pods.toUpgrade()
	sortCandidates(candidates)
	state := &testESState{inCluster: pods.podsInCluster(), health: client.Health{Status: esv1.ElasticsearchGreenHealth}}
	rules := NewPredicateContext(
		context.Background(), es, pods.toResourcesList(&testing.T{}), state, migration.NewFakeShardLister(client.Shards{}),
		upgrade.healthyPods, pods.toUpgrade(), masters, current,
	)
	return must(applyPredicates(rules, candidates, reached, allowed, must(reconcile.NewState(es))))
}

// run plays the kubelets and the StatefulSets. A round has the pods that are deleted in one second.
func (u *Upgrade) run() {
	var pods upgradeTestPods
	for n, own := range u.Pods {
		pod := newTestPod(own.Name).inStatefulset(own.Set).withVersion(u.From).isHealthy(true).isInCluster(true).needsUpgrade(true)
		pod.roles = own.Roles
		pods, u.Pods[n].Labels = append(pods, pod), pod.toPod().Labels
	}
	deleted, rounds := map[int]int{}, map[int]int{}
	settle := func(now int) {
		for chosen := u.deletions(pods); len(chosen) > 0; chosen = u.deletions(pods) {
			if _, found := rounds[now]; !found {
				rounds[now], u.Rounds = len(u.Rounds), append(u.Rounds, nil)
			}
			for _, gone := range chosen {
				n := slices.IndexFunc(pods, func(pod testPod) bool { return pod.name == gone.Name })
				pods[n], deleted[n] = pods[n].isTerminating(true).isHealthy(false).isInCluster(false), now
				u.Rounds[rounds[now]] = append(u.Rounds[rounds[now]], gone.Name)
			}
		}
	}
	settle(0)
	for now := range len(pods) * (u.GoneSeconds + u.StartSeconds) {
		for n := range pods {
			if at, found := deleted[n]; found && now == at+u.GoneSeconds {
				pods[n] = pods[n].isTerminating(false).withVersion(u.To).needsUpgrade(false)
				settle(now)
			} else if found && now == at+u.GoneSeconds+u.StartSeconds {
				pods[n] = pods[n].isHealthy(true).isInCluster(true)
				settle(now)
			}
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Answer reads one case per line on stdin, and writes it with its answer on stdout.
func Answer() {
	for in := json.NewDecoder(os.Stdin); in.More(); {
		var upgrade Upgrade
		must(0, in.Decode(&upgrade))
		upgrade.run()
		must(0, json.NewEncoder(os.Stdout).Encode(upgrade))
	}
}
