package gateway

// The route /metrics. It remembers its last request from the network, so that `yr doctor --production` can tell
// whether a monitoring system watches the node.

import (
	"net"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"yr/gateway/httpapi"
)

const maxScrapes = 4 // of /metrics at a time

// metricsHandler serves the metrics of the daemon, and those in the gateway's own registry.
func metricsHandler(o Options, own *prometheus.Registry) http.Handler {
	lastScrape := prometheus.NewGauge(prometheus.GaugeOpts{
		Name: httpapi.LastScrapeMetric, Help: "When /metrics was last read over TCP; 0 if not since the daemon's start.",
	})
	own.MustRegister(lastScrape)
	serve := promhttp.HandlerFor(prometheus.Gatherers{o.Metrics, own}, promhttp.HandlerOpts{
		MaxRequestsInFlight: maxScrapes, ErrorLog: complaints(o.Log), ErrorHandling: promhttp.ContinueOnError,
	})
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, overTCP := r.Context().Value(http.LocalAddrContextKey).(*net.TCPAddr); overTCP {
			lastScrape.SetToCurrentTime()
		}
		serve.ServeHTTP(w, r)
	})
}
