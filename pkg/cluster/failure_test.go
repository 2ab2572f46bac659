package cluster

import (
	"io/fs"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

// Whoever is told that the registry is broken moves it away.
func TestARegistryWithoutDescriptorsIsNotCalledBroken(t *testing.T) {
	err := NewMember(MemberOptions{Dir: t.TempDir()}).broken(&fs.PathError{Op: "open", Path: "member", Err: syscall.EMFILE})
	require.ErrorIs(t, err, yr.ResourceNotEnough)
	require.ErrorContains(t, err, "ulimit -n")
}
