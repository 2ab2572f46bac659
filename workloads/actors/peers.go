package actors

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/httpclient"
	"yr/pkg/yr"
)

// peers is the protocol between nodes. It forwards requests to an actor's owner, and relays turns to remote hosts.
type peers struct {
	a      *Actors
	server http.Server
	client *http.Client
}

type peerRequest struct {
	Request *request `json:"request,omitempty"`
	Turn    *Turn    `json:"turn,omitempty"`
	Type    string   `json:"type,omitempty"` // of Turn

	CatalogRevision durable.Revision `json:"known"` // makes a registration visible to later calls on every node
}

type peerResponse struct {
	Reply   reply     `json:"reply,omitzero"`
	Outcome Outcome   `json:"outcome,omitzero"`
	Refused bool      `json:"refused,omitempty"` // the request had no effect
	Code    yr.Code   `json:"code,omitempty"`
	Error   string    `json:"error,omitempty"`
	Growth  yr.Growth `json:"growth,omitzero"`
}

func newPeers(a *Actors) *peers {
	p := &peers{a: a}
	p.server.Handler, p.server.ReadHeaderTimeout = p, time.Minute
	p.client = httpclient.New(httpclient.Options{Dial: a.opt.Dial, DialTimeout: 2 * time.Second, MaxIdlePerHost: 256})
	return p
}

func (p *peers) serve() { _ = p.server.Serve(p.a.opt.Peers) }

func (p *peers) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	p.client.CloseIdleConnections()
	_ = p.server.Shutdown(ctx) // lets the last responses finish
	_ = p.server.Close()
	_ = p.a.opt.Peers.Close()
}

func (p *peers) forward(ctx context.Context, to *member, r *request) (reply, error) {
	sent := *r
	sent.QueueTimeout = max(time.Until(r.deadline), time.Millisecond)
	resp, err := p.call(ctx, to, r.To, sent.QueueTimeout, peerRequest{Request: &sent})
	if resp.Refused {
		err = errMoved
	}
	return resp.Reply, err
}

func (p *peers) relay(ctx context.Context, to *member, t *Turn) (Outcome, error) {
	resp, err := p.call(ctx, to, t.To, 0, peerRequest{Turn: t, Type: t.Type.Name})
	if resp.Refused {
		err = ErrBusy
	}
	return resp.Outcome, err
}

// responseGrace is how long to wait for a response in flight from a member that has left.
const responseGrace = 250 * time.Millisecond

// call sends a request to a member, and waits while the member's lease is alive.
func (p *peers) call(ctx context.Context, to *member, actor yr.Actor, timeout time.Duration, req peerRequest) (resp peerResponse, _ error) {
	ctx, cancel := context.WithTimeout(ctx, timeout+p.a.opt.Timeout+storeTimeout)
	defer cancel()
	defer context.AfterFunc(to.ctx, func() { time.AfterFunc(responseGrace, cancel) })()
	req.CatalogRevision = p.a.catalog.Load().newest
	connected := false
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { connected = false }, // a POST gets a second connection only if nothing was written to the first
		GotConn: func(httptrace.GotConnInfo) { connected = true },
	})
	switch err := p.roundTrip(ctx, to.Address, req, &resp); {
	case err != nil:
		return peerResponse{Refused: !connected}, Errorf(actor, yr.Communication, "node %s was lost while it had the message, which may have run (%v); call again if that does no harm", to.Node, err)
	case resp.Code != yr.OK:
		op, text, _ := strings.Cut(resp.Error, ": ")
		return resp, yr.E(op, resp.Code, "%s", text).WithGrowth(resp.Growth)
	}
	return resp, nil
}

func (p *peers) roundTrip(ctx context.Context, address string, req peerRequest, into *peerResponse) error {
	body, err := json.Marshal(req)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/v1", bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := p.client.Transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

// ServeHTTP handles a request from another node.
func (p *peers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var req peerRequest
	var resp peerResponse
	err := json.NewDecoder(r.Body).Decode(&req)
	if err == nil && req.CatalogRevision > p.a.catalog.Load().revision {
		_, err = p.a.refresh()
	}
	switch {
	case err != nil:
	case req.Request != nil:
		req.Request.forwarded = true
		resp.Reply, err = p.a.route(r.Context(), req.Request)
	case req.Turn == nil || p.a.Stopping():
		err = ErrBusy
	default:
		if req.Turn.Type, err = p.a.typeOf(req.Turn.To, req.Type, ""); err == nil {
			resp.Outcome, err = p.a.run(req.Turn, false)
		}
	}
	if err != nil {
		resp = peerResponse{Refused: errors.Is(err, errMoved) || errors.Is(err, ErrBusy), Code: yr.CodeOf(err), Error: err.Error()}
		resp.Growth = yr.GrowthOf(err)
	}
	_ = json.NewEncoder(w).Encode(resp) // fails only if the other node has gone
}
