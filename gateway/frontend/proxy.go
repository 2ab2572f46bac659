package frontend

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httputil"
	"sync"
	"time"

	"yr/pkg/httpclient"
)

const (
	dialTimeout     = 3 * time.Second
	idleConnections = 256 // to each node, and to each instance of an application
	idleTimeout     = 30 * time.Second
	uploadTimeout   = time.Minute // for each part of a body that is passed on
)

func newProxyClient(dial httpclient.Dial) *http.Client {
	return httpclient.New(httpclient.Options{Dial: dial, DialTimeout: dialTimeout, MaxIdlePerHost: idleConnections})
}

// commandIdleTimeout is far below the time for which servers keep an idle connection: 2 s in gunicorn, 5 s in Node.js.
const commandIdleTimeout = 200 * time.Millisecond

func newCommandClient() *http.Client {
	c := newProxyClient(dialApp)
	c.Transport.(*http.Transport).IdleConnTimeout = commandIdleTimeout
	return c
}

// keepUntyped stops net/http from guessing the type of a response that has none.
func keepUntyped(w http.ResponseWriter, resp *http.Response) {
	if resp.Header["Content-Type"] == nil {
		w.Header()["Content-Type"] = nil
	}
}

// isDialError reports whether a request failed before any of it was sent.
func isDialError(err error) bool {
	_, ok := errors.AsType[*httpclient.DialError](err)
	return ok
}

// upstream is the server that a request is proxied to, with hooks for the request and the response.
type upstream struct {
	transport  http.RoundTripper
	host       string
	rewrite    func(out *http.Request)
	onResponse func(*http.Response) error // may be nil
}

// proxy streams a request upstream and its response back. If it returns an error, no response was written.
func (h *Handler) proxy(ctx context.Context, w http.ResponseWriter, r *http.Request, to upstream) (err error) {
	controller := http.NewResponseController(w)
	_ = controller.EnableFullDuplex()
	proxy := httputil.ReverseProxy{
		Transport: to.transport, BufferPool: copyBuffers{}, ErrorLog: h.errorLog,
		ModifyResponse: func(resp *http.Response) error {
			keepUntyped(w, resp)
			endWithCloseFrame(resp)
			if to.onResponse == nil {
				return nil
			}
			return to.onResponse(resp)
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, failed error) { err = failed },
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host, p.Out.URL.RawQuery = "http", to.host, r.URL.RawQuery
			for _, name := range [...]string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
				if values, ok := r.Header[name]; ok {
					p.Out.Header[name] = values
				}
			}
			to.rewrite(p.Out)
		},
	}
	out := r.WithContext(ctx)
	if _, buffered := r.Body.(bufferedBody); !buffered {
		out.Body = &upload{r.Body, controller}
	}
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
