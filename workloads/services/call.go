package services

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"yr/pkg/telemetry"
	"yr/pkg/telemetry/tracectx"
	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/workloads/services/transcripts"
)

const (
	maxRetries = 5
	// Events of at least largeEvent bytes are passed as objects, which the handler's process reads in place.
	largeEvent = 32 << 10

	// A host's response is either a JSON result, or starts with one of these bytes.
	reportTag, eventTag = 0, 1
)

// Reply is a handler's response. The caller must call Release, even after an error.
type Reply struct {
	Body     []byte // JSON, valid until Release
	Log      string // set for a request with Tail
	Instance string
	Ran      time.Duration

	view *yr.View
	ref  *yr.Ref
	in   *instance
}

// Release frees the body.
func (r *Reply) Release() {
	if r.view != nil {
		r.view.Release()
	}
	if r.ref != nil {
		r.ref.Release()
		r.in.Unref()
	}
	r.Body, r.view, r.ref = nil, nil, nil
}

// callOptions are sent to a host only for the few requests that need them.
type callOptions struct {
	ID      string `json:"id"`
	Session uint64 `json:"session"`
	Tail    bool   `json:"tail"`
}

// report is the metadata that a host sends with a result, or instead of one.
type report struct {
	Failure   *Failure `json:"failure"`
	Log       string   `json:"log"`
	Change    int      `json:"change"` // the sequence number of Histories; 0 if unchanged
	Histories string   `json:"histories"`
}

// Call runs a function's handler. When ctx ends, a queued request is dropped. A running request keeps its slot until the handler returns,
// so an instance never exceeds its concurrency.
func (s *Services) Call(ctx context.Context, r *Request, reply *Reply) error {
	if r.Pool.Context != "" {
		return s.callInContext(ctx, r, reply)
	}
	return s.call(ctx, r, reply)
}

// hot: once per request.
func (s *Services) call(ctx context.Context, r *Request, reply *Reply) error {
	var deadline time.Time // shared by all attempts
	for attempt := 0; ; attempt++ {
		if err := s.acquire(ctx, r); err != nil {
			return err
		}
		if attempt == 0 && r.Before != nil {
			if err := r.Before(); err != nil {
				s.release(r)
				return err
			}
		}
		if attempt == 0 {
			deadline = r.since.Add(seconds(r.in.revision.f.Service.Timeout))
		}
		span := r.Parent
		if span.Sampled {
			span = span.Child()
		}
		again, err := s.attempt(ctx, r, span, reply, deadline)
		reply.Instance, reply.Ran = r.in.ID(), time.Since(r.since)
		if span.Sampled {
			s.recordAttempt(r, span, attempt+1, err)
		}
		s.release(r)
		if !again || attempt == maxRetries || ctx.Err() != nil {
			return err
		}
		reply.Release()
	}
}

// recordAttempt records the span of a handler's run. The gap after the start of the parent span is the time spent queued.
func (s *Services) recordAttempt(r *Request, id tracectx.Span, number int, err error) {
	service, function := r.URN.Service()
	span := &telemetry.Span{
		ID: id, Parent: r.Parent, Name: "invoke " + service + "/" + function, Service: telemetry.ServiceProxy, Kind: trace.SpanKindInternal,
		Tenant: r.URN.Tenant, Start: r.since, End: time.Now(),
		Attributes: []attribute.KeyValue{attribute.String("yr.instance", r.in.ID()), attribute.Int("yr.attempt", number)},
	}
	if err != nil {
		span.Error = err.Error()
	}
	s.opt.Tracer.Record(span)
}

// attempt runs a request on its assigned instance. again reports that the request failed and can be retried on another instance.
func (s *Services) attempt(caller context.Context, r *Request, span tracectx.Span, reply *Reply, deadline time.Time) (again bool, err error) {
	in, service := r.in, &r.in.revision.f.Service
	if in.Interface == core.InterfaceBackground {
		return false, BadRequest.Errorf("%s is a command without a port, and takes no requests", r.URN)
	}
	if in.Interface != core.InterfaceEvent {
		name, function := r.URN.Service()
		return false, BadRequest.Errorf("%s is a web application; it is at /apps/%s/%s/", r.URN, name, function)
	}
	if r.since.After(deadline) {
		return false, Timeout.Errorf("an instance of %s ended, and the timeout of %d s passed before there was another", r.URN, service.Timeout)
	}
	ctx, cancel := context.WithDeadline(span.Into(context.Background()), deadline)
	defer cancel()
	if in.Batches {
		id := r.ID
		defer context.AfterFunc(caller, func() { in.notify("abandon", id) })()
	}
	safe := true // whether a retry is safe
	args, event, err := s.arguments(ctx, r)
	if event != nil {
		defer event.Release()
	}
	switch {
	case err != nil:
	case in.Err() != nil:
		err = in.Err()
	case r.Emit != nil && in.revision.class.streams:
		var emitted bool
		emitted, err = stream(ctx, caller, r, args, reply)
		safe = service.Idempotent && !emitted
	default:
		safe = service.Idempotent
		err = reply.read(ctx, in, in.Call(span.Into(context.Background()), "handle", args...))
	}
	switch code := yr.CodeOf(err); {
	case err == nil:
		return false, s.readReport(r, reply)
	case ctx.Err() != nil:
		s.discard(in, r.pin) // a stuck thread can only be stopped with its process
		return false, Timeout.Errorf("the handler of %s did not return within its timeout of %d s; its instance is replaced", r.URN, service.Timeout)
	case in.Err() != nil, code == yr.InstanceExited, code == yr.InstanceNotFound, code == core.InstanceEvicted, code == yr.WorkerLost, code == yr.Communication:
		s.discard(in, r.pin)
		return safe, Lost.Errorf("the instance of %s ended while it had the request, which may have run: %s. Only an idempotent function is run again, up to %d times",
			r.URN, core.Reason(err), maxRetries)
	}
	return false, err
}

