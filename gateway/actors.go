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

// TaskStarter makes actors.Options.StartTask. A request is the body with which yr.tasks starts a task, and goes through the same door.
func TaskStarter(seat *controller.Elector, dial func(ctx context.Context, address string) (net.Conn, error)) func(context.Context, []byte) error {
	door := http.NewServeMux()
	tasksdoor.Register(door, way.New(seat, dial))
	return func(ctx context.Context, request []byte) error {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, tasksdoor.Path, bytes.NewReader(request))
		if err != nil {
			return err
		}
		r.Header.Set("Content-Type", "application/msgpack")
		w := keptAnswer{statusOnly: statusOnly{http.Header{}, http.StatusOK}}
		if door.ServeHTTP(&w, r); w.status == http.StatusOK {
			return nil
		}
		refusal := answer.Error{Code: yr.Internal, Message: w.body.String()}
		_ = json.Unmarshal(w.body.Bytes(), &refusal) // or it is told as it came
		return yr.E("start a task", refusal.Code, "%s", refusal.Message)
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
