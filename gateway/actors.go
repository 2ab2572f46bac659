package gateway

import (
	"context"
	"net"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	actorsdoor "yr/gateway/actors"
	"yr/gateway/spawn"
)

// openActors opens both front doors of actors. mux has /metrics.
func (g *Gateway) openActors(life context.Context, mux *http.ServeMux) {
	o := g.options
	if o.Actors == nil {
		return
	}
	door := spawn.New(life, spawn.Options{
		Actors: o.Actors, Version: o.Endpoint.Version, Metrics: mux,
		Bound: func(l net.Listener) net.Listener { return bound(l, maxConnections) },
		Admit: func(c net.Conn) bool { return o.Insecure || c.(*countedConn).ofOwnUser() },
	})
	actorsdoor.Register(mux, o.Actors, o.Records)
	mux.HandleFunc("POST /yr/v1/actors/port", door.Lend)
	for _, p := range o.SpawnPorts {
		g.serving.Go(func() { door.Serve(life, p) })
	}
}

func (g *Gateway) actorMetrics() []prometheus.Collector {
	if g.options.Actors == nil {
		return nil
	}
	return g.options.Actors.Metrics()
}

func forActors(r *http.Request) bool {
	return r.URL.Path == "/actors" || strings.HasPrefix(r.URL.Path, "/actors/")
}
