// Package spawn is the front door for the SDKs of eigr's Spawn: it is their proxy, and calls them
// back as hosts of workloads/actors. Its ports are on loopback, since the SDKs can show no token.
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

	"yr/gateway/answer"
	"yr/pkg/yr"
	"yr/workloads/actors"
)

const (
	contentType = "application/octet-stream"
	maxBody     = actors.MaxValue + 64<<10
	maxHead     = 8 << 10
)

// Port is where SDKs connect. A registration does not say where its program listens, so the port does.
type Port struct {
	Listener net.Listener
	Host     int // 0: where its SDK listens by default
}

// Options configure a Door.
type Options struct {
	Actors  *actors.Actors
	Version string
	Metrics http.Handler
	Bound   func(net.Listener) net.Listener // around each listener
	Admit   func(net.Conn) bool             // of a connection of such a listener
}

// Door serves ports. Calls stop waiting when its life ends.
type Door struct {
	Options
	life context.Context
}

// New makes a Door without ports.
func New(life context.Context, o Options) *Door { return &Door{Options: o, life: life} }

// Addresses says where ports are, for people.
func Addresses(ports []Port) string {
	var all []string
	for _, p := range ports {
		host := "8090 or 8091"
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

// silent: what a client did wrong is told to the client.
type silent struct{}

func (silent) Printf(string, ...any) {}

// Serve returns when ctx has ended and the port's connections are closed.
func (d *Door) Serve(ctx context.Context, p Port) {
	s := &fasthttp.Server{
		Handler: func(c *fasthttp.RequestCtx) { d.route(c, p.Host) },
		ErrorHandler: func(c *fasthttp.RequestCtx, err error) {
			status := http.StatusBadRequest
			if errors.Is(err, fasthttp.ErrBodyTooLarge) {
				status = http.StatusRequestEntityTooLarge
			}
			refuse(c, status, fmt.Sprintf("a request is HTTP/1.1 with a head of up to %d bytes and a payload of up to %d: %v", maxHead, actors.MaxValue, err))
		},
		MaxRequestBodySize: maxBody, ReadBufferSize: maxHead, ReadTimeout: 30 * time.Second, WriteTimeout: time.Minute,
		IdleTimeout:           10 * time.Minute, // longer than SDKs keep a connection
		NoDefaultServerHeader: true, NoDefaultDate: true, DisablePreParseMultipartForm: true, SecureErrorLogMessage: true, Logger: silent{},
	}
	l := d.Bound(p.Listener)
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
			const lastAnswer = 100 * time.Millisecond
			defer context.AfterFunc(ctx, func() { time.AfterFunc(lastAnswer, func() { _ = conn.Close() }) })()
			defer conn.Close()
			if errors.Is(s.ServeConn(unclosed{conn}), fasthttp.ErrBodyTooLarge) { // clients read the refusal when they have sent all
				_ = conn.SetReadDeadline(time.Now().Add(5 * time.Second))
				_, _ = io.Copy(io.Discard, conn)
			}
		})
	}
}

// Lend serves a further port for as long as the request lasts, and answers with its number.
func (d *Door) Lend(w http.ResponseWriter, r *http.Request) {
	host, badHost := answer.Number(r.URL.Query(), "host", 0, 1, 65535)
	port, badPort := answer.Number(r.URL.Query(), "port", 0, 0, 65535)
	if err := errors.Join(badHost, badPort); err != nil {
		answer.Fail(w, err)
		return
	}
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		answer.Fail(w, yr.E("open a port for actors", yr.AlreadyRunning, "%v; choose another one", err))
		return
	}
	answer.JSON(w, map[string]int{"port": l.Addr().(*net.TCPAddr).Port})
	_ = http.NewResponseController(w).Flush() // or the context ends
	d.Serve(r.Context(), Port{l, host})
}
