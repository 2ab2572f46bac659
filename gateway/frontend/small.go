package frontend

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A fast path for small requests to local applications. It sends the parsed request as a frame (frames.go), with one write and no
// extra goroutine. All other requests are proxied as HTTP.

// smallBody is the largest body on the fast path, in bytes.
const smallBody = 16 << 10

// maxPooledHeaders keeps a map that one request has made large from slowing the requests after it.
const maxPooledHeaders = 64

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

// proxySmall is proxyHTTP on the fast path. It needs no context or timer of its own: the timeout is the connection's
// deadline, and the end of the instance closes the connection.
//
// hot: once per request.
func (h *Handler) proxySmall(w http.ResponseWriter, x *exchange) (err error) {
	caller := x.r.Context()
	c := h.idle.take(x.app)
	old := c != nil
	if !old {
		if c, err = dialFrames(caller, x.app); err != nil {
			return err
		}
	}
	stop, reusable := context.AfterFunc(caller, c.close), false
	defer func() {
		if !stop() || !reusable || !h.idle.put(x.app, c) {
			c.close()
		}
	}()

	_ = c.SetDeadline(x.deadline)
	err = sendSmall(c, x)
	unread := err != nil
	if err == nil {
		_, err = c.in.Peek(1)
		unread = errors.Is(err, syscall.ECONNRESET) // a Unix socket was closed with bytes in it
	}
	stale := err != nil && old && (unread || repeatable(x.r))
	var resp *http.Response
	if err == nil {
		resp, err = readResponse(c.in) //nolint:bodyclose // its connection is closed, or has nothing left of it
	}
	switch {
	case err == nil:
	case errors.Is(err, os.ErrDeadlineExceeded):
		return errNoResponse
	case caller.Err() != nil:
		return err
	case x.app.Ctx.Err() != nil:
		return errProcessEnded
	case stale:
		return errStale
	default:
		return err
	}
	_ = c.SetDeadline(time.Time{})
	dropHopHeaders(resp.Header)
	x.onResponse(resp)
	if err := relay(w, resp); err != nil {
		panic(http.ErrAbortHandler) // so that the client sees that the response is incomplete
	}
	reusable = c.in.Buffered() == 0
	return nil
}

// outgoing is the memory in which sendSmall rewrites and encodes a request.
type outgoing struct {
	request http.Request
	url     url.URL
	frame   []byte
}

var outgoings = sync.Pool{New: func() any { return &outgoing{request: http.Request{Header: http.Header{}}} }}

func sendSmall(c *appConn, x *exchange) error {
	o := outgoings.Get().(*outgoing)
	r, out := x.r, &o.request
	o.url = *r.URL
	out.Method, out.URL, out.Host = r.Method, &o.url, cmp.Or(r.Host, x.app.Socket)
	maps.Copy(out.Header, r.Header)
	dropHopHeaders(out.Header)
	if len(x.body) > 0 || r.Method == http.MethodPost || r.Method == http.MethodPut || r.Method == http.MethodPatch {
		out.Header["Content-Length"] = []string{strconv.Itoa(len(x.body))}
	} else {
		delete(out.Header, "Content-Length")
	}
	x.rewrite(out)
	o.frame = encodeRequest(o.frame, out, x.body)
	_, err := c.Write(o.frame)
	if len(out.Header) <= maxPooledHeaders {
		clear(out.Header)
		outgoings.Put(o)
	}
	return err
}

func dropHopHeaders(h http.Header) {
	for _, named := range h["Connection"] {
		for name := range strings.SplitSeq(named, ",") {
			h.Del(strings.TrimSpace(name))
		}
	}
	for name := range h {
		if slices.Contains(hopHeaders[:], name) {
			delete(h, name)
		}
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
