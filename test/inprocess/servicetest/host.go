package servicetest

// The host class of workloads/services/DESIGN.md, for code that is written in Go.

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"yr/pkg/yr"
	"yr/test/inprocess"
	"yr/workloads/services"
)

// Code is the code of a service. It has either Handler or App.
type Code struct {
	// Initializer runs before the first request of an instance. It may be nil.
	Initializer func(*inprocess.Worker) error
	// Handler returns the result as JSON. An error is what the handler raises.
	Handler func(*Request) (string, error)
	// App is a web application. It listens on a real Unix socket, so its test runs on the real clock.
	App func(*inprocess.Worker) http.Handler
}

// Request is what a handler knows of a request and of its process.
type Request struct {
	*inprocess.Worker
	Event      string
	Properties map[string]string
	// Write sends an event. It fails when the caller has gone, and is nil unless the caller reads events.
	Write func(event string) error
	// Session is nil unless the request is in a session of a function with agent sessions.
	Session *Session
}

// Session is an agent session in its instance.
type Session struct {
	// Histories are stored after each request that changes them.
	Histories string
	// Interrupted is closed by an interrupt.
	Interrupted chan struct{}

	changes int
}

// Sleep waits for a duration, or until the process ends.
func Sleep(w *inprocess.Worker, d time.Duration) {
	select {
	case <-time.After(d):
	case <-w.Context.Done():
	}
}

type host struct {
	worker *inprocess.Worker
	code   Code

	sessions  sync.Map // *Session by number
	abandoned sync.Map // IDs of requests
}

type fields = map[string]any

func (h *host) call(method string, args []any, yield func(any)) any {
	switch method {
	case "inspect", "start":
		return h.load(method == "start")
	case "handle":
		return h.handle(args, nil)
	case "stream":
		yield(h.handle(args, yield))
	case "abandon":
		h.abandoned.Store(args[0], true)
	case "open_session":
		h.sessions.Store(args[0], &Session{Histories: args[2].(string), Interrupted: make(chan struct{})})
	case "interrupt":
		close(h.session(args[0]).Interrupted)
	case "close_session":
		h.sessions.Delete(args[0])
	}
	return nil
}

func (h *host) session(number any) *Session {
	found, _ := h.sessions.Load(number)
	s, _ := found.(*Session)
	return s
}

func (h *host) load(start bool) fields {
	loaded := fields{"interface": yr.InterfaceEvent, "node": h.worker.Node}
	if h.code.App != nil {
		loaded["interface"] = yr.InterfaceASGI
	}
	var err error
	switch {
	case h.code.Handler == nil && h.code.App == nil:
		loaded["failure"] = services.LoadFailed.Errorf("there is no module %s", h.worker.Env["RUNTIME_HANDLER"])
	case !start:
	case h.code.App != nil:
		loaded["secret"] = "secret"
		loaded["socket"], err = h.listen()
	case h.code.Initializer != nil:
		err = h.code.Initializer(h.worker)
	}
	if err != nil {
		loaded["failure"] = services.InitFailed.Errorf("%v", err)
	}
	return loaded
}

// listen serves the web application until the process ends.
func (h *host) listen() (socket string, _ error) {
	socket = (rand.Text() + rand.Text())[:32]
	l, err := net.Listen("unix", "@yr-app-"+socket)
	if err != nil {
		return "", err
	}
	server := &http.Server{Handler: h.code.App(h.worker), ReadHeaderTimeout: time.Minute}
	context.AfterFunc(h.worker.Context, func() { _ = server.Close() })
	go func() { _ = server.Serve(l) }()
	return socket, nil
}

// handle takes the arguments trace, properties, event and wishes.
func (h *host) handle(args []any, yield func(any)) []byte {
	properties, _ := args[1].([]byte)
	event, _ := args[2].([]byte)
	wishes, _ := args[3].(fields)
	r := &Request{Worker: h.worker, Event: string(event), Properties: map[string]string{}, Session: h.session(wishes["session"])}
	for line := range strings.Lines(string(properties)) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), ":")
		r.Properties[name] = value
	}
	if yield != nil {
		r.Write = func(event string) error {
			if _, gone := h.abandoned.Load(wishes["id"]); gone {
				return errors.New("broken pipe")
			}
			yield([]byte("\x01" + event))
			return nil
		}
	}
	var histories string
	if r.Session != nil {
		histories = r.Session.Histories
	}
	result, err := h.code.Handler(r)
	report := fields{}
	if err != nil {
		report["failure"] = services.Failure{Kind: services.Raised, Message: err.Error(), Traceback: "traceback of " + err.Error()}
	}
	if s := r.Session; s != nil && s.Histories != histories {
		s.changes++
		report["change"], report["histories"] = s.changes, s.Histories
	}
	if len(report) == 0 {
		return []byte(result)
	}
	line, _ := json.Marshal(report) // text and numbers
	return []byte("\x00" + string(line) + "\n" + result)
}
