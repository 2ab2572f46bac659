package daemon

import (
	"yr/agent/launch/memory"
	"yr/pkg/config"
	"yr/store"
)

// memoryLeft returns the launcher's probe of free memory, or nil if monitoring is off.
func memoryLeft(s *config.Settings) func() memory.Node {
	if !s.WatchMemory {
		return nil
	}
	return func() (n memory.Node) {
		n.Free, n.Total, n.Floor = store.Tightest()
		return n
	}
}
