//go:build long

// This file starts a run on the last release, and takes it to today's binary and the newest edition.

package mixed

import (
	"os/exec"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
)

// editionOf returns the edition that has the number of a binary's version.
func editionOf(t *testing.T, binary string) edition.Edition {
	version, err := exec.Command(binary, "version").Output()
	require.NoError(t, err)
	e, err := edition.Parse(regexp.MustCompile(`\d+\.\d+`).FindString(string(version)))
	require.NoError(t, err)
	require.NotEmpty(t, e, "%s", version)
	return e
}

// upgradeAll upgrades the nodes that have started with the last release. It then raises the edition of the cluster and
// of later programs, unless the seed keeps the old defaults.
func (s *soak) upgradeAll() {
	if s.released == "" {
		return
	}
	for _, i := range s.random.Perm(s.nodes) {
		s.upgrade(s.Nodes[i])
	}
	if !s.has(editionOption) {
		return
	}
	s.inject("raise the edition", s.Nodes[0], delays, func() {
		s.operate(s.Nodes[0], "edition", "set", string(edition.Newest))
	})
	s.released = "" // It can no longer join.
	s.mu.Lock()
	defer s.mu.Unlock()
	s.SetEdition(edition.Newest)
}
