package frontend

import (
	"errors"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"yr/pkg/functions"
	"yr/pkg/telemetry"
	"yr/pkg/yr"
)

const loggedText = 200 // bytes of a name, or of an error

// observe records the outcome of a request for the access log, the metrics, the trace and `yr why`.
//
// hot: once per request.
func (h *Handler) observe(c *call, instance string, err error) {
	took, outcome := time.Since(c.begun), failure{status: c.status}
	if err != nil {
		outcome = c.failureOf(err)
		if !errors.Is(err, yr.Unauthorized) {
			h.Services.RecordFailure(&c.Request, instance, err)
		}
	}
	if c.Parent.Sampled {
		h.record(c, instance, took, outcome)
	}
	line := h.Access.Log()
	text := func(key, value string) {
		if value != "" {
			line.Str(key, value[:min(len(value), loggedText)])
		}
	}
	if c.Function != nil {
		h.Services.RecordStatus(&c.Request, outcome.status, c.begun.Add(took))
		h.metrics.count(c.URN, outcome.status, took)
		line.Str("function", c.Function.URN)
	} else {
		text("function", c.requested.String())
	}
	line.Int("status", outcome.status).Int("code", outcome.Code).Int64("us", took.Microseconds()).Str("request", c.ID)
	if c.Trace != c.ID {
		text("trace", c.Trace)
	}
	text("instance", instance)
	text("label", c.Pool.Label)
	text("session", c.Session.ID)
	text("context", c.Pool.Context)
	text("error", outcome.Message)
	text("method", c.method)
	text("path", strings.TrimPrefix(c.path, c.mount))
	text("client", c.client)
	line.Send()
}

// record ends the span of a request.
func (h *Handler) record(c *call, instance string, took time.Duration, outcome failure) {
	service, function := c.requested.Service()
	s := &telemetry.Span{
		ID: c.Parent, Parent: c.caller, Name: c.method + " " + service + "/" + function, Service: telemetry.ServiceFrontend, Kind: trace.SpanKindServer,
		Tenant: c.requested.Tenant, Start: c.begun, End: c.begun.Add(took), Error: outcome.Message,
		Attributes: []attribute.KeyValue{
			attribute.String("http.request.method", c.method), attribute.String("url.path", c.path), attribute.Int("http.response.status_code", outcome.status),
			attribute.String("yr.request", c.ID), attribute.String("yr.version", c.URN.Version), attribute.String("yr.instance", instance),
		},
	}
	if s.Error == "" && outcome.status >= http.StatusInternalServerError {
		s.Error = "the application answered with status " + strconv.Itoa(outcome.status)
	}
	h.Tracer.Record(s)
}

// metrics has series for the versions that were called and are still registered.
type metrics struct {
	registry  *functions.Registry
	requests  *prometheus.CounterVec
	durations *prometheus.HistogramVec

	mu     sync.Mutex
	series map[yr.URN]*series
}

type series struct {
	byStatus  map[int]prometheus.Counter
	changed   bool // see RecentMetrics
	durations prometheus.Observer
}

const functionLabel = "function_name"

func newMetrics(registry *functions.Registry) *metrics {
	return &metrics{
		registry: registry, series: map[yr.URN]*series{},
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "function_invocations_total", Help: "Requests that have ended.",
		}, []string{functionLabel, "http_code"}),
		durations: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name: "function_invocation_duration_seconds", Help: "From the arrival of a request to its result.",
			Buckets: []float64{.00025, .0005, .001, .0025, .005, .01, .025, .05, .1, .25, .5, 1, 2.5, 10, 60, 900},
		}, []string{functionLabel}),
	}
}

func (m *metrics) count(u yr.URN, status int, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	s := m.series[u]
	if s == nil {
		s = &series{
			byStatus:  map[int]prometheus.Counter{http.StatusOK: m.requests.WithLabelValues(u.String(), "200")},
			durations: m.durations.WithLabelValues(u.String()),
		}
		m.series[u] = s
	}
	if s.byStatus[status] == nil {
		s.byStatus[status] = m.requests.WithLabelValues(u.String(), strconv.Itoa(status))
	}
	s.byStatus[status].Inc()
	s.durations.Observe(took.Seconds())
	s.changed = true
}

// Describe implements prometheus.Collector.
func (h *Handler) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (h *Handler) Collect(to chan<- prometheus.Metric) {
	h.metrics.forgetRemoved()
	h.metrics.requests.Collect(to)
	h.metrics.durations.Collect(to)
}

func (m *metrics) forgetRemoved() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for u := range m.series {
		if m.registry.Get(u) == nil {
			delete(m.series, u)
			m.requests.DeletePartialMatch(prometheus.Labels{functionLabel: u.String()})
			m.durations.DeleteLabelValues(u.String())
		}
	}
}
