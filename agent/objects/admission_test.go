package objects_test

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"yr/agent/internal/ownertest"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

func TestOnlyAProcessOutsideAContainerGetsAFile(t *testing.T) {
	for isContained, files := range map[bool]int{false: 1, true: 0} {
		synctest.Test(t, func(t *testing.T) {
			n := ownertest.New(t, ownertest.WithDisk)
			_, err := n.Memory.Lease("", yr.NewID(), n.Memory.Capacity(), 0)
			require.NoError(t, err)
			p := n.Process()
			p.Contained = isContained
			n.Do(func() { p.HandleLease(1, &wirepb.LeaseRequest{Size: 1, WaitMs: 2000, WaitedMs: 2000}) })
			synctest.Wait()
			require.Len(t, p.Conn.Take(wire.Leased), files)
			require.EqualValues(t, files<<20, n.Disk.Stats().Used)
		})
	}
}
