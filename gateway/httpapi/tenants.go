package httpapi

import "yr/pkg/yr"

// TenantsPath lists tenants. A tenant's name follows it in the routes that change one.
const TenantsPath = "/yr/v1/tenants"

// TenantView shows what a tenant uses in the whole cluster.
type TenantView struct {
	Name   yr.Tenant          `json:"name"`
	State  string             `json:"state"`  // "active", "suspended", or "removing" until a removal has succeeded
	Tokens int                `json:"tokens"` // that are valid
	Quota  map[string]float64 `json:"quota"`  // the amounts that are set, by the quota file or by command

	Workers  int     `json:"workers"`
	CPU      float64 `json:"cpu"`       // millicores that its workers have asked for
	MemoryMB float64 `json:"memory_mb"` // likewise
	// Resources has the cards and custom resources that its workers have asked for, by the names of their quotas.
	Resources map[string]float64 `json:"resources,omitempty"`

	Stored []yr.RecordUsage `json:"stored"` // on the masters
	Shares []NodeShare      `json:"shares"`
}

// NodeShare is a tenant's use of one limit of a node.
type NodeShare struct {
	yr.TenantShare
	Node yr.Node `json:"node,omitempty"` // empty if the limit is the cluster's
}

// TenantChange leaves alone what it does not name.
type TenantChange struct {
	Suspended *bool              `json:"suspended,omitempty"`
	Quota     map[string]float64 `json:"quota,omitempty"` // -1 overrides the quota file with no quota
	Reset     []string           `json:"reset,omitempty"` // quotas that follow the quota file again
}

// TenantRemoval is the result of removing a tenant.
type TenantRemoval struct {
	Name    yr.Tenant `json:"name"`
	Skipped []yr.Node `json:"skipped,omitempty"` // nodes that are down; they delete its files when they return
}
