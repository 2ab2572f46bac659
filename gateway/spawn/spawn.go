// Package spawn is the proxy for the SDKs of eigr's Spawn, and calls them back as hosts of workloads/actors. Its ports are on
// loopback, because the SDKs cannot send a token. A busy port is skipped.
//
// A registration does not say where its program listens, so the node infers that from the port at which it arrives.
//
// Besides what docs/spawn.md lists, it serves tags, metadata, init actions and the built-in get. test/spawn runs the SDKs
// for Python, Node and Spring Boot. Those for Go and Java were tried with their own examples and tests.
package spawn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/valyala/fasthttp"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/workloads/actors"
)

const (
	contentType = "application/octet-stream"
	maxBody     = actors.MaxValue + 64<<10
	maxHead     = 8 << 10
)

// Port is a listener for SDKs. A registration does not include its program's port, so Host supplies it.
type Port struct {
	Listener net.Listener
	Host     int // 0: where its SDK listens by default
}

// Options configure a Handler.
type Options struct {
	Actors  *actors.Actors
	Version string
	Metrics http.Handler
	Bound   func(net.Listener) net.Listener // wraps each listener
	Admit   func(net.Conn) bool             // authenticates a connection from a wrapped listener
	Idle    func(c net.Conn, idle bool)     // is told whether such a connection waits for a request
}

// Handler serves Spawn ports. Calls stop waiting when its context ends.
type Handler struct {
	Options
	ctx context.Context
}

// New returns a Handler without ports.
func New(ctx context.Context, o Options) *Handler { return &Handler{Options: o, ctx: ctx} }

// Addresses formats ports for display.
func Addresses(ports []Port) string {
	var all []string
	for _, p := range ports {
		host := "8090, 8091 or 8093"
		if p.Host != 0 {
			host = strconv.Itoa(p.Host)
		}
		all = append(all, fmt.Sprintf("%s (calls back %s)", p.Listener.Addr(), host))
	}
	return strings.Join(all, ", ")
}

// unclosed is a connection that its server cannot close.
type unclosed struct{ net.Conn }

func (unclosed) Close() error { return nil }

// discardLogger discards the server's log, since clients receive their errors in responses.
type discardLogger struct{}

func (discardLogger) Printf(string, ...any) {}

// Serve returns when ctx has ended and the port's connections are closed.
func (h *Handler) Serve(ctx context.Context, p Port) {
	s := &fasthttp.Server{
		Handler: func(c *fasthttp.RequestCtx) { h.route(c, p.Host) },
		ErrorHandler: func(c *fasthttp.RequestCtx, err error) {
			status := http.StatusBadRequest
			if errors.Is(err, fasthttp.ErrBodyTooLarge) {
				status = http.StatusRequestEntityTooLarge
			}
			writeError(c, status, fmt.Sprintf("a request is HTTP/1.1 with a head of up to %d bytes and a payload of up to %d: %v", maxHead, actors.MaxValue, err))
		},
		ConnState: func(c net.Conn, state fasthttp.ConnState) {
			h.Idle(c.(unclosed).Conn, state == fasthttp.StateNew || state == fasthttp.StateIdle)
		},
		MaxRequestBodySize: maxBody, ReadBufferSize: maxHead, ReadTimeout: 30 * time.Second, WriteTimeout: time.Minute,
		IdleTimeout:           10 * time.Minute, // longer than SDKs keep a connection
		NoDefaultServerHeader: true, NoDefaultDate: true, DisablePreParseMultipartForm: true, SecureErrorLogMessage: true, Logger: discardLogger{},
	}
	l := h.Bound(p.Listener)
	defer context.AfterFunc(ctx, func() { _ = l.Close() })()
	var conns sync.WaitGroup
	defer conns.Wait()
	for {
		conn, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // no descriptor is free
			time.Sleep(100 * time.Millisecond)
			continue
		}
		conns.Go(func() {
			const closeGrace = 100 * time.Millisecond
			defer context.AfterFunc(ctx, func() { time.AfterFunc(closeGrace, func() { _ = conn.Close() }) })()
			defer conn.Close()
			if errors.Is(s.ServeConn(unclosed{conn}), fasthttp.ErrBodyTooLarge) { // clients read the error only after sending everything
				_ = conn.SetReadDeadline(time.Now().Add(5 * time.Second))
				_, _ = io.Copy(io.Discard, conn)
			}
		})
	}
}

// OpenPort opens an extra port, responds with its number, and serves it until the request ends.
func (h *Handler) OpenPort(w http.ResponseWriter, r *http.Request) {
	host, badHost := httpapi.Number(r.URL.Query(), "host", 0, 1, 65535)
	port, badPort := httpapi.Number(r.URL.Query(), "port", 0, 0, 65535)
	if err := errors.Join(badHost, badPort); err != nil {
		httpapi.Fail(w, err)
		return
	}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		httpapi.Fail(w, yr.E("open a port for actors", yr.AlreadyRunning, "%v; choose another one", err))
		return
	}
	httpapi.JSON(w, map[string]int{"port": l.Addr().(*net.TCPAddr).Port})
	_ = http.NewResponseController(w).Flush() // after an error the context ends
	h.Serve(r.Context(), Port{l, host})
}
