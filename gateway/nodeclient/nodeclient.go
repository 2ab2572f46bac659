// Package nodeclient sends HTTP requests to a node's gateway, and decodes its responses and errors. Handlers
// use it to query other nodes, and package client builds the typed API on it.
package nodeclient

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/httpclient"
	"yr/pkg/yr"
)

const (
	// DefaultTimeout bounds a question whose context has no deadline. Streams have none.
	DefaultTimeout = 10 * time.Second
	// maxAnswer is the longest answer that is read; pages are far shorter.
	maxAnswer = 256 << 20

	// RemoteOp is the Op of an error that the gateway has answered.
	RemoteOp = "the daemon says"

	unixBase = "http://yr"
)

// keepAlive finds out within seconds that the machine at the other end is gone,
// also while a followed log is silent.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3}

// Client asks one gateway. It is safe for concurrent use.
type Client struct {
	base   string
	token  string
	where  string // for messages
	http   *http.Client
	header http.Header // of every request
}

// Unix makes a Client of the gateway behind a Unix socket.
func Unix(path string) *Client {
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", path)
	}
	return &Client{base: unixBase, where: path, http: newHTTPClient(dial, nil)}
}

// TCP makes a Client of the gateway at an address, host:port, which is asked over
// TLS if there is a configuration for it.
func TCP(address, token string, secure *tls.Config) *Client {
	scheme := "http"
	if secure != nil {
		scheme = "https"
	}
	return &Client{base: scheme + "://" + address, token: token, where: address, http: newHTTPClient(nil, secure)}
}

// Pool is what the Clients of many gateways share: connections that are kept for
// the next question.
type Pool struct {
	http  *http.Client
	token string
}

// NewPool makes a Pool whose connections come from dial (nil: plain TCP).
func NewPool(dial httpclient.Dial, token string) *Pool {
	return &Pool{http: newHTTPClient(dial, nil), token: token}
}

// At makes a Client of the gateway at an address.
func (p *Pool) At(address string) *Client {
	return &Client{base: "http://" + address, token: p.token, where: address, http: p.http}
}

// Close gives idle connections back.
func (p *Pool) Close() { p.http.CloseIdleConnections() }

func newHTTPClient(dial httpclient.Dial, secure *tls.Config) *http.Client {
	if dial == nil {
		dialer := &net.Dialer{KeepAliveConfig: keepAlive}
		dial = func(ctx context.Context, address string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", address)
		}
	}
	return httpclient.New(httpclient.Options{Dial: dial, TLS: secure, MaxIdlePerHost: 2, MaxIdle: 128})
}

// Close gives idle connections back.
func (c *Client) Close() { c.http.CloseIdleConnections() }

// With returns a Client over the same connections whose requests have these headers too.
func (c *Client) With(header http.Header) *Client {
	with := *c
	with.header = http.Header{}
	maps.Copy(with.header, c.header)
	maps.Copy(with.header, header)
	return &with
}

// URL is where the gateway is, without a path; empty behind a Unix socket.
func (c *Client) URL() string {
	if c.base == unixBase {
		return ""
	}
	return c.base
}

// Get asks for a value.
func (c *Client) Get(ctx context.Context, path string, q url.Values, into any) error {
	return c.Do(ctx, http.MethodGet, path, q, into)
}

// Do asks for something to be done; into may be nil.
func (c *Client) Do(ctx context.Context, method, path string, q url.Values, into any) error {
	return c.Exchange(ctx, method, path, q, nil, into)
}

// Exchange is Do with a value that is sent as JSON, unless it is nil.
func (c *Client) Exchange(ctx context.Context, method, path string, q url.Values, value, into any) (err error) {
	var sent []byte
	if value != nil {
		if sent, err = json.Marshal(value); err != nil {
			return yr.Wrap("ask "+c.where, yr.ParamInvalid, err)
		}
	}
	if _, ok := ctx.Deadline(); !ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, DefaultTimeout)
		defer cancel()
	}
	resp, err := c.Send(ctx, method, path, q, sent)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
	if err != nil {
		return yr.Wrap("ask "+c.where, yr.Communication, err)
	}
	if into == nil {
		return nil
	}
	if err := json.Unmarshal(body, into); err != nil {
		return yr.E("ask "+c.where, yr.Communication, "the answer to %s is not what this yr expects (%v); is another program listening there, or another version of yr?", path, err)
	}
	return nil
}

