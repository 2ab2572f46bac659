package httpapi

// Adapters between functions, writers and HTTP handlers.

import (
	"bytes"
	"net/http"
)

// JSONHandler returns a handler that responds with f's result as JSON, or with its error.
func JSONHandler(f func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := f(r)
		if err != nil {
			Fail(w, err)
			return
		}
		JSON(w, v)
	}
}

// Recorder is an http.ResponseWriter that keeps the response in memory.
type Recorder struct {
	bytes.Buffer
	Headers http.Header
	Status  int
}

// NewRecorder returns an empty Recorder with the status 200.
func NewRecorder() *Recorder { return &Recorder{Headers: http.Header{}, Status: http.StatusOK} }

// Header implements http.ResponseWriter.
func (r *Recorder) Header() http.Header { return r.Headers }

// WriteHeader implements http.ResponseWriter.
func (r *Recorder) WriteHeader(status int) { r.Status = status }

// WriterFunc is an io.Writer that passes each write to a function.
type WriterFunc func([]byte) error

// Write implements io.Writer.
func (f WriterFunc) Write(p []byte) (int, error) { return len(p), f(p) }
