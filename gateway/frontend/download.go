package frontend

// Takes a response from the application as fast as it comes, and sends it as fast as the visitor reads.

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"time"

	"yr/gateway/frontend/spool"
)

const (
	// directBytes of each response are written without a buffer, because the socket takes them at once.
	directBytes = 64 << 10
	// maxDirectWait is how long a response waits for its visitor in all, so that a fast visitor needs no file.
	maxDirectWait = 20 * time.Millisecond
)

// download is the ResponseWriter of a request to a web application. finish must be called after the slot is free.
type download struct {
	http.ResponseWriter
	handler *Handler
	call    *call
	written int     // bytes, counted until they exceed directBytes
	sender  *sender // nil while the response is written directly
}

// Write implements http.ResponseWriter.
//
// hot: at least once per request.
func (d *download) Write(p []byte) (int, error) {
	if d.written <= directBytes {
		d.written += len(p)
		if d.written > directBytes {
			d.startBuffering()
		}
	}
	s := d.sender
	if s == nil {
		return d.ResponseWriter.Write(p)
	}
	full := s.buffer.Append(p)
	if full == nil {
		return len(p), s.start()
	}
	d.handler.noteUnbuffered(d.call, full)
	if err := s.wait(); err != nil {
		return 0, err
	}
	return d.ResponseWriter.Write(p)
}

func (d *download) startBuffering() {
	if limit := downloadLimit(d.Header(), d.call.Function); limit > 0 {
		buffer := d.handler.spool.NewBuffer(d.call.URN, limit)
		d.sender = &sender{to: d.ResponseWriter, buffer: buffer, waitLeft: maxDirectWait}
	}
}

// FlushError is called by http.ResponseController. A running sender flushes by itself.
func (d *download) FlushError() error {
	if d.sender != nil {
		if done, err := d.sender.state(); done != nil || err != nil {
			return err
		}
	}
	return http.NewResponseController(d.ResponseWriter).Flush()
}

// Unwrap lets http.ResponseController reach the connection.
func (d *download) Unwrap() http.ResponseWriter { return d.ResponseWriter }

// finish waits until the visitor has the rest of the response.
func (d *download) finish() {
	if d.sender == nil {
		return
	}
	defer d.sender.buffer.Close()
	if d.sender.wait() != nil {
		panic(http.ErrAbortHandler) // so that the client sees that the response is incomplete
	}
}

// sender writes a buffer to a visitor. Its goroutine runs while the buffer has bytes, and then owns the writer.
type sender struct {
	to       http.ResponseWriter
	buffer   *spool.Buffer
	waitLeft time.Duration // what is left of maxDirectWait

	mu   sync.Mutex
	done chan struct{} // closed when the goroutine ends; nil while none runs
	more bool          // bytes were appended since the goroutine last began to copy
	err  error         // ends the response
}

// start has the appended bytes sent, and waits for that while waitLeft is positive.
func (s *sender) start() error {
	s.mu.Lock()
	s.more = true
	if s.done == nil {
		s.done = make(chan struct{})
		go s.run()
	}
	done, err := s.done, s.err
	s.mu.Unlock()
	if s.waitLeft > 0 {
		began := time.Now()
		select {
		case <-done:
		case <-time.After(s.waitLeft):
		}
		s.waitLeft -= time.Since(began)
	}
	return err
}

func (s *sender) run() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.more && s.err == nil {
		s.more = false
		s.mu.Unlock()
		err := s.copy()
		s.mu.Lock()
		s.err = err
	}
	close(s.done)
	s.done = nil
}

func (s *sender) copy() error {
	part := copyPool.Get().(*copyBuffer)
	defer copyPool.Put(part)
	_, err := io.CopyBuffer(struct{ io.Writer }{s.to}, s.buffer, part[:])
	return errors.Join(err, http.NewResponseController(s.to).Flush())
}

func (s *sender) state() (done chan struct{}, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.done, s.err
}

// wait returns when the buffer is empty, or the response has failed.
func (s *sender) wait() error {
	if done, _ := s.state(); done != nil {
		<-done
	}
	_, err := s.state()
	return err
}
