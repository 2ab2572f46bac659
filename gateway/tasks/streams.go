package tasks

// The routes that read a task's stream and its replies.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"strconv"
	"time"

	"yr/gateway/httpapi"
	"yr/workloads/tasks"
	"yr/workloads/tasks/controller"
)

// timeoutOf returns how long a request may wait.
func timeoutOf(r Request) (time.Duration, error) {
	text := cmp.Or(r.URL.Query().Get("seconds"), "0")
	seconds, err := strconv.ParseFloat(text, 64)
	if err != nil {
		return 0, tasks.Invalid("seconds is %.40q; give a number", text)
	}
	return time.Duration(seconds * float64(time.Second)), tasks.CheckRange("seconds", seconds, 0, maxWaitSeconds)
}

func items(r Request) (any, error) {
	after, badPosition := httpapi.Number(r.URL.Query(), "after", 0, 0, math.MaxInt-1)
	timeout, badTimeout := timeoutOf(r)
	if err := cmp.Or(badPosition, badTimeout); err != nil {
		return nil, err
	}
	return r.Controller.Stream(r.Context(), idOf(r), after, timeout)
}

func reply(r Request) (any, error) {
	timeout, err := timeoutOf(r)
	if err != nil {
		return nil, err
	}
	q := r.URL.Query()
	return r.Controller.Reply(r.Context(), idOf(r), q.Get("name"), q.Get("key"), timeout)
}

// serveStream sends a stream as server-sent events. It asks the owner for one page at a time, so the response outlives a
// change of the owner. A later error closes the response without the event "end", and the client reconnects.
func (f *Forwarder) serveStream(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	query.Set("after", cmp.Or(r.Header.Get("Last-Event-ID"), query.Get("after"), "0"))
	query.Set("seconds", "0")
	response := f.requestItems(r, query.Encode())
	if response.Status != http.StatusOK {
		maps.Copy(w.Header(), response.Headers)
		w.WriteHeader(response.Status)
		_, _ = response.WriteTo(w) // fails only if the client has disconnected
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	query.Set("seconds", strconv.Itoa(maxWaitSeconds))
	for response.Status == http.StatusOK && r.Context().Err() == nil {
		var page controller.StreamPage
		if json.Unmarshal(response.Bytes(), &page) != nil {
			return
		}
		writeEvents(w, page)
		if http.NewResponseController(w).Flush() != nil || page.State != "" {
			return
		}
		if n := len(page.Entries); n > 0 {
			query.Set("after", strconv.Itoa(page.Entries[n-1].Position))
		}
		response = f.requestItems(r, query.Encode())
	}
}

func (f *Forwarder) requestItems(r *http.Request, query string) *httpapi.Recorder {
	request, response := r.Clone(r.Context()), httpapi.NewRecorder()
	request.URL.Path, request.URL.RawQuery = httpapi.TasksPath+"/"+r.PathValue("id")+"/items", query
	request.Body = http.NoBody
	request.Header.Del("Content-Type")
	if !tasks.ID(r.PathValue("id")).Valid() { // the ID becomes part of a forwarded path
		httpapi.Fail(response, tasks.About(r.PathValue("id"), tasks.ErrNoInvocation))
	} else if err := f.Serve(response, request, 0, valueRoute{items, byPath, nil}.route()); err != nil {
		httpapi.Fail(response, err)
	}
	return response
}

// writeEvents leaves write errors to the following flush.
func writeEvents(w io.Writer, page controller.StreamPage) {
	for _, entry := range page.Entries {
		kind := "item"
		if entry.Retry {
			kind = "retry"
		}
		data, _ := json.Marshal(struct { // the controller has checked the value
			Source string          `json:"source"`
			Value  json.RawMessage `json:"value,omitempty"`
		}{entry.Source, entry.Value})
		_, _ = fmt.Fprintf(w, "id: %d\nevent: %s\ndata: %s\n\n", entry.Position, kind, data)
	}
	if page.State != "" {
		_, _ = fmt.Fprintf(w, "event: end\ndata: {\"state\":%q}\n\n", page.State)
	} else if len(page.Entries) == 0 {
		_, _ = io.WriteString(w, ": waiting\n\n") // keeps proxies from closing the connection
	}
}
