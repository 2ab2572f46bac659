package frontend

import (
	"cmp"
	"context"
	"io"
	"math"
	"net/http"
	"time"

	"yr/sdk/go/datasystem"
	"yr/workloads/services"
)

const (
	// endOfStream is the element by which a producer ends the answer.
	endOfStream = "\xe0\xff\xe0\xff"
	mostAtOnce  = 10_000 // elements
	usualWaitMs = 1000
)

// subscribe answers with the elements of a stream, one on each line. The headers come when the subscription stands.
func (d *Door) subscribe(w http.ResponseWriter, r *http.Request) {
	c, name := begin(r), r.Header.Get("X-Stream-Name")
	var least, waitMs float64
	err := cmp.Or(amount(r.Header, "X-Expect-Num", &least, mostAtOnce), amount(r.Header, "X-Timeout-Ms", &waitMs, math.MaxInt32))
	if name == "" {
		err = services.BadRequest.Errorf("name the stream in the header X-Stream-Name")
	}
	if err != nil {
		c.fail(w, err)
		return
	}
	var consumer *datasystem.Consumer
	client, err := d.Clients.Of(r.Context(), tenantOf(r))
	if err == nil {
		consumer, err = client.Data().Consumer(r.Context(), name, "http-"+c.ID)
	}
	if err != nil {
		c.fail(w, noStream.Errorf("subscribe to %.80q: %v", name, err))
		return
	}
	defer func() { _ = consumer.Close() }()
	c.identify(w.Header())
	w.Header().Set("Content-Type", "application/octet-stream")
	for http.NewResponseController(w).Flush() == nil {
		ctx, cancel := context.WithTimeout(r.Context(), time.Duration(cmp.Or(waitMs, usualWaitMs))*time.Millisecond)
		elements, err := consumer.Receive(ctx, max(1, int(least)), mostAtOnce)
		cancel()
		for _, e := range elements {
			if string(e.Data) == endOfStream {
				return
			}
			_, _ = w.Write(e.Data) // Flush finds out
			_, _ = io.WriteString(w, "\n")
		}
		if n := len(elements); n > 0 {
			err = consumer.Ack(elements[n-1].ID)
		}
		if err != nil {
			panic(http.ErrAbortHandler) // so that the client does not take what it has for the whole
		}
	}
}
