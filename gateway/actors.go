package gateway

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	actorsdoor "yr/gateway/actors"
	"yr/gateway/answer"
	"yr/gateway/spawn"
	tasksdoor "yr/gateway/tasks"
	"yr/gateway/tasks/way"
	"yr/pkg/yr"
	"yr/workloads/tasks/controller"
)

// openActors registers the JSON routes of actors and serves the Spawn ports, which take /metrics from mux.
func (g *Gateway) openActors(ctx context.Context, mux *http.ServeMux) {
	o := g.options
	if o.Actors == nil {
		return
	}
	handler := spawn.New(ctx, spawn.Options{
		Actors: o.Actors, Version: o.Endpoint.Version, Metrics: mux,
		Bound: func(l net.Listener) net.Listener { return bound(l, maxConnections) },
		Admit: func(c net.Conn) bool { return o.Insecure || c.(*countedConn).ofOwnUser() },
	})
	actorsdoor.Register(mux, o.Actors, o.Records)
	mux.HandleFunc("POST /yr/v1/actors/port", handler.OpenPort)
	for _, p := range o.SpawnPorts {
		g.serving.Go(func() { handler.Serve(ctx, p) })
	}
}

func (g *Gateway) actorMetrics() []prometheus.Collector {
	if g.options.Actors == nil {
		return nil
	}
	return g.options.Actors.Metrics()
}

// TaskStarter returns actors.Options.StartTask. A request is the body that yr.tasks posts to start a task, and goes through the
// same handler.
func TaskStarter(elector *controller.Elector, dial func(ctx context.Context, address string) (net.Conn, error)) func(context.Context, []byte) error {
	handler := http.NewServeMux()
	tasksdoor.Register(handler, way.NewForwarder(elector, dial))
	return func(ctx context.Context, request []byte) error {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, tasksdoor.Path, bytes.NewReader(request))
		if err != nil {
			return err
		}
		r.Header.Set("Content-Type", "application/msgpack")
		w := keptAnswer{statusOnly: statusOnly{http.Header{}, http.StatusOK}}
		if handler.ServeHTTP(&w, r); w.status == http.StatusOK {
			return nil
		}
		failure := answer.Error{Code: yr.Internal, Message: w.body.String()}
		_ = json.Unmarshal(w.body.Bytes(), &failure) // a body that is not JSON becomes the message
		return yr.E("start a task", failure.Code, "%s", failure.Message)
	}
}

// keptAnswer learns the body of an answer too.
type keptAnswer struct {
	statusOnly
	body bytes.Buffer
}

// Write implements http.ResponseWriter.
func (k *keptAnswer) Write(p []byte) (int, error) { return k.body.Write(p) }

func forActors(r *http.Request) bool {
	return r.URL.Path == "/actors" || strings.HasPrefix(r.URL.Path, "/actors/")
}
