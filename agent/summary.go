package agent

import "yr/pkg/yr"

// Summary counts this node's work, and names a few things that wait or have failed.
func (a *Agent) Summary() yr.Summary { return a.router.Summary() }
