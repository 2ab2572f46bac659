// Package tracectx is the W3C trace context (https://www.w3.org/TR/trace-context/) in the forms in which it
// travels: as a traceparent header, as bytes in a frame, and in a context.Context.
package tracectx

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"go.opentelemetry.io/otel/trace"
)

// Span identifies a span and its trace. The zero Span means no trace. A Span with only a TraceID is the parent of
// a trace's first span.
type Span struct {
	TraceID trace.TraceID
	SpanID  trace.SpanID
	Sampled bool
}

const (
	// Size is the length of the binary form: trace id, span id, flags.
	Size = 25
	// headerLen is the length of a version 00 traceparent.
	headerLen = 55
)

// NewTraceID returns a random id.
func NewTraceID() (id trace.TraceID) {
	_, _ = rand.Read(id[:]) // never fails
	return id
}

// IsZero reports whether s belongs to no trace.
func (s Span) IsZero() bool { return s.TraceID == trace.TraceID{} }

// Child returns a new span of the same trace.
func (s Span) Child() Span {
	_, _ = rand.Read(s.SpanID[:])
	return s
}

// Named is Child with an id that depends only on the trace and a name, so that a restarted daemon finds it again.
func (s Span) Named(name string) Span {
	sum := sha256.Sum256(append(s.TraceID[:], name...))
	s.SpanID = trace.SpanID(sum[:8])
	return s
}

// parse reads a traceparent header. As the standard asks, it accepts later versions by their first four fields,
// and refuses upper-case digits and version ff.
func parse(h string) (s Span, ok bool) {
	var version, flags [1]byte
	shaped := len(h) >= headerLen && h[2] == '-' && h[35] == '-' && h[52] == '-'
	if !shaped ||
		!unhex(version[:], h[0:2]) || !unhex(s.TraceID[:], h[3:35]) || !unhex(s.SpanID[:], h[36:52]) || !unhex(flags[:], h[53:55]) ||
		version[0] == 0xff ||
		(version[0] == 0 && len(h) != headerLen) || (len(h) > headerLen && h[headerLen] != '-') {
		return Span{}, false
	}
	s.Sampled = flags[0]&1 == 1
	return s, true
}

// unhex decodes lower-case hexadecimal digits.
func unhex(dst []byte, s string) bool {
	_, err := hex.Decode(dst, []byte(s))
	return err == nil && !strings.ContainsAny(s, "ABCDEF")
}

// ParseID reads a trace id: 32 hexadecimal digits, or a UUID.
func ParseID(text string) (id trace.TraceID, ok bool) {
	digits := strings.ReplaceAll(text, "-", "")
	if len(digits) != 2*len(id) || !unhex(id[:], strings.ToLower(digits)) {
		return trace.TraceID{}, false
	}
	return id, id.IsValid()
}

// OfCaller parses a caller's trace context: a traceparent, or else a UUID that becomes the trace's id.
// It returns zero if both are missing or malformed.
func OfCaller(traceparent, id string) Span {
	if s, ok := parse(traceparent); ok && !s.IsZero() && s.SpanID.IsValid() {
		return s
	}
	traceID, _ := ParseID(id)
	return Span{TraceID: traceID}
}

// String returns the traceparent header, version 00.
func (s Span) String() string {
	out := make([]byte, 0, headerLen)
	out = append(out, "00-"...)
	out = hex.AppendEncode(out, s.TraceID[:])
	out = append(out, '-')
	out = hex.AppendEncode(out, s.SpanID[:])
	if s.Sampled {
		return string(append(out, "-01"...))
	}
	return string(append(out, "-00"...))
}

// MarshalText implements encoding.TextMarshaler.
func (s Span) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler. A malformed context is no trace: it must not fail the work that carries it.
func (s *Span) UnmarshalText(text []byte) error {
	*s, _ = parse(string(text))
	return nil
}

// Append appends the binary form; nothing for the zero Span.
func (s Span) Append(dst []byte) []byte {
	if s.IsZero() {
		return dst
	}
	return append(append(append(dst, s.TraceID[:]...), s.SpanID[:]...), byte(s.OTel().TraceFlags()))
}

// Decode reads the binary form. It returns the zero Span if b is too short.
func Decode(b []byte) Span {
	if len(b) < Size || !trace.TraceID(b[:16]).IsValid() {
		return Span{}
	}
	return Span{trace.TraceID(b[:16]), trace.SpanID(b[16:24]), b[24]&1 == 1}
}

// OTel converts it to OpenTelemetry's type.
func (s Span) OTel() trace.SpanContext {
	return trace.NewSpanContext(trace.SpanContextConfig{TraceID: s.TraceID, SpanID: s.SpanID, TraceFlags: trace.TraceFlags(0).WithSampled(s.Sampled)})
}

// Into makes s the current OpenTelemetry span of a context, unless it is zero.
func (s Span) Into(ctx context.Context) context.Context {
	if s.IsZero() {
		return ctx
	}
	return trace.ContextWithSpanContext(ctx, s.OTel())
}

// From returns the current OpenTelemetry span of a context.
func From(ctx context.Context) Span {
	c := trace.SpanContextFromContext(ctx)
	return Span{c.TraceID(), c.SpanID(), c.IsSampled()}
}
