package frontend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"sync"
	"time"
)

const (
	dialTimeout     = 3 * time.Second
	idleConnections = 256 // to each node, and to each instance of an application
	idleTimeout     = 30 * time.Second
	uploadTimeout   = time.Minute // for each part of a body that is passed on
)

// errNotReached says that nothing of a request was sent.
var errNotReached = errors.New("not reached")

func transport(dial func(ctx context.Context, address string) (net.Conn, error)) *http.Transport {
	return &http.Transport{
		MaxIdleConnsPerHost: idleConnections, IdleConnTimeout: idleTimeout, DisableCompression: true,
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, dialTimeout)
			defer cancel()
			conn, err := dial(ctx, address)
			if err != nil {
				return nil, fmt.Errorf("%w: %s", errNotReached, err.Error())
			}
			return conn, nil
		},
	}
}

// upstream is the server that a request is proxied to, with hooks for the request and the response.
type upstream struct {
	transport  *http.Transport
	host       string
	rewrite    func(out *http.Request)
	onResponse func(*http.Response) error // may be nil
}

// proxy streams a request upstream and its response back. If it returns an error, no response was written.
func (d *Handler) proxy(ctx context.Context, w http.ResponseWriter, r *http.Request, to upstream) (err error) {
	controller := http.NewResponseController(w)
	_ = controller.EnableFullDuplex()
	proxy := httputil.ReverseProxy{
		Transport: to.transport, BufferPool: copyBuffers{}, ErrorLog: d.errorLog,
		ModifyResponse: func(resp *http.Response) error {
			if endWithCloseFrame(resp); to.onResponse == nil {
				return nil
			}
			return to.onResponse(resp)
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, failed error) { err = failed },
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host, p.Out.URL.RawQuery = "http", to.host, r.URL.RawQuery
			for _, name := range [...]string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
				if resp, ok := r.Header[name]; ok {
					p.Out.Header[name] = resp
				}
			}
			to.rewrite(p.Out)
		},
	}
	out := r.WithContext(ctx)
	out.Body = &upload{r.Body, controller}
	proxy.ServeHTTP(w, out)
	if err != nil && r.ContentLength != 0 { // net/http panics when it reuses a full-duplex connection whose body was left unread
		w.Header().Set("Connection", "close")
	}
	return err
}

// upload is a request body with a timeout for each read. It ignores Close, so that it can be used for another attempt.
type upload struct {
	body       io.Reader
	controller *http.ResponseController
}

// Read implements io.Reader.
func (u *upload) Read(p []byte) (int, error) {
	_ = u.controller.SetReadDeadline(time.Now().Add(uploadTimeout))
	n, err := u.body.Read(p)
	if errors.Is(err, io.EOF) {
		_ = u.controller.SetReadDeadline(time.Time{})
	}
	return n, err
}

// Close implements io.Closer.
func (*upload) Close() error { return nil }

type copyBuffer = [64 << 10]byte

var copyPool = sync.Pool{New: func() any { return new(copyBuffer) }}

type copyBuffers struct{}

// Get implements httputil.BufferPool.
func (copyBuffers) Get() []byte { return copyPool.Get().(*copyBuffer)[:] }

// Put implements httputil.BufferPool.
func (copyBuffers) Put(b []byte) { copyPool.Put((*copyBuffer)(b)) }
