package frontend

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"yr/gateway/answer"
	"yr/pkg/durable"
	"yr/pkg/functions"
	"yr/pkg/retry"
	"yr/pkg/telemetry/tracectx"
	"yr/pkg/yr"
	"yr/workloads/services"
	"yr/workloads/services/results"
)

const (
	callsPrefix    = "services/calls/"    // ID: a storedCall as JSON
	requestsPrefix = "services/requests/" // ID: its properties and its event

	maxAsync       = 1000 // calls of a node that have not ended
	recordsTimeout = 10 * time.Second

	webhookAttempts = 3
	webhookTimeout  = 10 * time.Second
	webhookBackoff  = time.Second // before the second attempt; doubled before the next
)

// invokeAsync stores an asynchronous call, and responds with its ID.
func (d *Handler) invokeAsync(w http.ResponseWriter, r *http.Request, c *call) error {
	webhook := r.Header.Get("X-Webhook-Url")
	if to, err := url.Parse(webhook); webhook != "" && (err != nil || to.Host == "" || to.Scheme != "http" && to.Scheme != "https") {
		return services.BadRequest.Errorf("X-Webhook-Url is %.200q; an http:// or https:// address is possible", webhook)
	}
	defer d.accepting.Add(-1)
	if int(d.accepting.Add(1))+d.asyncCalls.Len() > maxAsync {
		return services.QueueFull.Errorf("node %s has %d asynchronous calls that have not ended, which is the limit; try again later", d.Node, maxAsync)
	}
	ctx, cancel := context.WithTimeout(r.Context(), recordsTimeout)
	defer cancel()
	c.Async = true
	stored := storedCall{Request: c.Request, Asked: c.requested, Span: c.span, Caller: c.caller, Begun: c.begun, Webhook: webhook, Head: len(c.Properties)}
	err := d.results.Begin(ctx, stored.result(), services.AsyncQueueTimeout+time.Duration(c.Function.Service.Timeout)*time.Second,
		stored.write(), durable.Write{Key: requestsPrefix + c.ID, Value: slices.Concat(c.Properties, c.Event)})
	if errors.Is(err, durable.ErrUnknown) {
		return fmt.Errorf("the masters did not confirm the call, which may yet run: %w", err)
	} else if err != nil {
		return fmt.Errorf("the call cannot be noted, and did not run: %w", err)
	}
	d.asyncCalls.Claim(callsPrefix + c.ID)
	c.setIDHeaders(w.Header())
	answer.Write(w, http.StatusAccepted, fields{"requestId": c.ID})
	return nil
}

// storedCall is the record of an asynchronous call, until its result is stored and its webhook notified. The owner of the function
// runs the call. The field names are stored.
type storedCall struct {
	services.Request
	Asked   yr.URN
	Span    string
	Caller  tracectx.Span `json:",omitzero"`
	Begun   time.Time
	Webhook string
	Head    int  // the length of the properties at the start of the request's record
	Handed  bool // a handler that is not idempotent has received the call
}

func (k *storedCall) write() durable.Write {
	value, _ := json.Marshal(k)
	return durable.Write{Key: callsPrefix + k.ID, Value: value}
}

func (k *storedCall) result() *results.Result {
	return &results.Result{ID: k.ID, State: results.Running, Created: k.Begun.UTC()}
}

// mayHaveCalls reports whether this node scans for unclaimed calls. Masters always do, for functions without an owner.
func (d *Handler) mayHaveCalls() bool {
	return d.Services.Member().Master || d.Services.Owners().OwnsAny()
}

func (d *Handler) ownsCall(_ context.Context, item durable.Record) bool {
	var k storedCall
	owners := d.Services.Owners()
	if json.Unmarshal(item.Value, &k) != nil || !d.Services.Member().Master && owners.Cached(k.URN.Draft()).Node != d.Node {
		return false
	}
	return owners.Lookup(k.URN.Draft(), time.Now()).Node == d.Node
}

