package httpapi

import "yr/pkg/yr"

// SettingsPath is the route that shows and changes the settings that the cluster stores.
const SettingsPath = "/yr/v1/config/cluster"

// ClusterSettings lists the stored groups of settings by name.
type ClusterSettings struct {
	Groups []SettingsGroup `json:"groups"`
}

// SettingsGroup has settings that nodes take from the cluster together.
type SettingsGroup struct {
	Name   string            `json:"name"`
	Values map[string]string `json:"values"`           // those that differ from their defaults; secrets are hidden
	Master yr.Node           `json:"master,omitempty"` // whose configuration it is; empty after `yr config set`
	Live   bool              `json:"live"`             // a change applies at once; otherwise at each node's next start
}

// SettingsChange is applied as a whole or not at all.
type SettingsChange struct {
	Reset []string          `json:"reset,omitempty"` // names of groups, which are deleted first
	Set   map[string]string `json:"set,omitempty"`   // by dotted key
}
