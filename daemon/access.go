package daemon

import (
	"yr/agent"
	"yr/pkg/config"
	"yr/pkg/tokens"
)

// access returns the credentials that the agent requires from data system clients.
func access(s *config.Settings, ring tokens.RingSource) agent.Access {
	a := agent.Access{Keys: s.AccessKeys, Drivers: s.Data != nil}
	if !s.Insecure {
		a.Ring = ring
	}
	return a
}
