package services

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"

	core "yr/pkg/yr"
)

// startStats counts the instance starts of a version.
type startStats struct {
	succeeded, failed int
	took              time.Duration
}

func (s *startStats) add(took time.Duration) {
	s.succeeded++
	s.took += took
}

func (s *Services) startsOf(u core.URN) *startStats {
	if s.started[u] == nil {
		s.started[u] = new(startStats)
	}
	return s.started[u]
}

func metric(name, help string) *prometheus.Desc {
	return prometheus.NewDesc(name, help, []string{"function_name"}, nil)
}

var (
	queueMetric     = metric("function_queue_length", "Requests that wait for an instance.")
	runningMetric   = metric("function_running_requests", "Requests that instances have.")
	instancesMetric = metric("function_instances", "Instances that take requests.")
	startsMetric    = metric("function_cold_starts_total", "Instances that were started.")
	startTimeMetric = metric("function_cold_start_seconds_total", "Time until they were ready.")
	failuresMetric  = metric("function_failed_starts_total", "Instances that could not be started.")
)

// Describe implements prometheus.Collector.
func (s *Services) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (s *Services) Collect(to chan<- prometheus.Metric) {
	views := map[string]core.ServiceView{}
	for _, v := range s.Views() {
		views[v.URN] = v
	}
	counted := map[string]startStats{}
	s.mu.Lock()
	for u := range s.versions {
		s.startsOf(u)
	}
	for u, n := range s.started {
		if s.opt.Registry.Get(u) == nil {
			delete(s.started, u)
		} else {
			counted[u.String()] = *n
		}
	}
	s.mu.Unlock()
	for urn, n := range counted {
		to <- prometheus.MustNewConstMetric(queueMetric, prometheus.GaugeValue, float64(views[urn].Queued), urn)
		to <- prometheus.MustNewConstMetric(runningMetric, prometheus.GaugeValue, float64(views[urn].Running), urn)
		to <- prometheus.MustNewConstMetric(instancesMetric, prometheus.GaugeValue, float64(views[urn].Instances), urn)
		to <- prometheus.MustNewConstMetric(startsMetric, prometheus.CounterValue, float64(n.succeeded), urn)
		to <- prometheus.MustNewConstMetric(startTimeMetric, prometheus.CounterValue, n.took.Seconds(), urn)
		to <- prometheus.MustNewConstMetric(failuresMetric, prometheus.CounterValue, float64(n.failed), urn)
	}
}
