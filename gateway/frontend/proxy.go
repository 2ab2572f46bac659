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

// hop is the way to another server.
type hop struct {
	over   *http.Transport
	host   string
	send   func(out *http.Request)
	answer func(*http.Response) error // may be nil
}

// pass sends a request on and its answer back, as they flow. After an error nothing was answered.
func (d *Door) pass(ctx context.Context, w http.ResponseWriter, r *http.Request, to hop) (err error) {
	controller := http.NewResponseController(w)
	_ = controller.EnableFullDuplex()
	proxy := httputil.ReverseProxy{
		Transport: to.over, BufferPool: copyBuffers{}, ErrorLog: d.complaints,
		ModifyResponse: func(said *http.Response) error {
			if endWithCloseFrame(said); to.answer == nil {
				return nil
			}
			return to.answer(said)
		},
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, failed error) { err = failed },
		Rewrite: func(p *httputil.ProxyRequest) {
			p.Out.URL.Scheme, p.Out.URL.Host, p.Out.URL.RawQuery = "http", to.host, r.URL.RawQuery
			for _, name := range [...]string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
				if said, ok := r.Header[name]; ok {
					p.Out.Header[name] = said
				}
			}
			to.send(p.Out)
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

// upload is a body that may take any time while it moves, and that stays open for another attempt.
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
