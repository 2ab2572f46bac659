package devices

import (
	"github.com/prometheus/client_golang/prometheus"

	"yr/pkg/yr"
)

func newReceivedBytes() *prometheus.CounterVec {
	return prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "yr_device_received_bytes_total",
		Help: "Bytes that processes of this node have read from the device memory of other processes, by path.",
	}, []string{"path"})
}

// count adds the bytes that a local process reports. Unknown paths are left out, so a process cannot add series.
func (s *Service) count(m *message) {
	for _, total := range m.GetTotals() {
		if yr.DevicePath(total.GetPath()).Known() {
			s.receivedBytes.WithLabelValues(total.GetPath()).Add(float64(total.GetBytes()))
		}
	}
}

// Metrics returns the node's metrics of device objects.
func (s *Service) Metrics() prometheus.Gatherer {
	registry := prometheus.NewRegistry()
	registry.MustRegister(s.receivedBytes)
	return registry
}
