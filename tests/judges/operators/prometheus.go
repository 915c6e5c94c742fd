package main

// The Prometheus operator: its builders of StatefulSets. Its webhook does not see these kinds.

import (
	"log/slog"
	_ "unsafe" // for go:linkname

	appsv1 "k8s.io/api/apps/v1"

	"github.com/prometheus-operator/prometheus-operator/pkg/alertmanager"
	monitoringv1 "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"github.com/prometheus-operator/prometheus-operator/pkg/operator"
	"github.com/prometheus-operator/prometheus-operator/pkg/prometheus"
	_ "github.com/prometheus-operator/prometheus-operator/pkg/prometheus/server"
)

//go:linkname makePrometheus github.com/prometheus-operator/prometheus-operator/pkg/prometheus/server.makeStatefulSet
func makePrometheus(
	string, *monitoringv1.Prometheus, prometheus.Config, *prometheus.ConfigGenerator, []string, string, int32, *operator.ShardedSecret,
) (*appsv1.StatefulSet, error)

//go:linkname makeAlertmanager github.com/prometheus-operator/prometheus-operator/pkg/alertmanager.makeStatefulSet
func makeAlertmanager(*slog.Logger, *monitoringv1.Alertmanager, alertmanager.Config, string, string, *operator.ShardedSecret) (*appsv1.StatefulSet, error)

func build(question *Question) ([]Set, error) {
	logger := slog.New(slog.DiscardHandler)
	reloader := operator.DefaultConfig(question.Config["config-reloader-cpu"], question.Config["config-reloader-memory"]).ReloaderConfig
	reloader.Image = operator.DefaultPrometheusConfigReloaderImage
	if question.Kind == "Alertmanager" {
		settings := alertmanager.Config{ReloaderConfig: reloader, AlertmanagerDefaultBaseImage: operator.DefaultAlertmanagerBaseImage}
		owner, err := makeAlertmanager(logger, decoded[monitoringv1.Alertmanager](question.Resource), settings, "", "", &operator.ShardedSecret{})
		if err != nil {
			return nil, err
		}
		return []Set{ofStatefulSet(owner)}, nil
	}
	settings := prometheus.Config{
		ReloaderConfig:             reloader,
		PrometheusDefaultBaseImage: operator.DefaultPrometheusBaseImage,
		ThanosDefaultBaseImage:     operator.DefaultThanosBaseImage,
	}
	var sets []Set
	for shard, name := range prometheus.ExpectedStatefulSetShardNames(decoded[monitoringv1.Prometheus](question.Resource)) {
		resource := decoded[monitoringv1.Prometheus](question.Resource) // the builder writes into it
		generator, err := prometheus.NewConfigGenerator(logger, resource, prometheus.WithPrometheusTopologySharding())
		if err != nil {
			return nil, err
		}
		owner, err := makePrometheus(name, resource, settings, generator, nil, "", int32(shard), &operator.ShardedSecret{})
		if err != nil {
			return nil, err
		}
		sets = append(sets, ofStatefulSet(owner))
	}
	return sets, nil
}
