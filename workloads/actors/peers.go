package actors

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// peers is what nodes ask each other: to take a request for an actor, or to have a host run a turn.
type peers struct {
	a         *Actors
	server    http.Server
	transport http.Transport
}

type peerQuestion struct {
	Request *request `json:"request,omitempty"`
	Turn    *Turn    `json:"turn,omitempty"`
	Type    string   `json:"type,omitempty"` // of Turn

	Known durable.Revision `json:"known"` // of the catalog: a call that follows a registration finds it on every node
}

type peerAnswer struct {
	Reply   reply   `json:"reply,omitzero"`
	Outcome Outcome `json:"outcome,omitzero"`
	Refused bool    `json:"refused,omitempty"` // nothing was done
	Code    yr.Code `json:"code,omitempty"`
	Error   string  `json:"error,omitempty"`
}

func newPeers(a *Actors) *peers {
	p := &peers{a: a}
	p.server.Handler, p.server.ReadHeaderTimeout = p, time.Minute
	p.transport.MaxIdleConnsPerHost, p.transport.IdleConnTimeout, p.transport.DisableCompression = 256, 30*time.Second, true
	p.transport.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		return a.opt.Dial(ctx, address)
	}
	return p
}

func (p *peers) serve() { _ = p.server.Serve(p.a.opt.Peers) }

func (p *peers) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	p.transport.CloseIdleConnections()
	_ = p.server.Shutdown(ctx) // the last answers leave
	_ = p.server.Close()
	_ = p.a.opt.Peers.Close()
}

func (p *peers) forward(ctx context.Context, to *member, r *request) (reply, error) {
	sent := *r
	sent.Patience = max(time.Until(r.deadline), time.Millisecond)
	answer, err := p.ask(ctx, to, r.To, sent.Patience, peerQuestion{Request: &sent})
	if answer.Refused {
		err = errMoved
	}
	return answer.Reply, err
}

func (p *peers) relay(to *member, t *Turn) (Outcome, error) {
	answer, err := p.ask(p.a.running, to, t.To, 0, peerQuestion{Turn: t, Type: t.Type.Name})
	if answer.Refused {
		err = ErrBusy
	}
	return answer.Outcome, err
}

// lastAnswer is how long the answer of a member that has left may still be on its way.
const lastAnswer = 250 * time.Millisecond

// ask waits for a member as long as it has its lease.
func (p *peers) ask(ctx context.Context, to *member, about yr.Actor, patience time.Duration, q peerQuestion) (answer peerAnswer, _ error) {
	ctx, cancel := context.WithTimeout(ctx, patience+p.a.opt.Timeout+storeTimeout)
	defer cancel()
	defer context.AfterFunc(to.life, func() { time.AfterFunc(lastAnswer, cancel) })()
	q.Known = p.a.catalog.Load().newest
	connected := false
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) { connected = false }, // a POST gets a second connection only if nothing was written to the first
		GotConn: func(httptrace.GotConnInfo) { connected = true },
	})
	switch err := p.exchange(ctx, to.Address, q, &answer); {
	case err != nil:
		return peerAnswer{Refused: !connected}, Errorf(about, yr.Communication, "node %s was lost while it had the message, which may have run (%v); call again if that does no harm", to.Node, err)
	case answer.Code != yr.OK:
		op, text, _ := strings.Cut(answer.Error, ": ")
		return answer, yr.E(op, answer.Code, "%s", text)
	}
	return answer, nil
}

func (p *peers) exchange(ctx context.Context, address string, q peerQuestion, into *peerAnswer) error {
	body, err := json.Marshal(q)
	if err != nil {
		return err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/v1", bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := p.transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if body, err = io.ReadAll(response.Body); err != nil {
		return err
	}
	return json.Unmarshal(body, into)
}

// ServeHTTP answers another node.
func (p *peers) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var q peerQuestion
	var answer peerAnswer
	err := json.NewDecoder(r.Body).Decode(&q)
	if err == nil && q.Known > p.a.catalog.Load().revision {
		_, err = p.a.refresh()
	}
	switch {
	case err != nil:
	case q.Request != nil:
		q.Request.forwarded = true
		answer.Reply, err = p.a.route(r.Context(), q.Request)
	case q.Turn == nil || p.a.Stopping():
		err = ErrBusy
	default:
		if q.Turn.Type, err = p.a.typeOf(q.Turn.To, q.Type, ""); err == nil {
			answer.Outcome, err = p.a.run(q.Turn, false)
		}
	}
	if err != nil {
		answer = peerAnswer{Refused: errors.Is(err, errMoved) || errors.Is(err, ErrBusy), Code: yr.CodeOf(err), Error: err.Error()}
	}
	_ = json.NewEncoder(w).Encode(answer) // or the other node has gone
}
