package binding

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestAFullTableChangesExpiriesAndKeepsThemOverACrash(t *testing.T) {
	m := newMachine(t, 4<<20)
	table, r, count := m.open(), Record{Value: make([]byte, 4000)}, 0
	for table.Put(1, fmt.Append(nil, count), &r) == nil {
		count++
	}
	for n := range count {
		r.Expires = int64(n)
		require.NoError(t, table.Put(1, fmt.Append(nil, n), &r))
	}
	r.Value[0]++
	require.ErrorIs(t, table.Put(1, []byte("0"), &r), yr.StoreFull)

	for _, entry := range table.slots[1].entries[:100] {
		if entry != 0 { // the daemon was killed before it had written the checksum
			table.record(entry)[offChanging] = changingExpiry
			table.record(entry)[offSum]++
		}
	}
	table = m.restart()
	for n := range count {
		found, ok := table.Get(1, fmt.Append(nil, n))
		require.True(t, ok)
		require.EqualValues(t, n, found.Expires)
	}
}