// arguments builds the arguments of the host's methods handle and stream. event is set if the event is passed as an object.
func (s *Services) arguments(ctx context.Context, r *Request) (args []any, event *yr.Ref, err error) {
	args = []any{r.Trace, r.Properties, r.Event, nil}
	w := callOptions{ID: r.ID, Tail: r.Tail}
	if r.pin != nil && r.in.revision.f.Service.Sessions {
		if err := s.openSession(ctx, r.pin); err != nil {
			return nil, nil, err
		}
		w.Session = r.pin.number
	}
	if w.Session != 0 || w.Tail || r.Emit != nil || r.in.Batches {
		args[3] = w
	}
	if len(r.Event) >= largeEvent {
		event, err = r.in.Client.Put(ctx, r.Event)
		args[2] = event
	}
	return args, event, err
}

// read waits for a host's response, and holds it until Release.
func (r *Reply) read(ctx context.Context, in *instance, ref *yr.Ref) (err error) {
	in.Ref()
	r.in, r.ref = in, ref
	if r.view, err = ref.View(ctx); err == nil {
		r.Body = r.view.Bytes()
	}
	return err
}

// stream forwards a handler's events. Once the caller has gone, the handler's next write raises an exception.
func stream(ctx, caller context.Context, r *Request, args []any, reply *Reply) (emitted bool, err error) {
	in, id := r.in, r.ID
	items := in.Items(context.WithoutCancel(ctx), "stream", args...)
	defer items.Close()
	for abandoned := false; ; reply.Release() {
		ref, err := items.Next(ctx)
		if err == nil {
			err = reply.read(ctx, in, ref)
		}
		if err != nil || len(reply.Body) == 0 || reply.Body[0] != eventTag {
			return emitted, err
		}
		emitted = true
		if !abandoned && (caller.Err() != nil || r.Emit(reply.Body[1:]) != nil) {
			abandoned = true
			in.revision.s.wg.Go(func() { in.notify("abandon", id) })
		}
	}
}

// splitReport separates a host's response into its report, which may be zero, and its result.
func splitReport(response []byte) (report, []byte, error) {
	if len(response) == 0 || response[0] != reportTag {
		return report{}, response, nil
	}
	var rep report
	line, result, _ := bytes.Cut(response[1:], []byte("\n"))
	err := json.Unmarshal(line, &rep)
	return rep, result, err
}

func (s *Services) readReport(r *Request, reply *Reply) error {
	rep, body, err := splitReport(reply.Body)
	if err != nil {
		return fmt.Errorf("the report of instance %s cannot be read: %w", r.in.ID(), err)
	}
	reply.Body, reply.Log = body, rep.Log
	if rep.Change > 0 {
		if err := s.storeHistories(r.pin, rep.Change, rep.Histories); err != nil {
			return err
		}
	}
	if rep.Failure != nil {
		return rep.Failure
	}
	return nil
}

// callInContext adds the request to the transcript of its session context, with the first MaxBody bytes of its events.
func (s *Services) callInContext(ctx context.Context, r *Request, reply *Reply) error {
	turn := transcripts.Turn{ID: r.ID, Created: time.Now(), Input: string(r.Event)}
	if emit, size := r.Emit, 0; emit != nil {
		r.Emit = func(event []byte) error {
			size += len(event) + 1
			if size <= MaxBody {
				turn.Outputs = append(turn.Outputs, string(event))
			}
			return emit(event)
		}
	}
	err := s.call(ctx, r, reply)
	if reply.Instance == "" {
		return err // the handler did not run
	}
	turn.Result = string(reply.Body)
	if err != nil {
		turn.Error = err.Error()
	}
	ctx, cancel := context.WithTimeout(s.ctx, recordsTimeout)
	defer cancel()
	if lost := transcripts.Of(s.opt.Records, r.Function).Append(ctx, r.Pool.Context, &turn); lost != nil {
		return errors.Join(err, fmt.Errorf("the handler has run, but its turn cannot be stored: %w", lost))
	}
	return err
}
