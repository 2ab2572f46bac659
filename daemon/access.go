package daemon

import (
	"yr/agent"
	"yr/pkg/config"
)

// access is what the agent asks of clients of the data system.
func access(s *config.Settings) agent.Access {
	a := agent.Access{Keys: s.AccessKeys, Drivers: s.Data != nil}
	if !s.Insecure {
		a.Token = s.Token
	}
	return a
}
