package frontend

import (
	"cmp"
	"context"
	"io"
	"math"
	"net/http"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/workloads/services"
)

const (
	// endOfStream is the element by which a producer ends the response.
	endOfStream   = "\xe0\xff\xe0\xff"
	maxBatch      = 10_000 // elements
	defaultWaitMs = 1000
)

// subscribe responds with the elements of a stream, one per line. The headers are sent once the subscription exists.
func (h *Handler) subscribe(w http.ResponseWriter, r *http.Request) {
	c, name := newCall(r), r.Header.Get("X-Stream-Name")
	var least, waitMs float64
	err := cmp.Or(amount(r.Header, "X-Expect-Num", &least, maxBatch), amount(r.Header, "X-Timeout-Ms", &waitMs, math.MaxInt32))
	if name == "" {
		err = services.BadRequest.Errorf("name the stream in the header X-Stream-Name")
	}
	if err != nil {
		c.fail(w, err)
		return
	}
	var consumer *datasystem.Consumer
	client, err := h.Client(r.Context(), httpapi.HeaderTenant(r))
	if err == nil {
		consumer, err = client.Data().TransientConsumer(r.Context(), name, "http-"+c.ID)
	}
	if err != nil {
		c.fail(w, noStream.Errorf("subscribe to %.80q: %v", name, err))
		return
	}
	defer func() { _ = consumer.Close() }()
	c.setIDHeaders(w.Header())
	w.Header().Set("Content-Type", "application/octet-stream")
	for http.NewResponseController(w).Flush() == nil {
		ctx, cancel := context.WithTimeout(r.Context(), time.Duration(cmp.Or(waitMs, defaultWaitMs))*time.Millisecond)
		elements, err := consumer.Receive(ctx, max(1, int(least)), maxBatch)
		cancel()
		for _, e := range elements {
			if string(e.Data) == endOfStream {
				return
			}
			_, _ = w.Write(e.Data) // the next Flush reports any error
			_, _ = io.WriteString(w, "\n")
		}
		if n := len(elements); n > 0 {
			err = consumer.Ack(elements[n-1].ID)
		}
		if err != nil && yr.CodeOf(err) != yr.Unavailable { // the consumer continues after an outage of the stream's node
			panic(http.ErrAbortHandler) // so that the client sees that the response is incomplete
		}
	}
}
