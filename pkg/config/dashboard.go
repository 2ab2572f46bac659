package config

// Dashboard is where and how a master serves the dashboard.
type Dashboard struct{}

func (r *reader) dashboard(TLS) Dashboard { return Dashboard{} }
