// Package rpc carries requests between the workloads of different daemons.
package rpc

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"time"

	"yr/pkg/httpclient"
	"yr/pkg/portable"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
)

const (
	dialTimeout = 2 * time.Second
	// A request has no deadline of its own as long as the other daemon responds to pings.
	pingAfter, pingTimeout = time.Second, 3 * time.Second
)

// ErrNoResponse marks a failed request that the other daemon may or may not have received.
var ErrNoResponse = errors.New("it does not answer")

// Network provides authenticated connections between nodes for one protocol.
type Network struct {
	Listener net.Listener
	Dial     func(ctx context.Context, address string) (net.Conn, error)
}

// Endpoint is both a client and a server. Requests and responses are encoded by pkg/portable, so their field names are part of the
// protocol.
type Endpoint[Req, Resp any] struct {
	network   Network
	handle    func(context.Context, *Req) (Resp, error)
	server    http.Server
	transport *http.Transport
}

type reply[Resp any] struct {
	Answer Resp
	Code   core.Code
	Reason string
	Raised *yr.Exception
}

// New returns an Endpoint that passes requests to handle once Serve runs.
func New[Req, Resp any](n Network, handle func(context.Context, *Req) (Resp, error)) *Endpoint[Req, Resp] {
	e := &Endpoint[Req, Resp]{network: n, handle: handle}
	protocols, pings := new(http.Protocols), &http.HTTP2Config{SendPingTimeout: pingAfter, PingTimeout: pingTimeout}
	protocols.SetUnencryptedHTTP2(true)
	e.server.Handler, e.server.Protocols, e.server.HTTP2, e.server.ReadHeaderTimeout = e, protocols, pings, time.Minute
	e.transport = httpclient.New(httpclient.Options{Dial: n.Dial, DialTimeout: dialTimeout, MaxIdlePerHost: 2}).Transport.(*http.Transport)
	e.transport.Protocols, e.transport.HTTP2 = protocols, pings
	return e
}

// Serve handles requests until Close.
func (e *Endpoint[Req, Resp]) Serve() { _ = e.server.Serve(e.network.Listener) }

// Close closes the listener and all connections.
func (e *Endpoint[Req, Resp]) Close() {
	e.transport.CloseIdleConnections()
	_ = e.server.Close()
	_ = e.network.Listener.Close()
}

// Call sends a request to the daemon at address. An error from the remote handler keeps its code.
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

// ServeHTTP handles a request from another daemon.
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
	body, _ = portable.Append(nil, &response, nil) // on failure, the caller gets a body that it cannot decode
	_, _ = w.Write(body)
}
