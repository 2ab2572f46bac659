//go:build long

// This file runs the tenant whose loop fills memory and disk.

package mixed

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/assert"

	"yr/test/harness"
)

// sharedDiskMB bounds the disk tier beside a runaway tenant.
const sharedDiskMB = 512

// hasRunaway reports whether tenants have shares, without which a runaway tenant would fail the others.
func (s *soak) hasRunaway() bool { return s.has(editionOption) }

// memoryMB is the size of a store. The share of a tenant beside the runaway one is about storeMB.
func (s *soak) memoryMB() int {
	if s.hasRunaway() {
		return 3 * storeMB
	}
	return storeMB
}

// runAway fills one node after another until done. Faults may end a program in any way, but some must reach the share.
// It leaves out the nodes that still run the last release, because a stream can hang on a full node of 0.5.0.
func (s *soak) runAway(done *atomic.Bool) {
	random, refusals := rand.New(rand.NewPCG(s.seed, 4)), 0
	source := filepath.Join(harness.Root(), "test", "mixed", "programs", "runaway.py")
	current := harness.Binary(s.t)
	runsLastRelease := func(n *harness.Node) bool { return n.Binary != current }
	for ; !done.Load(); time.Sleep(time.Second) {
		s.mu.Lock()
		upgraded := slices.DeleteFunc(slices.Clone(s.usable), runsLastRelease)
		if len(upgraded) == 0 {
			s.mu.Unlock()
			continue
		}
		n := upgraded[random.IntN(len(upgraded))]
		program := n.Command("env", "YR_AGENT_SOCKET="+n.Session.Socket, harness.Python(s.t), source, s.runawayToken)
		s.mu.Unlock()
		out := program.WaitFor(hang).Out
		assert.NotContains(s.t, out, "never refused")
		if strings.Contains(out, "yr tenants quota lab max_shared_memory_mb") {
			refusals++
		}
	}
	s.t.Logf("the runaway tenant reached its share %d times", refusals)
	assert.Positive(s.t, refusals)
}
