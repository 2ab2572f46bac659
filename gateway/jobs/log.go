package jobs

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/gorilla/websocket"
	"golang.org/x/text/runes"
	"golang.org/x/text/transform"

	"yr/gateway/httpapi"
	"yr/pkg/retry"
)

// The log of a job, in three forms.

const (
	sendTimeout  = time.Minute // one message of a WebSocket
	closeTimeout = 5 * time.Second
)

func (h handler) logAsJSON(r *http.Request) (any, error) {
	var text strings.Builder
	err := h.jobs.Log(r.Context(), tenantOf(r), idOf(r), false, &text)
	return map[string]string{"logs": text.String()}, err
}

// logAsText sends the bytes as they were printed; with ?follow=1 until the job has ended.
func (h handler) logAsText(w http.ResponseWriter, r *http.Request) {
	follow, err := httpapi.Flag(r.URL.Query(), "follow")
	if err == nil {
		_, err = h.jobs.Get(r.Context(), tenantOf(r), idOf(r))
	}
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	send := httpapi.WriterFunc(func(p []byte) error {
		_, err := w.Write(p)
		return errors.Join(err, http.NewResponseController(w).Flush())
	})
	_ = send(nil) // the headers
	if h.jobs.Log(r.Context(), tenantOf(r), idOf(r), follow, send) != nil {
		panic(http.ErrAbortHandler) // the status is sent, and this is how HTTP says "incomplete"
	}
	_ = send(nil) // renews the write deadline, which may have passed while the log was silent
}

// logOverWebSocket follows the log in text messages, which must be valid UTF-8. After a failure it closes without a close frame,
// the only kind of failure that Ray's client reports.
func (h handler) logOverWebSocket(w http.ResponseWriter, r *http.Request) {
	if _, err := h.jobs.Get(r.Context(), tenantOf(r), idOf(r)); err != nil {
		failAsText(w, r, err)
		return
	}
	conn, err := new(websocket.Upgrader).Upgrade(innermost(w), r, w.Header()) // the header may select the subprotocol that carried the token
	if err != nil {
		return // Upgrade has responded
	}
	ctx, gone := context.WithCancel(r.Context())
	var reading sync.WaitGroup
	defer reading.Wait()
	defer conn.Close()
	reading.Go(func() {
		defer gone()
		for {
			if _, _, err := conn.NextReader(); err != nil {
				return
			}
		}
	})
	text := transform.NewWriter(httpapi.WriterFunc(func(p []byte) error {
		if len(p) == 0 {
			return nil
		}
		_ = conn.SetWriteDeadline(time.Now().Add(sendTimeout))
		return conn.WriteMessage(websocket.TextMessage, p)
	}), runes.ReplaceIllFormed())
	if h.jobs.Log(ctx, tenantOf(r), idOf(r), true, text) != nil || text.Close() != nil {
		return
	}
	_ = conn.WriteControl(websocket.CloseMessage, websocket.FormatCloseMessage(websocket.CloseNormalClosure, ""), time.Now().Add(sendTimeout))
	retry.Sleep(ctx, closeTimeout) // ctx ends when the client closes its side
}

// innermost is the server's own writer, whose connection can be taken over.
func innermost(w http.ResponseWriter) http.ResponseWriter {
	for {
		outer, ok := w.(interface{ Unwrap() http.ResponseWriter })
		if !ok {
			return w
		}
		w = outer.Unwrap()
	}
}
