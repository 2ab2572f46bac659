package workers_test

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"yr/agent/calls"
	"yr/agent/internal/ownertest"
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
)

func TestResultsOnThePageOfALostWorkerEndTheirCalls(t *testing.T) {
	for name, row := range map[string]struct {
		last     wire.Value
		endError int
		otherID  bool
		ended    []bool
	}{
		"whole copies":           {ended: []bool{true, true}},
		"a partial copy":         {endError: -1, ended: []bool{true, false}},
		"an end beyond the page": {endError: 4096, ended: []bool{false, false}},
		"another call's ID":      {otherID: true, ended: []bool{true, false}},
		"a value in memory":      {last: wire.Value{Kind: wire.Placed}, ended: []bool{true, false}},
	} {
		synctest.Test(t, func(t *testing.T) {
			page, err := os.Create(filepath.Join(t.TempDir(), "page"))
			require.NoError(t, err)
			t.Cleanup(func() { _ = page.Close() })
			require.NoError(t, page.Truncate(4096))
			n := ownertest.New(t)
			p, f := n.Process(), define(n, &wirepb.Options{})
			sent := p.Call(f)
			w, process := n.Connect(page)
			content := wire.AppendResult(make([]byte, 64), sent.Delivery(), sent.ID, []wire.Value{{}})
			process.Answer(w, sent)

			first, second, running := p.Call(f), p.Call(f), p.Call(f)
			content = wire.AppendResult(content, first.Delivery(), first.ID, []wire.Value{{}})
			id := second.ID
			if row.otherID {
				id = p.NewID()
			}
			content = wire.AppendResult(content, second.Delivery(), id, []wire.Value{row.last})
			binary.LittleEndian.PutUint64(content[24:], uint64(len(content)+row.endError)) //nolint:gosec,nolintlint // positive
			_, err = page.WriteAt(content, 0)
			require.NoError(t, err)

			n.Do(func() { w.Disconnect(process.Client) })
			require.Equal(t, row.ended, []bool{first.Ended(), second.Ended()}, name)
			require.Equal(t, calls.Running, running.State(), name)
		})
	}
}
