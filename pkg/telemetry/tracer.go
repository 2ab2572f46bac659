package telemetry

// Tracer records the spans of a node. A nil Tracer records nothing.
type Tracer struct{}
