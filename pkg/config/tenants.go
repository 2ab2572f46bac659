package config

// Tenants has the settings of tenants' tokens and quotas.
type Tenants struct{}

func (r *reader) tenants() Tenants { return Tenants{} }
