package sandboxes

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"yr/gateway/httpapi"
	"yr/workloads/sandboxes"
)

// WatchPath is the WebSocket that reports the end of commands.
const WatchPath = "/api/sandbox/v1/commands/watch"

const (
	maxSubscriptions = 4096
	maxWatchMessage  = 1 << 20
	watchSeconds     = 20 // of each request to the guest
)

type subscription struct{ SandboxID, CommandID string }

// hijacker lets the WebSocket library reach the connection behind the gateway's wrappers.
type hijacker struct {
	http.ResponseWriter
	http.Hijacker
}

func (h Handler) watch(w http.ResponseWriter, r *http.Request) {
	client, err := h.Client(r.Context(), httpapi.HeaderTenant(r))
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	upgrader := websocket.Upgrader{Error: func(w http.ResponseWriter, _ *http.Request, _ int, err error) { httpapi.Fail(w, invalid("%v", err)) }}
	socket, err := upgrader.Upgrade(hijacker{w, http.NewResponseController(w)}, r, nil)
	if err != nil {
		return
	}
	var waiting sync.WaitGroup
	defer waiting.Wait()
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	var writing sync.Mutex
	send := func(ctx context.Context, message object) {
		writing.Lock()
		defer writing.Unlock()
		if ctx.Err() == nil {
			_ = socket.SetWriteDeadline(time.Now().Add(time.Minute))
			_ = socket.WriteJSON(message)
		}
	}
	send(ctx, object{"op": "ready", "protocolVersion": 1, "capabilities": []string{"multiplexed-command-watch"}})
	socket.SetReadLimit(maxWatchMessage)
	active := map[subscription]context.CancelFunc{}
	for {
		var message struct {
			Op       string
			Commands []subscription
		}
		if socket.ReadJSON(&message) != nil {
			return
		}
		for _, s := range message.Commands {
			if stop := active[s]; stop != nil {
				stop()
				delete(active, s)
			}
			switch {
			case message.Op != "subscribe":
			case len(active) >= maxSubscriptions:
				send(ctx, s.event("", invalid("a connection watches at most %d commands", maxSubscriptions)))
			default:
				ctx, stop := context.WithCancel(ctx)
				active[s] = stop
				waiting.Go(func() { send(ctx, s.event(s.await(ctx, h.service(r, client)))) })
			}
		}
	}
}

func (s subscription) await(ctx context.Context, service sandboxes.Service) (status string, _ error) {
	box, err := service.Find(ctx, s.SandboxID)
	command := struct{ Status string }{"RUNNING"}
	for err == nil && command.Status == "RUNNING" {
		err = box.Invoke(ctx, "process.get", object{"command_id": s.CommandID, "wait_timeout": watchSeconds}, &command)
	}
	return command.Status, err
}

func (s subscription) event(status string, err error) object {
	event := object{"sandboxId": s.SandboxID, "commandId": s.CommandID, "status": status}
	if err != nil {
		event["status"], event["error"] = "REJECTED", err.Error()
	}
	return event
}
