package httpapi

import (
	"io"
	"net/http"
	"time"
)

// uploadIdleTimeout is how long an upload may stall. There is no limit on its total time.
const uploadIdleTimeout = 30 * time.Second

// Upload returns the body of a request, with a timeout for each read.
func Upload(w http.ResponseWriter, r *http.Request) io.Reader {
	return upload{r.Body, http.NewResponseController(w)}
}

type upload struct {
	body       io.Reader
	controller *http.ResponseController
}

func (u upload) Read(p []byte) (int, error) {
	_ = u.controller.SetReadDeadline(time.Now().Add(uploadIdleTimeout))
	return u.body.Read(p)
}
