package frontend

// Receives the body of a request before the request takes a slot.

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"yr/gateway/frontend/spool"
	"yr/workloads/services"
)

// maxUploadTime limits a whole buffered upload, unless the service's timeout is longer.
const maxUploadTime = time.Hour

// bufferedBody replaces the body of a request. It needs no timeout from its reader, and ignores Close as upload does.
type bufferedBody struct{ io.Reader }

// Close implements io.Closer.
func (bufferedBody) Close() error { return nil }

// bufferUpload moves a request's body into a buffer. If the buffer has no room, the rest is left to arrive later.
func (h *Handler) bufferUpload(w http.ResponseWriter, r *http.Request, c *call, buffer *spool.Buffer) error {
	body := &upload{r.Body, http.NewResponseController(w)}
	defer context.AfterFunc(h.ctx, func() { _ = body.controller.SetReadDeadline(time.Now()) })()
	delete(r.Header, "Expect") // the first read sends 100 Continue
	limit := max(maxUploadTime, time.Duration(c.Function.Service.Timeout)*time.Second)
	part, size := make([]byte, smallBody), int64(0)
	for lastPart := c.begun; time.Since(c.begun) < limit; lastPart = time.Now() {
		n, err := body.Read(part)
		size += int64(n)
		switch failed := err != nil && !errors.Is(err, io.EOF); {
		case failed && time.Since(lastPart) >= uploadTimeout:
			return slowBody.Errorf("no part of the body has arrived for %v; send the request again", uploadTimeout)
		case r.Context().Err() != nil:
			return services.Canceled(r.Context(), false)
		case failed:
			return services.BadRequest.Errorf("the body cannot be read: %v", err)
		}
		if full := buffer.Append(part[:n]); full != nil {
			h.noteUnbuffered(c, full)
			r.Body = bufferedBody{io.MultiReader(buffer, bytes.NewReader(part[:n]), body)}
			return nil
		}
		if errors.Is(err, io.EOF) {
			r.Body = bufferedBody{buffer}
			if len(r.Trailer) == 0 { // Django ignores a body without a length
				r.ContentLength, r.TransferEncoding = size, nil
			}
			return nil
		}
	}
	return slowBody.Errorf("the body has not arrived within %v; send it faster, or in several requests", limit)
}
