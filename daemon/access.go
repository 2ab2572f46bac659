package daemon

import (
	"yr/agent"
	"yr/pkg/config"
)

// access returns the credentials that the agent requires from data system clients.
func access(s *config.Settings) agent.Access {
	a := agent.Access{Keys: s.AccessKeys, Drivers: s.Data != nil}
	if !s.Insecure {
		a.Token = s.Token
	}
	return a
}
