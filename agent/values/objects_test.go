package values_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/keys"
	"yr/pkg/yr"
)

func TestAValueWhoseLocationCannotBeRecordedIsRefused(t *testing.T) {
	n := newNode(t)
	n.noted = &table{Memory: n.noted.(*keys.Memory), full: true}
	n.start()
	_, err := n.Create("", []byte("key"), n.write(1), nil)
	require.ErrorIs(t, err, yr.StoreFull)
	require.Zero(t, n.Kept())
	require.Empty(t, n.memory)
}
