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

	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/functions"
	"yr/pkg/retry"
	"yr/pkg/share"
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
func (h *Handler) invokeAsync(w http.ResponseWriter, r *http.Request, c *call) error {
	webhook := r.Header.Get("X-Webhook-Url")
	if to, err := url.Parse(webhook); webhook != "" && (err != nil || to.Host == "" || to.Scheme != "http" && to.Scheme != "https") {
		return services.BadRequest.Errorf("X-Webhook-Url is %.200q; an http:// or https:// address is possible", webhook)
	}
	if err := h.asyncCalls.Meter.Take(c.URN.Tenant); err != nil {
		return services.QueueFull.Errorf("%v", err)
	}
	defer h.asyncCalls.Meter.Add(c.URN.Tenant, -1) // by then its work item counts
	defer h.accepting.Add(-1)
	if int(h.accepting.Add(1))+h.asyncCalls.Len() > maxAsync {
		return services.QueueFull.Errorf("node %s has %d asynchronous calls that have not ended, which is the limit; try again later", h.Node, maxAsync)
	}
	ctx, cancel := context.WithTimeout(r.Context(), recordsTimeout)
	defer cancel()
	c.Async = true
	stored := storedCall{Request: c.Request, Asked: c.requested, Span: c.span, Caller: c.caller, Begun: c.begun, Webhook: webhook, Head: len(c.Properties)}
	writes := []durable.Write{{Key: requestsPrefix + c.ID, Value: slices.Concat(c.Properties, c.Event)}}
	if h.Services.Member().Shares.HasDefault(c.URN.Tenant) {
		stored.Charge = share.ChargeKey(share.AsyncCall, c.URN.Tenant, c.ID, int64(len(writes[0].Value)))
		writes = append(writes, durable.Write{Key: stored.Charge})
	}
	err := h.results.Begin(ctx, stored.result(), services.AsyncQueueTimeout+time.Duration(c.Function.Service.Timeout)*time.Second,
		append(writes, stored.write())...)
	if errors.Is(err, durable.ErrUnknown) {
		return fmt.Errorf("the masters did not confirm the call, which may yet run: %w", err)
	} else if err != nil {
		return fmt.Errorf("the call cannot be noted, and did not run: %w", err)
	}
	h.asyncCalls.Claim(callsPrefix+c.ID, c.URN.Tenant)
	c.setIDHeaders(w.Header())
	httpapi.Write(w, http.StatusAccepted, fields{"requestId": c.ID})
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

	Charge string `json:",omitempty"` // the key that makes the request count for its tenant
}

func tenantOfCall(item durable.Record) yr.Tenant {
	var k storedCall
	_ = json.Unmarshal(item.Value, &k) // an unreadable call is not run
	return k.URN.Tenant
}

func (k *storedCall) write() durable.Write {
	value, _ := json.Marshal(k)
	return durable.Write{Key: callsPrefix + k.ID, Value: value}
}

func (k *storedCall) result() *functions.AsyncResult {
	return &functions.AsyncResult{ID: k.ID, State: functions.ResultRunning, Created: k.Begun.UTC()}
}

// mayHaveCalls reports whether this node scans for unclaimed calls. Masters always do, for functions without an owner.
func (h *Handler) mayHaveCalls() bool {
	return h.Services.Member().Master || h.Services.Owners().OwnsAny()
}

func (h *Handler) ownsCall(_ context.Context, item durable.Record) bool {
	var k storedCall
	owners := h.Services.Owners()
	if json.Unmarshal(item.Value, &k) != nil || !h.Services.Member().Master && owners.Cached(k.URN.Draft()).Node != h.Node {
		return false
	}
	return owners.Lookup(k.URN.Draft(), time.Now()).Node == h.Node
}

// runAsync runs a stored call, unless it already has a result, and notifies its webhook. If it is interrupted, the next owner
// continues.
func (h *Handler) runAsync(term context.Context, item durable.Record, fence durable.Condition) {
	var k storedCall
	if json.Unmarshal(item.Value, &k) != nil {
		return
	}
	c := &call{Request: k.Request, requested: k.Asked, span: k.Span, caller: k.Caller, method: http.MethodPost, begun: k.Begun, status: http.StatusOK}
	result, err := h.results.Get(term, k.ID)
	if err != nil {
		return
	}
	if result == nil || result.State == functions.ResultRunning {
		result = k.result()
		if !h.complete(term, c, &k, fence, result) || !h.storeResult(k.URN.Tenant, result) {
			return
		}
	}
	if k.Webhook != "" {
		h.notify(k.Webhook, c, result)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(h.ctx), recordsTimeout)
	defer cancel()
	deletions := []durable.Write{{Key: item.Key, Delete: true}, {Key: requestsPrefix + k.ID, Delete: true}}
	if k.Charge != "" {
		deletions = append(deletions, durable.Write{Key: k.Charge, Delete: true})
	}
	_, _ = h.Records.Apply(ctx, durable.Txn{Do: deletions})
}

