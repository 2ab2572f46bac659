package config

// Tracing says which requests are traced, and where their spans go.
type Tracing struct{}

func (r *reader) tracing() Tracing { return Tracing{} }
