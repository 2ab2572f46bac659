package cli

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"yr/gateway/client"
	"yr/pkg/functions"
	"yr/pkg/yr"
)

// InvokeOptions say how a function is called.
type InvokeOptions struct {
	Event   string
	Headers []string      // NAME:VALUE
	Timeout time.Duration // 0: only the function's timeout applies
	Stream  bool
	Async   bool
	Webhook string // makes the call asynchronous
}

// Invoke calls a function and shows its response.
func Invoke(ctx context.Context, c *client.Client, u yr.URN, opt InvokeOptions, out *Output) error {
	op := "invoke " + shortName(u)
	header, err := opt.header()
	if err != nil {
		return yr.Wrap(op, yr.ParamInvalid, err)
	}
	if opt.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, opt.Timeout)
		defer cancel()
	}
	resp, err := c.Invoke(ctx, u, []byte(opt.Event), header)
	if err == nil {
		defer resp.Body.Close()
		err = showResponse(resp, out)
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return yr.E(op, yr.GetTimeout, "it has not answered within %v, and may still run; give it a longer --timeout, or call it with --async", opt.Timeout)
	}
	return err
}

func (opt InvokeOptions) header() (http.Header, error) {
	h := http.Header{}
	for _, line := range opt.Headers {
		name, value, ok := strings.Cut(line, ":")
		if !ok || !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) {
			return nil, fmt.Errorf("%.80q is no header; write NAME:VALUE", line)
		}
		h.Add(name, strings.TrimSpace(value))
	}
	if opt.Stream {
		h.Set("Accept", eventStream)
	}
	if opt.Async || opt.Webhook != "" {
		h.Set("X-Invoke-Type", "async")
	}
	if opt.Webhook != "" {
		h.Set("X-Webhook-Url", opt.Webhook)
	}
	return h, nil
}

const eventStream = "text/event-stream"

func showResponse(resp *http.Response, out *Output) error {
	if strings.HasPrefix(resp.Header.Get("Content-Type"), eventStream) {
		return out.Relay(func(w io.Writer) error { return copyEvents(w, resp.Body) })
	}
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return yr.Wrap("read the answer", yr.Communication, err)
	}
	return showJSON(body, out)
}

// copyEvents writes the data of server-sent events as lines, and returns the failure that ends them.
func copyEvents(to io.Writer, from io.Reader) error {
	lines := bufio.NewReader(from)
	for failed := false; ; {
		line, err := lines.ReadString('\n')
		switch data, isData := strings.CutPrefix(line, "data: "); {
		case err != nil:
			return yr.E("read the answer", yr.Communication, "the stream broke off before its end: %v", err)
		case !isData:
			failed = line == "event: error\n"
		case failed:
			return responseError([]byte(data), data)
		case data == "[DONE]\n":
			return nil
		default:
			if _, err := io.WriteString(to, data); err != nil {
				return err
			}
		}
	}
}

// responseError returns the error in a response body, or else an error with the given text.
func responseError(body []byte, fallback string) error {
	r := &client.ServiceError{Code: int(yr.Communication), Message: fallback}
	_ = json.Unmarshal(body, r)
	return r
}

func showJSON(body []byte, out *Output) error {
	var indented bytes.Buffer
	if json.Indent(&indented, body, "", "  ") == nil {
		body = bytes.TrimSpace(indented.Bytes())
	}
	return out.Relay(func(w io.Writer) error {
		_, err := w.Write(append(body, '\n'))
		return err
	})
}

// pollInterval is the interval at which an asynchronous call is polled.
const pollInterval = 200 * time.Millisecond

// Result waits for an asynchronous call and shows its response. Without wait, it shows the call's current state.
func Result(ctx context.Context, c *client.Client, id string, wait bool, out *Output) error {
	for {
		raw, err := c.AsyncResult(ctx, id)
		if errors.Is(err, yr.ObjectNotFound) {
			return yr.E("result", yr.ObjectNotFound, "there is no asynchronous call %.80q; results are kept for %.0f minutes", id, functions.ResultRetention.Minutes())
		}
		var r functions.AsyncResult
		if err == nil {
			err = json.Unmarshal(raw, &r)
		}
		switch {
		case err != nil:
			return err
		case !wait:
			return showJSON(raw, out)
		case r.State == functions.ResultCompleted:
			return showJSON(r.Body, out)
		case r.State == functions.ResultFailed:
			return responseError(r.Body, r.Error)
		}
		select {
		case <-ctx.Done(): // the next request returns the error
		case <-time.After(pollInterval):
		}
	}
}