// complete runs a call and fills in its result. It returns false if the call did not run and is left for another node.
func (h *Handler) complete(term context.Context, c *call, k *storedCall, fence durable.Condition, result *functions.AsyncResult) bool {
	if k.Handed {
		result.State, result.Error, result.Completed = functions.ResultFailed, results.MayHaveRun, new(time.Now().UTC())
		return true
	}
	request, found, err := h.Records.Get(term, requestsPrefix+k.ID)
	if err != nil || !found {
		return false
	}
	c.Properties, c.Event = request.Value[:k.Head], request.Value[k.Head:]
	c.Function = h.Registry.Get(c.URN)
	if c.Function == nil {
		if c.Function, err = h.Registry.Current(term, c.URN); err != nil && !errors.Is(err, functions.NoFunction) && !errors.Is(err, functions.NoVersion) {
			return false
		}
	}
	var reply services.Reply
	defer reply.Release()
	if err == nil {
		if !c.Function.Service.Idempotent {
			c.Before = func() error { return h.markDispatched(k, fence) }
		}
		err = h.Services.Call(term, &c.Request, &reply)
	}
	if !k.Handed && (errors.Is(err, services.CallerGone) || errors.Is(err, services.Stopping) || err != nil && term.Err() != nil) {
		return false
	}
	h.observe(c, reply.Instance, err)
	result.State, result.Completed, result.Headers = functions.ResultCompleted, new(time.Now().UTC()), map[string]string{}
	if err != nil {
		result.State, result.Error = functions.ResultFailed, err.Error()
	}
	w := httpapi.NewRecorder()
	c.respond(w, &reply, err)
	result.Status, result.Body = w.Status, w.Bytes()
	for name := range w.Headers {
		result.Headers[name] = w.Headers.Get(name)
	}
	return true
}

// markDispatched records that a handler is about to receive the call.
func (h *Handler) markDispatched(k *storedCall, fence durable.Condition) error {
	ctx, cancel := context.WithTimeout(h.ctx, recordsTimeout)
	defer cancel()
	handed := *k
	handed.Handed = true
	result, err := h.Records.Apply(ctx, durable.Txn{If: []durable.Condition{fence}, Do: []durable.Write{handed.write()}})
	k.Handed = err == nil && result.OK
	if !k.Handed {
		return services.Stopping.Errorf("node %s may not have the call any more", h.Node)
	}
	return nil
}

// storeResult stores a result, retrying until the node stops.
func (h *Handler) storeResult(tenant yr.Tenant, result *functions.AsyncResult) bool {
	for {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(h.ctx), recordsTimeout)
		err := h.results.End(ctx, tenant, result)
		cancel()
		if err == nil {
			return true
		}
		h.Log.Error().Err(err).Str("request", result.ID).Msg("the result of an asynchronous call cannot be stored")
		if !retry.Sleep(h.ctx, time.Second) {
			return false
		}
	}
}

func (h *Handler) notify(webhook string, c *call, result *functions.AsyncResult) {
	body, _ := json.Marshal(result)
	err := h.postWebhook(webhook, c, body)
	backoff := retry.Backoff{Min: webhookBackoff, Max: webhookTimeout}
	for attempt := 1; err != nil && attempt < webhookAttempts && backoff.Sleep(h.ctx); attempt++ {
		err = h.postWebhook(webhook, c, body)
	}
	if err != nil {
		h.Log.Warn().Err(err).Str("request", c.ID).Msg("a webhook did not take its result")
		h.Services.RecordFailure(&c.Request, "", fmt.Errorf("the call has %s, and its webhook did not take the result: %w", result.State, err))
	}
}

// postWebhook posts a result to a webhook, without following redirects.
func (h *Handler) postWebhook(webhook string, c *call, body []byte) error {
	ctx, cancel := context.WithTimeout(h.ctx, webhookTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, webhook, bytes.NewReader(body)) // the URL is from a caller who may run any code here
	if err != nil {
		return err
	}
	c.setIDHeaders(r.Header)
	r.Header["Content-Type"] = jsonType
	r.Header.Set("Via", "1.1 yr") // so that no gateway takes it for a request of the daemon's own user
	resp, err := h.webhooks.Transport.RoundTrip(r)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("it answered with status %d", resp.StatusCode)
	}
	return nil
}

func (h *Handler) result(w http.ResponseWriter, r *http.Request, id string) {
	ctx, cancel := context.WithTimeout(r.Context(), recordsTimeout)
	defer cancel()
	switch result, err := h.results.Get(ctx, id[:min(len(id), maxTraceID)]); {
	case err != nil:
		httpapi.Write(w, http.StatusServiceUnavailable, fields{"error": err.Error()})
	case result == nil:
		httpapi.Write(w, http.StatusNotFound, fields{"error": "async result not found"})
	default:
		httpapi.JSON(w, result)
	}
}
