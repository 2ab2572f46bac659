package sim

// The two ways to use a node: HTTP from any process, and the Go SDK from a program on the node.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"sync"

	"yr/gateway/httpapi"
	"yr/pkg/certs"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	sdk "yr/sdk/go/yr"
)

var errNoNode = errors.New("no node is open")

var authority = certs.PinOf(token)

type client struct {
	http     http.Transport
	token    string // empty: the socket says who asks
	isSocket bool   // it connects to a Unix socket, without TLS
}

// newClient returns an administrator's client.
func newClient(p *process) *client {
	return &client{
		http: http.Transport{DialContext: p.dial, MaxIdleConnsPerHost: 8, TLSClientConfig: authority.Client()}, token: token,
	}
}

// newClient returns a client of the API socket beside the worker's own socket.
func (w *worker) newClient() *client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return w.dial(ctx, "unix", filepath.Join(filepath.Dir(w.socket), "api.sock"))
	}
	if w.socket == w.node.current().parent.plan.Dir.Socket() { // the kernel cannot name the user of a simulated connection
		return newClient(w.process)
	}
	return &client{http: http.Transport{DialContext: dial, MaxIdleConnsPerHost: 8}, isSocket: true}
}

// request sends and receives JSON. A header is "Name: value". An error that the node answers with has its code.
func (c *client) request(ctx context.Context, to *node, method, path string, body, reply any, headers ...string) error {
	if to == nil {
		return errNoNode
	}
	text, isRaw := body.([]byte)
	if body != nil && !isRaw {
		text, _ = json.Marshal(body)
	}
	r, err := http.NewRequestWithContext(ctx, method, "http://"+to.address()+path, bytes.NewReader(text))
	check(err)
	if to.cluster.chosen.tls && !c.isSocket {
		r.URL.Scheme = "https"
	}
	if c.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.token)
	}
	for _, header := range headers {
		name, value, _ := strings.Cut(header, ": ")
		r.Header.Set(name, value)
	}
	response, err := c.http.RoundTrip(r)
	if err != nil {
		return fmt.Errorf("%s at %s: %w", path, to.name, err)
	}
	defer response.Body.Close()
	if text, err = io.ReadAll(response.Body); err != nil {
		return fmt.Errorf("%s at %s: %w", path, to.name, err)
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		var refusal httpapi.Error
		_ = json.Unmarshal(text, &refusal)
		return yr.E(fmt.Sprint(path, " at ", to.name), refusal.Code, "%d %s", response.StatusCode, bytes.TrimSpace(text))
	}
	if raw, ok := reply.(*[]byte); ok {
		*raw = text
	} else if reply != nil {
		return json.Unmarshal(text, reply)
	}
	return nil
}

// program is a process on a node with a session of the Go SDK. It ends when the node loses power.
type program struct {
	*process
	node   *node
	socket string
	open   chan struct{} // closed when one of the next two is set
	sdk    *sdk.Client
	err    error
	users  sync.WaitGroup
}

func (n *node) startProgram(p *parent) *program {
	started := &program{process: n.spawn(p.ctx), node: n, socket: p.plan.Dir.Socket(), open: make(chan struct{})}
	options := sdk.Options{Node: started, Edition: string(n.cluster.chosen.edition())}
	if n.cluster.chosen.tenant != "" {
		options.Token = n.cluster.user.token
	}
	go func() {
		started.sdk, started.err = sdk.Open(started.ctx, options)
		close(started.open)
		if started.err != nil {
			started.end()
			return
		}
		<-started.ctx.Done()
		_ = started.sdk.Close()
	}()
	return started
}

// Connect and Map implement session.Node.
func (p *program) Connect(ctx context.Context) (io.ReadWriteCloser, error) {
	return p.dial(ctx, "unix", p.socket)
}

func (p *program) Map(ctx context.Context, m *wirepb.MapRequest) (int, error) {
	run := p.node.current().run
	if !run.open.Load() || p.ended() {
		return -1, yr.E("map", yr.Communication, "the daemon is gone")
	}
	return run.Node().Map(ctx, m)
}

// use runs f in the program, with a context that ends when the program does.
func (p *program) use(ctx context.Context, f func(context.Context, *sdk.Client) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(p.ctx, cancel)()
	<-p.open
	err := p.err
	if err == nil {
		err = f(ctx, p.sdk)
	}
	if err != nil {
		return fmt.Errorf("on %s: %w", p.node.name, err)
	}
	return nil
}

// inProgram runs f in the node's long-lived program.
func (n *node) inProgram(ctx context.Context, f func(context.Context, *sdk.Client) error) error {
	return n.withProgram(func(p *program) error { return p.use(ctx, f) })
}

// withProgram gives f the node's long-lived program, which does not exit by itself meanwhile.
func (n *node) withProgram(f func(*program) error) error {
	if n == nil {
		return errNoNode
	}
	n.mu.Lock()
	if n.program == nil || n.program.ended() {
		n.program = n.startProgram(n.parent)
	}
	p := n.program
	p.users.Add(1)
	n.mu.Unlock()
	defer p.users.Done()
	return f(p)
}

// ending reports whether a long-lived program has ended or is about to.
func (p *program) ending() bool {
	p.node.mu.Lock()
	defer p.node.mu.Unlock()
	return p.node.program != p || p.ended()
}

// endProgram lets the long-lived program finish its work and exit.
func (n *node) endProgram() {
	n.mu.Lock()
	p := n.program
	n.program = nil
	n.mu.Unlock()
	if p != nil {
		p.users.Wait()
		if p.sdk != nil {
			_ = p.sdk.Close()
		}
		p.end()
	}
}
