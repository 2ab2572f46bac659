package session

// Requests to the HTTP API of the session's node.

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"strings"

	"yr/pkg/httpclient"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

const (
	tenantHeader = "X-Tenant-Id"
	// idleAPIConnections is how many connections to the API are kept for later requests.
	idleAPIConnections = 16
)

// APIDialer is a Node that also leads to the daemon's HTTP API.
type APIDialer interface {
	// DialAPI returns a connection on which the daemon knows this program's identity.
	DialAPI(ctx context.Context) (net.Conn, error)
}

// HTTP sends a request to the node's HTTP API with the session's identity, and in its tenant unless the header names
// another. The path begins with a slash, is escaped, and may have a query. A response of any status is returned
// without an error, and the caller closes its body. If the request was certainly not sent, the error wraps an
// *httpclient.DialError.
func (s *Session) HTTP(ctx context.Context, method, path string, header http.Header, body []byte) (*http.Response, error) {
	if s.ctx.Err() != nil {
		return nil, yr.Wrap(op, yr.Finalized, ErrClosed)
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://yr"+path, bytes.NewReader(body))
	if err != nil || !strings.HasPrefix(path, "/") {
		return nil, yr.E(op, yr.ParamInvalid, "%q and %.200q are no method and escaped path of HTTP", method, path)
	}
	if header != nil {
		request.Header = header.Clone()
	}
	if tenant := s.Tenant(); tenant != "" && request.Header.Get(tenantHeader) == "" {
		request.Header.Set(tenantHeader, tenant)
	}
	hello := s.options.Hello
	token := cmp.Or(hello.GetToken(), hello.GetAmbientToken())
	if isBound := s.Welcome().GetTenant() != ""; isBound && token != "" && s.options.Worker == nil {
		request.Header.Set("Authorization", "Bearer "+token)
	}
	response, err := s.api.Transport.RoundTrip(request)
	if err == nil {
		return response, nil
	}
	if ctx.Err() != nil {
		return nil, Ended(ctx)
	}
	if _, hasCode := errors.AsType[*yr.Error](err); hasCode {
		return nil, err
	}
	return nil, yr.Wrap(op, yr.Communication, err)
}

// Tenant returns the tenant that the session is bound to or has named, or that of a worker's job. Empty means the default one.
func (s *Session) Tenant() string {
	assignment := &wirepb.WorkerAssignment{} // empty unless this is a worker
	_ = wire.DecodeMessage(wire.Welcome, s.Welcome().GetAssignment(), assignment)
	return cmp.Or(s.Welcome().GetTenant(), s.options.Hello.GetTenant(), assignment.GetTenant())
}

func newAPIClient(node Node) *http.Client {
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		dialer, ok := node.(APIDialer)
		if !ok {
			return nil, yr.E(op, yr.ParamInvalid, "Options.Node, a %T, has no way to the HTTP API; add DialAPI to it", node)
		}
		return dialer.DialAPI(ctx)
	}
	return httpclient.New(httpclient.Options{Dial: dial, MaxIdlePerHost: idleAPIConnections})
}

// DialAPI implements APIDialer.
func (l *Local) DialAPI(ctx context.Context) (net.Conn, error) {
	conn, err := dialUnix(ctx, filepath.Join(filepath.Dir(*l.path.Load()), "api.sock"))
	if err != nil {
		return nil, err
	}
	return conn, nil
}
