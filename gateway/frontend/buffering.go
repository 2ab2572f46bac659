package frontend

// Decides which bodies the node buffers, so that a slow visitor holds no slot. See docs/deploy-an-existing-project.md.

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"yr/gateway/frontend/spool"
	"yr/pkg/edition"
	"yr/pkg/yr"
)

const (
	// alwaysBuffered is the size up to which WSGI bodies are buffered in every edition. Sockets may hold as much.
	alwaysBuffered = 1 << 20
	// maxStreamAhead bounds the buffer of a response without a length, which may be endless.
	maxStreamAhead = 64 << 20

	fullBuffersLogInterval = time.Minute
)

// liveTypes begin the types of bodies whose sender must be slowed down by their reader.
var liveTypes = []string{eventStream, "multipart/x-mixed-replace", "application/grpc"}

const eventStream = "text/event-stream"

func hasType(h http.Header, prefixes ...string) bool {
	kind := headerValue(h, "Content-Type")
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(kind, prefix) })
}

// bufferLimit returns the size of the largest body that is buffered for a service.
func bufferLimit(f *yr.Function) int64 {
	s := &f.Service
	switch {
	case s.Buffer != nil && *s.Buffer:
		return spool.MaxBody
	case s.Buffer != nil, s.Interface != yr.InterfaceWSGI && s.Command == "":
		return 0
	case edition.Edition(f.Environment[edition.Variable]).Has(edition.BufferedBodies):
		return spool.MaxBody
	case s.Interface == yr.InterfaceWSGI:
		return alwaysBuffered
	}
	return 0
}

// buffersUpload reports whether the node receives a request's body before the application gets the request.
func buffersUpload(r *http.Request, f *yr.Function) bool {
	switch limit := bufferLimit(f); {
	case limit == 0 || r.ContentLength == 0 || r.ContentLength > limit:
		return false
	case limit == alwaysBuffered: // with Expect, the application may refuse a body before it is sent
		return r.ContentLength > 0 && r.Header["Expect"] == nil
	case r.ContentLength > 0 || f.Service.Interface == yr.InterfaceWSGI:
		return true
	}
	// The sender of a body without a length may wait for parts of the response.
	return f.Service.Buffer != nil && !hasType(r.Header, liveTypes...)
}

// downloadLimit returns how many bytes of a response the application may be ahead of its visitor.
func downloadLimit(response http.Header, f *yr.Function) int64 {
	limit := bufferLimit(f)
	length, err := strconv.ParseInt(headerValue(response, "Content-Length"), 10, 64)
	switch {
	case length > limit || hasType(response, liveTypes...):
		return 0
	case err != nil:
		return min(limit, maxStreamAhead)
	}
	return limit
}

// noteUnbuffered tells the operator that a body has found no room.
func (h *Handler) noteUnbuffered(c *call, reason error) {
	if !errors.Is(reason, spool.ErrTooLarge) {
		h.fullBuffersLog.Warn().Str("function", c.Function.URN).Err(reason).
			Msg("a body is not buffered, so its visitor holds a slot of the application")
	}
}
