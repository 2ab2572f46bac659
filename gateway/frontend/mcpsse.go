package frontend

// Session affinity for MCP's HTTP+SSE transport. The first event of its stream names the URL to which the client posts
// its messages. The frontend adds the instance's token to the query of that URL, and removes it from the posts.

import (
	"bytes"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
)

const (
	affinityParameter = "&yr-affinity="
	maxEndpointEvent  = 4 << 10 // bytes
)

var (
	// endpointEvent matches the start of a stream up to the first byte after the URL.
	endpointEvent = regexp.MustCompile(`^(?:id:.*\n)?event: ?endpoint\r?\ndata: ?[^\s#]*[?&](?i:session_?id)=[^\s#]+[\r\n]`)
	// endpointBegun matches the start of a stream whose URL is still to come.
	endpointBegun = regexp.MustCompile(`^(?:id:.*\n)?event: ?endpoint\r?\n?.*$`)
)

// cutQueryToken splits the query of a client's post.
func cutQueryToken(query string) (own, token string) {
	if own, token, _ := strings.Cut(query, affinityParameter); isToken(token) {
		return own, token
	}
	return query, ""
}

// mayNameEndpoint reports whether a response is a stream of events that can be edited.
func mayNameEndpoint(r *http.Request, h http.Header) bool {
	isEvents := strings.HasPrefix(headerValue(h, "Content-Type"), "text/event-stream")
	return isEvents && r.Method == http.MethodGet && h["Content-Length"] == nil && h["Content-Encoding"] == nil
}

// endpointStream adds a token to the endpoint event at the start of a stream. Other streams pass without delay.
type endpointStream struct {
	io.ReadCloser
	token string
	found func() // called if the stream has that event

	begun bool
	start []byte // unread bytes of the start
	err   error  // that followed the start
}

// Read implements io.Reader.
func (s *endpointStream) Read(p []byte) (int, error) {
	if !s.begun {
		s.begun = true
		s.readStart()
	}
	if len(s.start) > 0 {
		n := copy(p, s.start)
		s.start = s.start[n:]
		return n, nil
	}
	if s.err != nil {
		return 0, s.err
	}
	return s.ReadCloser.Read(p)
}

func (s *endpointStream) readStart() {
	buf, size := make([]byte, maxEndpointEvent), 0
	for s.err == nil && size < len(buf) && isEndpointIncomplete(buf[:size]) {
		var n int
		n, s.err = s.ReadCloser.Read(buf[size:])
		size += n
	}
	s.start = buf[:size]
	if event := endpointEvent.Find(s.start); event != nil {
		s.start = slices.Insert(s.start, len(event)-1, []byte(affinityParameter+s.token)...)
		s.found()
	}
}

func isEndpointIncomplete(start []byte) bool {
	return bytes.HasPrefix([]byte("event: endpoint"), start) || endpointBegun.Match(start)
}
