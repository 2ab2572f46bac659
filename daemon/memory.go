package daemon

import (
	"yr/agent/launch/memory"
	"yr/pkg/config"
	"yr/store"
)

// memoryLeft is what the launcher watches; nil if it is not to.
func memoryLeft(s *config.Settings) func() memory.Node {
	if !s.WatchMemory {
		return nil
	}
	return func() (n memory.Node) {
		n.Free, n.Total, n.Floor = store.Tightest()
		return n
	}
}
