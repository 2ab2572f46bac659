package frontend

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"yr/workloads/services"
)

// buffers hold the headers and the body of a request.
var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// invoke gives the body of a request to a handler.
//
// hot: once per request.
func (h *Handler) invoke(w http.ResponseWriter, r *http.Request, name string) {
	c := newCall(r)
	buffer := buffers.Get().(*bytes.Buffer)
	defer buffers.Put(buffer)
	responded, err := h.receive(w, r, c, name, buffer)
	switch {
	case responded:
	case err != nil:
		h.reject(w, c, err)
	case strings.EqualFold(headerValue(r.Header, "X-Invoke-Type"), "async"):
		if err := h.invokeAsync(w, r, c); err != nil {
			h.reject(w, c, err)
		}
	case strings.Contains(headerValue(r.Header, "Accept"), "text/event-stream"):
		h.invokeWithEvents(w, r, c)
	default:
		var reply services.Reply
		defer reply.Release()
		err := h.Services.Call(r.Context(), &c.Request, &reply)
		h.observe(c, reply.Instance, err)
		c.respond(w, &reply, err)
	}
}

// receive reads a request into c, or forwards it to the owner.
func (h *Handler) receive(w http.ResponseWriter, r *http.Request, c *call, name string, buffer *bytes.Buffer) (responded bool, err error) {
	if c.requested, err = parseName(name); err != nil {
		return false, err
	}
	if r.Method != http.MethodPost {
		return false, services.BadRequest.Errorf("a function is called with POST, not %.20s: curl -d '{}' URL", r.Method)
	}
	if r.ContentLength > services.MaxBody {
		return false, tooLarge(r)
	}
	if responded, err = h.forward(w, r, c); responded || err != nil {
		return responded, err
	}
	if err := h.prepare(r, c); err != nil {
		return false, err
	}
	c.Tail = strings.EqualFold(headerValue(r.Header, "X-Log-Type"), "tail")
	buffer.Reset()
	c.writeProperties(buffer, r.Header)
	head := buffer.Len()
	buffer.Grow(int(r.ContentLength) + bytes.MinRead)
	n, err := buffer.ReadFrom(io.LimitReader(r.Body, services.MaxBody+1))
	switch {
	case err != nil:
		return false, services.BadRequest.Errorf("the body broke off after %d bytes: %v", n, err)
	case n > services.MaxBody:
		return false, tooLarge(r)
	}
	c.Properties, c.Event = buffer.Bytes()[:head], buffer.Bytes()[head:]
	return false, nil
}

// tooLarge discards more of the body before failing, because most clients read no response until they have sent everything.
func tooLarge(r *http.Request) error {
	if r.Header.Get("Expect") == "" {
		_, _ = io.CopyN(io.Discard, r.Body, 10*services.MaxBody)
	}
	return largeBody.Errorf("the body has more than %d bytes; keep larger data in a key, or send it to a web application", services.MaxBody)
}

// writeProperties writes the properties of the handler's context. If a name is repeated, the last line wins.
func (c *call) writeProperties(to *bytes.Buffer, h http.Header) {
	line := func(name, value string) {
		to.Write(append(append(append(append(to.AvailableBuffer(), name...), ':'), value...), '\n'))
	}
	for name, values := range h {
		if name != "X-Function-Alias" {
			line(name, strings.Join(values, ", "))
		}
	}
	line("X-Request-Id", c.ID)
	line("X-Trace-Id", c.Trace)
	line("Traceparent", c.span)
	if c.requested != c.URN {
		line("X-Function-Alias", c.requested.Version)
	}
}

func (h *Handler) reject(w http.ResponseWriter, c *call, err error) {
	h.observe(c, "", err)
	c.fail(w, err)
}

var jsonType, noError = []string{"application/json"}, []string{"0"}

func (c *call) respond(w http.ResponseWriter, reply *services.Reply, err error) {
	h := w.Header()
	if c.Tail {
		h.Set("X-Log-Result", base64.StdEncoding.EncodeToString([]byte(reply.Log)))
	}
	if err != nil {
		c.fail(w, err)
		return
	}
	c.setIDHeaders(h)
	values := []string{
		strconv.Itoa(len(reply.Body)),
		strconv.FormatInt(reply.Ran.Milliseconds()+1, 10),
		`{"version":"` + c.URN.Version + `","instance":"` + reply.Instance + `"}`,
	}
	h["Content-Length"], h["X-Billing-Duration"], h["X-Invoke-Summary"] = values[0:1:1], values[1:2:2], values[2:]
	h["Content-Type"], h["X-Inner-Code"] = jsonType, noError
	_, _ = w.Write(reply.Body)
}

// invokeWithEvents responds with server-sent events. A failure before the first one is an ordinary
// response; a later one is the last event, called error, in place of [DONE].
func (h *Handler) invokeWithEvents(w http.ResponseWriter, r *http.Request, c *call) {
	begun := false
	emit := func(data []byte) error {
		if !begun {
			begun = true
			c.setIDHeaders(w.Header())
			w.Header().Set("Content-Type", "text/event-stream")
			w.Header().Set("Cache-Control", "no-cache")
			w.Header()["X-Inner-Code"] = noError
		}
		if _, err := io.WriteString(w, "data: "+eventLines.Replace(string(data))+"\n\n"); err != nil {
			return err
		}
		return http.NewResponseController(w).Flush()
	}
	c.Emit = emit
	var reply services.Reply
	defer reply.Release()
	err := h.Services.Call(r.Context(), &c.Request, &reply)
	h.observe(c, reply.Instance, err)
	switch {
	case err != nil && !begun:
		c.respond(w, &reply, err)
	case err != nil:
		body, _ := json.Marshal(c.failureForCaller(err))
		_, _ = io.WriteString(w, "event: error\n")
		_ = emit(body)
	default:
		if !begun && string(reply.Body) != `""` { // the handler wrote no events
			_ = emit(reply.Body)
		}
		_ = emit([]byte("[DONE]"))
	}
}

// eventLines keeps a multi-line text in one event.
var eventLines = strings.NewReplacer("\r\n", "\ndata: ", "\n", "\ndata: ", "\r", "\ndata: ")
