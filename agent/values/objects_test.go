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

func TestARepeatedDropOfAValueWithAReaderIsNoError(t *testing.T) {
	n := newNode(t)
	n.bind("default", "key", 7)
	object, reader := n.object("default", "key"), n.names.Join(yr.NewID(), "")
	require.NoError(t, reader.Retain(object, 1))
	n.delete("default", "key")
	n.Drop(object)
	require.Empty(t, n.log.String())
	require.Equal(t, 7, n.value(object))
	reader.End()
	require.Empty(t, n.memory)
}
