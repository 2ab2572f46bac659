package fetch_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/fetch"
	"yr/pkg/yr"
)

func TestReadersAtTheSameTimeFormABinaryTree(t *testing.T) {
	var r fetch.Readers
	object, depth, children := yr.NewID(), map[yr.Node]int{"": 0}, map[yr.Node]int{}
	for i := range 62 {
		reader := yr.Node(fmt.Sprint("n", i))
		from := r.Ask(object, reader)
		require.Contains(t, depth, from, "it has asked before")
		depth[reader] = depth[from] + 1
		children[from]++
		require.LessOrEqual(t, children[from], fetch.Fanout)
		require.LessOrEqual(t, depth[reader], 5)
	}
	require.Empty(t, r.Ask(yr.NewID(), "n9"), "another object has its own")
}

func TestWhoIsNotReferred(t *testing.T) {
	var r fetch.Readers
	object := yr.NewID()
	require.Empty(t, r.Ask(object, "a"))
	require.Empty(t, r.Ask(object, "a"), "its connection broke")
	require.Empty(t, r.Ask(object, "b"), "one of the first two")
	require.EqualValues(t, "a", r.Ask(object, "c"))
	require.Empty(t, r.Ask(object, "c"), "it asks again")
	for range 3 {
		r.Sent(object)
	}
	require.Empty(t, r.Ask(object, "d"), "this node has time")
	r.Sent(object)
	r.Sent(object)
	require.Empty(t, r.Ask(object, "e"))
	require.Empty(t, r.Ask(object, "f"))
	require.EqualValues(t, "e", r.Ask(object, "g"), "readers of long ago are forgotten")
}
