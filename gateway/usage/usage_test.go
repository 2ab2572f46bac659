package usage

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func newRecorder(requests prometheus.Gatherer) *Recorder {
	return New(Options{
		Exists: func(string) bool { return true },
		Node:   func() yr.NodeView { return yr.NodeView{ID: "n"} }, Memory: func() (free, total uint64) { return 3, 10 }, Requests: requests,
	})
}

func TestTheMachineKeepsAnHourOfBusyCores(t *testing.T) {
	r, now := newRecorder(nil), time.Now()
	r.sampleMachine(now, parseCPU("cpu  10 0 10 70 10 0 0 0 5 0\ncpu0 1\ncpu1 1\nintr 5\n"))
	require.Empty(t, r.Machine(1).Samples, "a rate needs two readings")
	r.sampleMachine(now, parseCPU("cpu  30 0 15 135 20 0 0 0 25 0\ncpu0 1\ncpu1 1\nintr 5\n"))
	require.Equal(t, Machine{Node: "n", Cores: 2, Memory: 10, Samples: []Sample{{At: now, CPU: 0.5, Memory: 7}}}, r.Machine(MaxSamples))
	for i := range 2 * MaxSamples {
		r.sampleMachine(now, cpuTimes{all: float64(1000 + i)})
	}
	require.Len(t, r.Machine(2*MaxSamples).Samples, MaxSamples)
}

func TestTrafficIsWhatWasAddedSinceThePreviousSample(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const urn = "sn:cn:yrk:default:function:0@shop@price:latest"
		counts := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "function_invocations_total"}, []string{"function_name", "http_code"})
		times := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "function_invocation_duration_seconds", Buckets: []float64{1, 2}}, []string{"function_name"})
		registry := prometheus.NewRegistry()
		registry.MustRegister(counts, times)
		r := newRecorder(registry)
		answer := func(n int, status string, seconds float64) {
			for range n {
				counts.WithLabelValues(urn, status).Inc()
				times.WithLabelValues(urn).Observe(seconds)
			}
		}
		after := func(d time.Duration) []Traffic {
			time.Sleep(d)
			r.sampleServices(time.Now())
			return r.Traffic(func(yr.URN) bool { return true }, true, false)
		}

		answer(45, "200", 0.1)
		answer(5, "404", 0.1)
		require.Equal(t, Load{Rate: 10, P50: 0.5, P99: 0.99}, after(Interval)[0].History[0].Load)
		answer(5, "200", 1.5)
		answer(5, "503", 100)
		got := after(Interval)[0]
		require.Equal(t, Load{Rate: 2, Errors: 1, P50: 2, P99: 2}, got.History[1].Load)
		require.InDelta(t, 1, got.Minute.Rate, 1e-9)

		got = after(time.Minute)[0]
		require.Len(t, got.History, 2, "idle intervals take no room")
		require.Zero(t, got.Minute)
		require.Empty(t, r.Traffic(func(yr.URN) bool { return true }, false, true), "it is not active")
		r.options.Requests = prometheus.NewRegistry()
		require.Len(t, after(Interval)[0].History, 2, "the frontend leaves out a service without new requests")
		r.options.Requests = registry
		require.Empty(t, after(TrafficRetention))

		counts.Reset()
		times.Reset()
		answer(5, "200", 0.1)
		require.InDelta(t, 1, after(Interval)[0].History[0].Rate, 1e-9, "deployed again, it counts from 0")
	})
}