// runAsync runs a stored call, unless it already has a result, and notifies its webhook. If it is interrupted, the next owner
// continues.
func (d *Handler) runAsync(term context.Context, item durable.Record, fence durable.Condition) {
	var k storedCall
	if json.Unmarshal(item.Value, &k) != nil {
		return
	}
	c := &call{Request: k.Request, requested: k.Asked, span: k.Span, caller: k.Caller, method: http.MethodPost, begun: k.Begun, status: http.StatusOK}
	result, err := d.results.Get(term, k.ID)
	if err != nil {
		return
	}
	if result == nil || result.State == results.Running {
		if result = k.result(); !d.complete(term, c, &k, fence, result) || !d.storeResult(result) {
			return
		}
	}
	if k.Webhook != "" {
		d.notify(k.Webhook, c, result)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(d.ctx), recordsTimeout)
	defer cancel()
	_, _ = d.Records.Apply(ctx, durable.Txn{Do: []durable.Write{{Key: item.Key, Delete: true}, {Key: requestsPrefix + k.ID, Delete: true}}})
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

// complete runs a call and fills in its result. It returns false if the call did not run and is left for another node.
func (d *Handler) complete(term context.Context, c *call, k *storedCall, fence durable.Condition, result *results.Result) bool {
	if k.Handed {
		result.State, result.Error, result.Completed = results.Failed, results.MayHaveRun, new(time.Now().UTC())
		return true
	}
	request, found, err := d.Records.Get(term, requestsPrefix+k.ID)
	if err != nil || !found {
		return false
	}
	c.Properties, c.Event = request.Value[:k.Head], request.Value[k.Head:]
	if c.Function = d.Registry.Get(c.URN); c.Function == nil {
		if c.Function, err = d.Registry.Current(term, c.URN); err != nil && !errors.Is(err, functions.NoFunction) && !errors.Is(err, functions.NoVersion) {
			return false
		}
	}
	var reply services.Reply
	defer reply.Release()
	if err == nil {
		if !c.Function.Service.Idempotent {
			c.Before = func() error { return d.markDispatched(k, fence) }
		}
		err = d.Services.Call(term, &c.Request, &reply)
	}
	if !k.Handed && (errors.Is(err, services.CallerGone) || errors.Is(err, services.Stopping) || err != nil && term.Err() != nil) {
		return false
	}
	d.observe(c, reply.Instance, err)
	result.State, result.Status, result.Completed, result.Headers = results.Completed, http.StatusOK, new(time.Now().UTC()), map[string]string{}
	if err != nil {
		result.State, result.Error = results.Failed, err.Error()
	}
	w := recorder{result, http.Header{}}
	c.respond(w, &reply, err)
	for name := range w.header {
		result.Headers[name] = w.header.Get(name)
	}
	return true
}

// markDispatched records that a handler is about to receive the call.
func (d *Handler) markDispatched(k *storedCall, fence durable.Condition) error {
	ctx, cancel := context.WithTimeout(d.ctx, recordsTimeout)
	defer cancel()
	handed := *k
	handed.Handed = true
	result, err := d.Records.Apply(ctx, durable.Txn{If: []durable.Condition{fence}, Do: []durable.Write{handed.write()}})
	if k.Handed = err == nil && result.OK; !k.Handed {
		return services.Stopping.Errorf("node %s may not have the call any more", d.Node)
	}
	return nil
}

// storeResult stores a result, retrying until the node stops.
func (d *Handler) storeResult(result *results.Result) bool {
	for {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(d.ctx), recordsTimeout)
		err := d.results.End(ctx, result)
		if cancel(); err == nil {
			return true
		}
		d.Log.Error().Err(err).Str("request", result.ID).Msg("the result of an asynchronous call cannot be stored")
		if !retry.Sleep(d.ctx, time.Second) {
			return false
		}
	}
}

func (d *Handler) notify(webhook string, c *call, result *results.Result) {
	body, _ := json.Marshal(result)
	err := d.postWebhook(webhook, c, body)
	for n := 0; err != nil && n < webhookAttempts-1 && retry.Sleep(d.ctx, webhookBackoff<<n); n++ {
		err = d.postWebhook(webhook, c, body)
	}
	if err != nil {
		d.Log.Warn().Err(err).Str("request", c.ID).Msg("a webhook did not take its result")
		d.Services.RecordFailure(&c.Request, "", fmt.Errorf("the call has %s, and its webhook did not take the result: %w", result.State, err))
	}
}

// postWebhook posts a result to a webhook, without following redirects.
func (d *Handler) postWebhook(webhook string, c *call, body []byte) error {
	ctx, cancel := context.WithTimeout(d.ctx, webhookTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, webhook, bytes.NewReader(body)) // the URL is from a caller who may run any code here
	if err != nil {
		return err
	}
	c.setIDHeaders(r.Header)
	r.Header["Content-Type"] = jsonType
	r.Header.Set("Via", "1.1 yr") // so that no gateway takes it for a request of the daemon's own user
	resp, err := d.webhooks.RoundTrip(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("it answered with status %d", resp.StatusCode)
	}
	return nil
}

func (d *Handler) result(w http.ResponseWriter, r *http.Request, id string) {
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
