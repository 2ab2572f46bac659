package frontend

import (
	"github.com/prometheus/client_golang/prometheus"

	"yr/pkg/yr"
)

// RecentMetrics returns the metrics of the versions that have had a request since its last collection. So a sample of
// the traffic costs nothing for idle services. Only one reader may use it.
func (h *Handler) RecentMetrics() prometheus.Collector { return recentMetrics{h.metrics} }

type recentMetrics struct{ *metrics }

func (recentMetrics) Describe(chan<- *prometheus.Desc) {}

func (m recentMetrics) Collect(to chan<- prometheus.Metric) {
	m.forgetRemoved()
	var recent []prometheus.Metric
	m.mu.Lock()
	for _, s := range m.series {
		if !s.changed {
			continue
		}
		s.changed = false
		recent = append(recent, s.durations.(prometheus.Metric))
		for _, counter := range s.byStatus {
			recent = append(recent, counter)
		}
	}
	m.mu.Unlock()
	for _, metric := range recent {
		to <- metric
	}
}

// IsRegistered reports whether the version that a metric names still exists.
func (h *Handler) IsRegistered(urn string) bool {
	u, err := yr.ParseURN(urn)
	return err == nil && h.metrics.registry.Get(u) != nil
}
