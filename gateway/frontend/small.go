package frontend

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"yr/pkg/httpclient"
	"yr/workloads/services"
)

// A fast path for small requests to local applications. It sends the parsed request as a frame (frames.go), with one write and no
// extra goroutine. All other requests are proxied as HTTP.

// smallBody is the largest body on the fast path, in bytes.
const smallBody = 16 << 10

// addedHeaders is how many headers rewriteForApp adds. Reserving them keeps the map from growing.
const addedHeaders = 5

// hopHeaders concern one connection, and are not passed on.
var hopHeaders = [...]string{"Connection", "Proxy-Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Te", "Trailer", "Transfer-Encoding", "Upgrade"}

// errStale says that a connection had ended while it was idle, and that the request can be sent again.
var errStale = errors.New("an idle connection was closed")

// readSmall returns the body if a request qualifies for the fast path: it needs no connection features, and its small body has
// arrived in one read. In any case r.Body still yields the whole body.
func readSmall(w http.ResponseWriter, r *http.Request) (body []byte, small bool) {
	h := r.Header
	special := func(option string) bool {
		return !strings.EqualFold(option, "keep-alive") && !strings.EqualFold(option, "close")
	}
	if r.ContentLength < 0 || r.ContentLength > smallBody || r.Method == http.MethodConnect ||
		h["Expect"] != nil || h["Te"] != nil || slices.ContainsFunc(h["Connection"], special) {
		return nil, false
	}
	if r.ContentLength == 0 {
		return nil, true
	}
	body = make([]byte, r.ContentLength)
	n, _ := (&upload{r.Body, http.NewResponseController(w)}).Read(body) // after an error, the next reader sees a short body
	r.Body = io.NopCloser(io.MultiReader(bytes.NewReader(body[:n]), r.Body))
	return body, n == len(body)
}

// proxySmall is proxy on the fast path.
//
// hot: once per request.
func (h *Handler) proxySmall(ctx context.Context, w http.ResponseWriter, r *http.Request, to upstream, app *services.App, body []byte) error {
	c := h.idle.take(app)
	old := c != nil
	if !old {
		dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
		conn, err := app.DialFrames(dialCtx)
		cancel()
		if err != nil {
			return &httpclient.DialError{Err: err}
		}
		c = &appConn{Conn: conn, in: bufio.NewReader(conn)}
	}
	stop, reusable := context.AfterFunc(ctx, func() { _ = c.Close() }), false
	defer func() {
		if !stop() || !reusable || !h.idle.put(app, c) {
			_ = c.Close()
		}
	}()

	err := sendSmall(c, r, to, body)
	unread := err != nil
	if err == nil {
		_, err = c.in.Peek(1)
		unread = errors.Is(err, syscall.ECONNRESET) // a Unix socket was closed with bytes in it
	}
	if err != nil && old && ctx.Err() == nil && (unread || repeatable(r)) {
		return errStale
	}
	var resp *http.Response
	if err == nil {
		resp, err = readResponse(c.in) //nolint:bodyclose // its connection is closed, or has nothing left of it
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	dropHopHeaders(resp.Header)
	if err := to.onResponse(resp); err != nil {
		return err
	}
	if err := relay(w, resp); err != nil {
		panic(http.ErrAbortHandler) // so that the client sees that the response is incomplete
	}
	reusable = c.in.Buffered() == 0
	return nil
}

var requestBuffers = sync.Pool{New: func() any { return new([]byte) }}

func sendSmall(c *appConn, r *http.Request, to upstream, body []byte) error {
	at := *r.URL
	out := &http.Request{Method: r.Method, URL: &at, Host: cmp.Or(r.Host, to.host), Header: make(http.Header, len(r.Header)+addedHeaders)}
	maps.Copy(out.Header, r.Header)
	dropHopHeaders(out.Header)
	delete(out.Header, "Content-Length")
	if len(body) > 0 || r.Method == http.MethodPost || r.Method == http.MethodPut || r.Method == http.MethodPatch {
		out.Header["Content-Length"] = []string{strconv.Itoa(len(body))}
	}
	to.rewrite(out)
	b := requestBuffers.Get().(*[]byte)
	defer requestBuffers.Put(b)
	*b = encodeRequest(*b, out, body)
	_, err := c.Write(*b)
	return err
}

func dropHopHeaders(h http.Header) {
	for _, named := range h["Connection"] {
		for name := range strings.SplitSeq(named, ",") {
			h.Del(strings.TrimSpace(name))
		}
	}
	for _, name := range hopHeaders {
		delete(h, name)
	}
}

// repeatable reports whether a request may be resent after a reused connection fails. It follows http.Transport's rule.
func repeatable(r *http.Request) bool {
	safe := slices.Contains([]string{http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace}, r.Method)
	return r.ContentLength == 0 && (safe || r.Header["Idempotency-Key"] != nil || r.Header["X-Idempotency-Key"] != nil)
}

// relay copies a response to the client, flushing each chunk of a stream.
func relay(w http.ResponseWriter, resp *http.Response) error {
	h := w.Header()
	for name, values := range resp.Header {
		if own := h[name]; own != nil {
			values = slices.Concat(own, values)
		}
		h[name] = values
	}
	keepUntyped(w, resp)
	w.WriteHeader(resp.StatusCode)
	streams := resp.Header["Content-Length"] == nil || hasType(resp.Header, eventStream)
	buf := copyPool.Get().(*copyBuffer)
	defer copyPool.Put(buf)
	for {
		if streams {
			if err := http.NewResponseController(w).Flush(); err != nil {
				return err
			}
		}
		n, err := resp.Body.Read(buf[:])
		if n > 0 {
			if _, err := w.Write(buf[:n]); err != nil {
				return err
			}
		}
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
	}
}
