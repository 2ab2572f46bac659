package session

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/test/harness"
)

// fileBacked is a node whose segments are all one file, as those of a full node may be.
type fileBacked struct {
	*Local
	path string
}

func (n fileBacked) Map(context.Context, *wirepb.MapRequest) (int, error) {
	return unix.Open(n.path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
}

func TestTheDaemonsSessionsSurviveTheTruncationOfAFile(t *testing.T) {
	node := fileBacked{at(harness.Start(t)), filepath.Join(t.TempDir(), "segment")}
	require.NoError(t, os.WriteFile(node.path, []byte("a value"), 0o600))
	s := New(Options{Node: node, Hello: Hello(yr.RoleData, "", ""), CopiesFiles: true})
	require.NoError(t, s.Open(t.Context()))
	defer s.Close()

	place := yr.Place{Segment: 1, Generation: 1, Offset: 2, Length: 5}
	segment, err := s.Look(t.Context(), place)
	require.NoError(t, err)
	defer segment.Release()
	require.NoError(t, os.Truncate(node.path, 0))
	require.Equal(t, "value", string(segment.At(place)))
	_, err = s.Look(t.Context(), place)
	require.ErrorContains(t, err, "truncated")
}
