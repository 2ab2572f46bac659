package actors

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func projectionOf(sources ...Source) *Type {
	return &Type{
		System: "s", Name: "view", Kind: Named, Durable: true, Actions: []string{"add"}, Getters: []string{"get"}, Sources: sources,
	}
}

func TestAProjectionGetsEachStateOnceAndInOrder(t *testing.T) {
	l := newCluster(t)
	source := l.node("a").hosts(func(t *Type) { t.Sourceable = true })
	view := projectionOf(Source{"s", "add", "add"}, Source{"s", "set", "add"}, Source{"s", "fail", "add"})
	require.NoError(t, source.Register([]*Type{view}, nil)) // the states wait for a host

	want := ""
	for range 10 {
		source.call("ada", "set", "a")
		source.call("ada", "add", "b")
		source.call("ada", "save", "c")
		source.fails(yr.UserException, message("ada", "fail", ""))
		want += "a" + "ab"
	}
	keyed := message("ada", "add", "d")
	keyed.Key = "once"
	for range 2 {
		_, err := source.Call(t.Context(), keyed)
		require.NoError(t, err)
	}
	saved, err := source.store.snapshot(id("ada"), source.view("ada").Revision)
	require.NoError(t, err)
	require.Equal(t, "abcd", string(saved.Data), "the source's state is saved with the message")
	source.stop()

	other := l.node("b")
	require.NoError(t, other.Register([]*Type{view}, &Program{System: "s"}))
	other.until("all states are delivered", func() bool { return len(other.stored(messagesPrefix)) == 0 })
	require.Equal(t, want+"abcd", other.call("view", "get", ""))
}

func TestWarningsAboutAProjection(t *testing.T) {
	n := newCluster(t).node("a", besideAnOldNode).hosts(func(t *Type) { t.Sourceable = true })
	view := projectionOf(
		Source{"s", "add", "add"}, Source{"none", "add", "add"}, Source{"view", "add", "add"},
		Source{"s", "none", "add"}, Source{"s", "add", "none"},
	)
	require.NoError(t, n.Register([]*Type{view}, nil))
	types, err := n.Types()
	require.NoError(t, err)
	require.Empty(t, types[0].Warnings)
	want := []string{"no program has registered", "not registered as sourceable", "no such action", "projection has no action", "node old"}
	require.Len(t, types[1].Warnings, len(want), strings.Join(types[1].Warnings, "\n"))
	for i, part := range want {
		require.Contains(t, types[1].Warnings[i], part)
	}
}