// Stream returns the answer if it is a success, else its error as a *yr.Error.
// The caller closes the body; nothing but ctx bounds it.
func (c *Client) Stream(ctx context.Context, method, path string, q url.Values) (*http.Response, error) {
	return c.Send(ctx, method, path, q, nil)
}

// Send is Stream with a body.
func (c *Client) Send(ctx context.Context, method, path string, q url.Values, body []byte) (*http.Response, error) {
	return c.Upload(ctx, method, path, q, bytes.NewReader(body))
}

// Upload is Send with a body that need not fit into memory.
func (c *Client) Upload(ctx context.Context, method, path string, q url.Values, body io.Reader) (*http.Response, error) {
	target := c.base + path
	if len(q) > 0 {
		target += "?" + q.Encode()
	}
	req, err := http.NewRequestWithContext(ctx, method, target, body)
	if err != nil {
		return nil, yr.Wrap("ask "+c.where, yr.ParamInvalid, err)
	}
	maps.Copy(req.Header, c.header)
	switch {
	case c.token == "":
	case req.Header.Get("Authorization") != "": // a function's own
		req.Header.Set("X-Auth", c.token)
	default:
		req.Header.Set("Authorization", "Bearer "+c.token)
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, c.unreachable(ctx, err)
	}
	if resp.StatusCode == http.StatusOK || resp.StatusCode == http.StatusAccepted {
		return resp, nil
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode == http.StatusBadRequest && strings.HasPrefix(resp.Header.Get("Upgrade"), "TLS/") {
		return nil, yr.E("ask the daemon", yr.Communication, "%s speaks TLS: use https. %s", c.where, c.loginAdvice())
	}
	return nil, failure(resp)
}

func (c *Client) unreachable(ctx context.Context, err error) error {
	var u *url.Error
	if errors.As(err, &u) {
		err = u.Err // the URL of a Unix socket means nothing to a person
	}
	var own *yr.Error
	if errors.As(err, &own) && ctx.Err() == nil {
		return own // of a Dial that knows better
	}
	code, msg := yr.InitConnection, "no daemon answers at "+c.where+"; `yr health` shows whether one runs"
	var unverified *tls.CertificateVerificationError
	var alert *net.OpError
	if errors.As(err, &unverified) || errors.As(err, &alert) && alert.Op == "remote error" {
		msg = "TLS with " + c.where + " failed; check that the token is this cluster's. With certificates of your own, " +
			"values.fs.tls.base_path names the cluster's authority and this machine's certificate. " + c.loginAdvice()
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		msg = c.where + " does not speak TLS, which the token, the address or the configuration asks for"
	}
	if ctx.Err() != nil {
		code, msg = yr.GetTimeout, "the daemon at "+c.where+" did not answer in time"
		if errors.Is(ctx.Err(), context.Canceled) {
			code, msg = yr.Interrupted, "interrupted"
		}
	}
	return &yr.Error{Op: "ask the daemon", Code: code, Msg: msg, Err: err}
}

// loginAdvice is for a token that was issued before TLS was turned on, and so does not identify the authority.
func (c *Client) loginAdvice() string {
	return "If TLS was turned on after your login, run `yr login https://" + c.where + " --ca ca.crt`, " +
		"with a copy of tls/ca.crt from a node's data directory"
}

func failure(resp *http.Response) error {
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 64<<10))
	var bare struct{ Error string } // as results of asynchronous calls are missed
	if resp.StatusCode == http.StatusNotFound && json.Unmarshal(body, &bare) == nil && bare.Error != "" {
		return &yr.Error{Op: RemoteOp, Code: yr.ObjectNotFound, Msg: bare.Error}
	}
	var e httpapi.Error
	if err := json.Unmarshal(body, &e); err != nil || e.Message == "" {
		return yr.E("ask the daemon", yr.Communication, "HTTP %s: %s", resp.Status, firstLine(body))
	}
	return &yr.Error{Op: RemoteOp, Code: e.Code, Msg: e.Message}
}

func firstLine(b []byte) string {
	line, _, _ := bytes.Cut(bytes.TrimSpace(b), []byte("\n"))
	if len(line) > 200 {
		line = line[:200]
	}
	return fmt.Sprintf("%q", line)
}
