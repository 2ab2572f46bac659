package names

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/loop"
	"yr/pkg/yr"
)

// history is a registry of one name, which keeps every record that the name has had. nil means that it was free.
type history struct {
	Registry
	records [][]byte
}

func (h *history) Claim(_ context.Context, _ yr.Tenant, _, _ string, record []byte) ([]byte, bool, error) {
	if current := h.records[len(h.records)-1]; current != nil {
		return current, false, nil
	}
	h.records = append(h.records, record)
	return nil, true, nil
}

func (h *history) Replace(_ context.Context, _ yr.Tenant, _, _ string, _, record []byte) (bool, error) {
	h.records = append(h.records, record)
	return true, nil
}

func (h *history) Drop(context.Context, yr.Tenant, string, string, []byte) error {
	h.records = append(h.records, nil)
	return nil
}

func TestTheNameOfARecoveredInstanceIsNeverFree(t *testing.T) {
	id, err := yr.ParseID("abcdefghi00000000001")
	require.NoError(t, err)
	before, after := Record{Instance: id, Node: "old"}.Encode(), Record{Instance: id, Node: "new"}.Encode()
	registry := &history{records: [][]byte{before}}

	holder, err := New(&loop.Loop{}, registry, nil).claim(t.Context(), Key{Name: "counter"}, id, after)

	require.NoError(t, err)
	require.Zero(t, holder)
	require.Equal(t, [][]byte{before, after}, registry.records)
}
