// Package rpc carries the questions that the workloads of one daemon put to those of another.
package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"yr/pkg/portable"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

const (
	dialTimeout = 2 * time.Second
	// A question may take as long as it likes, while the other daemon answers pings.
	pingAfter, pingTimeout = time.Second, 3 * time.Second
)

// ErrNoResponse is in the error of a question that the other daemon may or may not have had.
var ErrNoResponse = errors.New("it does not answer")

// Network is one protocol of the authenticated connections between nodes.
type Network struct {
	Listener net.Listener
	Dial     func(ctx context.Context, address string) (net.Conn, error)
}

// Endpoint asks, and answers. Questions and answers are plain data. New, Serve, Close.
type Endpoint[Req, Resp any] struct {
	network   Network
	handle    func(context.Context, *Req) (Resp, error)
	server    http.Server
	transport http.Transport
}

type reply[Resp any] struct {
	Answer Resp
	Code   core.Code
	Reason string
	Raised *yr.Exception
}

// New makes one that answers nobody yet.
func New[Req, Resp any](n Network, handle func(context.Context, *Req) (Resp, error)) *Endpoint[Req, Resp] {
	e := &Endpoint[Req, Resp]{network: n, handle: handle}
	protocols, pings := new(http.Protocols), &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout}
	protocols.SetUnencryptedHTTP2(true)
	e.server.Handler, e.server.Protocols, e.server.HTTP2, e.server.ReadHeaderTimeout = e, protocols, pings, time.Minute
	e.transport.Protocols, e.transport.HTTP2, e.transport.IdleConnTimeout = protocols, pings, 30*time.Second
	e.transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		return n.Dial(ctx, address)
	}
	return e
}

// Serve answers until Close.
func (e *Endpoint[Req, Resp]) Serve() { _ = e.server.Serve(e.network.Listener) }

// Close ends all connections.
func (e *Endpoint[Req, Resp]) Close() {
	e.transport.CloseIdleConnections()
	_ = e.server.Close()
	_ = e.network.Listener.Close()
}

// Call returns the answer of the daemon at an address, or its error with the code that it had there.
func (e *Endpoint[Req, Resp]) Call(ctx context.Context, address string, req *Req) (zero Resp, _ error) {
	body, err := portable.Append(nil, req, nil)
	if err != nil {
		return zero, core.Wrap("ask "+address, core.ParamInvalid, err)
	}
	var r reply[Resp]
	if body, err = e.roundTrip(ctx, address, body); err == nil {
		err = portable.Decode(body, &r, nil)
	}
	switch {
	case err != nil:
		return zero, &core.Error{Op: address, Code: core.Communication, Err: errors.Join(ErrNoResponse, err)}
	case r.Raised != nil:
		return zero, &core.Error{Op: address, Code: r.Code, Err: r.Raised}
	case r.Code != core.OK:
		return zero, core.E(address, r.Code, "%s", r.Reason)
	}
	return r.Answer, nil
}

func (e *Endpoint[Req, Resp]) roundTrip(ctx context.Context, address string, body []byte) ([]byte, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/v1", bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := e.transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}

// ServeHTTP answers another daemon.
func (e *Endpoint[Req, Resp]) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var req Req
	var response reply[Resp]
	body, err := io.ReadAll(r.Body)
	if err == nil {
		err = portable.Decode(body, &req, nil)
	}
	if err == nil {
		response.Answer, err = e.handle(r.Context(), &req)
	}
	if err != nil {
		response = reply[Resp]{Code: core.CodeOf(err), Reason: core.Reason(err)}
		response.Raised, _ = errors.AsType[*yr.Exception](err)
	}
	body, _ = portable.Append(nil, &response, nil) // or the other end finds no answer in it
	_, _ = w.Write(body)
}
