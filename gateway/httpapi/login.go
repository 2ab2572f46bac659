package httpapi

// The types and paths with which a client logs in.

import (
	"time"

	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// Identity says who made a request. An administrator has no tenant.
type Identity struct {
	Tenant  yr.Tenant   `json:"tenant"`
	Role    tokens.Role `json:"role"`
	Expires *time.Time  `json:"expires"` // null: never
	ID      string      `json:"id,omitempty"`
	Name    string      `json:"name,omitempty"`
}

// The routes that locate a dashboard. Every node serves them.
const (
	DashboardPath      = "/yr/v1/dashboard"
	DashboardLinksPath = DashboardPath + "/links"
)

// DashboardCodeLifetime is how long the link of `yr dashboard` can be used.
const DashboardCodeLifetime = 5 * time.Minute

// DashboardLogin is what a browser or `yr dashboard` logs in with: a token, or the code of a link.
type DashboardLogin struct {
	Token string `json:"token,omitempty"`
	Code  string `json:"code,omitempty"`
}

// DashboardLink is the URL of a dashboard. A link with an expiry also contains a login code.
type DashboardLink struct {
	URL     string    `json:"url"`
	Expires time.Time `json:"expires,omitzero"`
}
