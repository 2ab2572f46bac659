package frontend

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"yr/gateway/answer"
	"yr/workloads/services"
	"yr/workloads/services/results"
)

const (
	maxAsync       = 1000 // calls of a node that have not ended
	recordsTimeout = 10 * time.Second

	webhookAttempts = 3
	webhookTimeout  = 10 * time.Second
	webhookPause    = time.Second // before the second attempt; doubled before the next
)

// invokeLater answers with the id of a call as soon as the records know of it.
func (d *Door) invokeLater(w http.ResponseWriter, r *http.Request, c *call) error {
	webhook := r.Header.Get("X-Webhook-Url")
	if to, err := url.Parse(webhook); webhook != "" && (err != nil || to.Host == "" || to.Scheme != "http" && to.Scheme != "https") {
		return services.BadRequest.Errorf("X-Webhook-Url is %.200q; an http:// or https:// address is possible", webhook)
	}
	select {
	case d.async <- struct{}{}:
	default:
		return services.QueueFull.Errorf("node %s has %d asynchronous calls that have not ended, which is the limit; try again later", d.Node, maxAsync)
	}
	ctx, cancel := context.WithTimeout(r.Context(), recordsTimeout)
	defer cancel()
	result := &results.Result{ID: c.ID, State: results.Running, Created: c.begun.UTC()}
	if err := d.results.Begin(ctx, result, services.PatientTimeout+time.Duration(c.Function.Service.Timeout)*time.Second); err != nil {
		<-d.async
		return fmt.Errorf("the call cannot be noted, and did not run: %w", err)
	}
	c.Patient, c.Properties, c.Event = true, slices.Clone(c.Properties), slices.Clone(c.Event)
	c.identify(w.Header())
	answer.Write(w, http.StatusAccepted, fields{"requestId": c.ID})
	d.later.Go(func() {
		defer func() { <-d.async }()
		d.complete(c, result)
		d.keep(result)
		if webhook != "" {
			d.notify(webhook, c, result)
		}
	})
	return nil
}

// recorder is where the answer goes that nobody waits for.
type recorder struct {
	*results.Result
	header http.Header
}

// Header implements http.ResponseWriter.
func (r recorder) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter.
func (r recorder) WriteHeader(status int) { r.Status = status }

// Write implements http.ResponseWriter.
func (r recorder) Write(p []byte) (int, error) {
	r.Body = append(r.Body, p...)
	return len(p), nil
}

func (d *Door) complete(c *call, result *results.Result) {
	var reply services.Reply
	defer reply.Release()
	err := d.Services.Call(d.life, &c.Request, &reply)
	d.observe(c, reply.Instance, err)
	result.State, result.Status, result.Completed, result.Headers = results.Completed, http.StatusOK, new(time.Now().UTC()), map[string]string{}
	if err != nil {
		result.State, result.Error = results.Failed, err.Error()
	}
	w := recorder{result, http.Header{}}
	c.answer(w, &reply, err)
	for name := range w.header {
		result.Headers[name] = w.header.Get(name)
	}
}

// keep stores a result, and waits for the records as long as the node runs.
func (d *Door) keep(result *results.Result) {
	for {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(d.life), recordsTimeout)
		err := d.results.End(ctx, result)
		if cancel(); err == nil {
			return
		}
		d.Log.Error().Err(err).Str("request", result.ID).Msg("the result of an asynchronous call cannot be stored")
		if !pause(d.life, time.Second) {
			return
		}
	}
}

// pause reports false if ctx ended before the time had passed.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

func (d *Door) notify(webhook string, c *call, result *results.Result) {
	body, _ := json.Marshal(result)
	err := d.post(webhook, c, body)
	for n := 0; err != nil && n < webhookAttempts-1 && pause(d.life, webhookPause<<n); n++ {
		err = d.post(webhook, c, body)
	}
	if err != nil {
		d.Log.Warn().Err(err).Str("request", c.ID).Msg("a webhook did not take its result")
		d.Services.Failed(&c.Request, "", fmt.Errorf("the call has %s, and its webhook did not take the result: %w", result.State, err))
	}
}

// post follows no redirect.
func (d *Door) post(webhook string, c *call, body []byte) error {
	ctx, cancel := context.WithTimeout(d.life, webhookTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, webhook, bytes.NewReader(body)) //nolint:gosec // named by a caller who may run any code here
	if err != nil {
		return err
	}
	c.identify(r.Header)
	r.Header["Content-Type"] = jsonType
	r.Header.Set("Via", "1.1 yr") // so that no gateway takes it for a request of the daemon's own user
	said, err := d.webhooks.RoundTrip(r)
	if err != nil {
		return err
	}
	defer said.Body.Close()
	if said.StatusCode/100 != 2 {
		return fmt.Errorf("it answered with status %d", said.StatusCode)
	}
	return nil
}

func (d *Door) result(w http.ResponseWriter, r *http.Request, id string) {
	ctx, cancel := context.WithTimeout(r.Context(), recordsTimeout)
	defer cancel()
	switch result, err := d.results.Get(ctx, id[:min(len(id), maxTraceID)]); {
	case err != nil:
		answer.Write(w, http.StatusServiceUnavailable, fields{"error": err.Error()})
	case result == nil:
		answer.Write(w, http.StatusNotFound, fields{"error": "async result not found"})
	default:
		answer.JSON(w, result)
	}
}
