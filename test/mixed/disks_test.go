//go:build long

// This file gives each master a disk of its own, and fills and stalls it.

package mixed

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/test/harness/fault"
)

const volumeMiB = 4096

func (s *soak) mountVolumes(t *testing.T) {
	for _, n := range s.Nodes[:s.masters] {
		volume, err := fault.MountVolume(filepath.Join(n.Prefix, "data"), volumeMiB)
		if err != nil {
			t.Log(err)
			t.Skip("no disk faults in the mixed test: they need root, loop devices and mkfs.ext4")
		}
		s.volumes = append(s.volumes, volume)
	}
}

// unmountVolumes must run after the nodes have stopped.
func (s *soak) unmountVolumes() {
	for _, volume := range s.volumes {
		assert.NoError(s.t, volume.Unmount())
	}
}

func (s *soak) fillDisk() {
	i := s.random.IntN(s.masters)
	n, daemon := s.Nodes[i], s.Nodes[i].Child()
	s.inject("full disk", n, refuses, func() {
		free, err := s.volumes[i].Fill()
		require.NoError(s.t, err)
		time.Sleep(s.seconds(4, 8))
		require.NoError(s.t, free())
	})
	assert.Equal(s.t, daemon, n.Child(), "the daemon of %s has restarted on a full disk", n.Name)
}

func (s *soak) stallDisk() {
	i := s.random.IntN(s.masters)
	s.inject("stalled disk", s.Nodes[i], silences, func() {
		resume, err := s.volumes[i].Stall()
		require.NoError(s.t, err)
		defer func() { assert.NoError(s.t, resume()) }()
		s.State(s.Nodes[i], "stalled")
		time.Sleep(s.seconds(0, 5))
	})
}
