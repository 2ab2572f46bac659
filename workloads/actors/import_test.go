package actors

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/skew"
	"yr/pkg/yr"
)

func (n *node) imports(want yr.ImportOutcome, name, state string, overwrite bool) {
	n.Helper()
	outcome, err := n.Import(n.Context(), id(name), State{Value: text(state)}, overwrite)
	require.NoError(n, err)
	require.Equal(n, want, outcome)
}

func besideAnOldNode(o *Options) {
	o.Require = func(feature, release string) error {
		return skew.Require(skew.Member{Node: "old", Version: "0.5.0"}, feature, release)
	}
}

func TestAnImportBeforeTheRegistration(t *testing.T) {
	n := newCluster(t).node("a")
	n.imports(yr.ImportWritten, "ada", "rehearsal", false)
	n.imports(yr.ImportUnchanged, "ada", "rehearsal", false)
	require.EqualValues(t, 1, n.view("ada").Revision)
	for _, name := range []string{"ada", "bob", "eve", "gone"} {
		n.imports(yr.ImportWritten, name, name, false)
	}
	require.NoError(t, n.Delete(t.Context(), id("gone")))

	n.hosts(func(t *Type) { t.Name, t.Kind = "eve", Named }).hosts(func(t *Type) { t.Name, t.Kind = "person", Unnamed })
	require.Equal(t, "eve", n.call("eve", "get", ""))
	require.NoError(t, n.Spawn(t.Context(), id("ada"), "person"))
	require.Equal(t, "ada!", n.call("ada", "add", "!"))
	withParent := message("bob", "get", "")
	withParent.Spawn = "person"
	result, err := n.Call(t.Context(), withParent)
	require.NoError(t, err)
	require.Equal(t, "bob", string(result.Data))
}

func TestAnImportKeepsWhatAnActiveActorHasChanged(t *testing.T) {
	l := newCluster(t)
	owner, other := l.node("a").hosts(), l.node("b")
	owner.call("ada", "get", "")
	other.imports(yr.ImportWritten, "ada", "old", false)
	require.Equal(t, "old", owner.call("ada", "get", ""))
	other.imports(yr.ImportUnchanged, "ada", "old", false)
	owner.call("ada", "add", "+unsaved")
	other.imports(yr.ImportKept, "ada", "newer", true)
	require.Equal(t, "old+unsaved", owner.call("ada", "get", ""))

	owner.call("bob", "add", "own")
	other.imports(yr.ImportConflict, "bob", "old", false)
	other.imports(yr.ImportWritten, "bob", "old", true)
	require.Equal(t, "old", owner.call("bob", "get", ""))
	replaced, err := owner.store.snapshot(id("bob"), 1)
	require.NoError(t, err)
	require.Equal(t, "own", string(replaced.Data))

	owner.stop()
	l.node("c").imports(yr.ImportKept, "ada", "newer", true)
}

func TestImportsThatAreRefused(t *testing.T) {
	l := newCluster(t)
	n := l.node("a").hosts(func(t *Type) { t.Durable = false })
	_, err := n.Import(t.Context(), id("ada"), State{}, false)
	require.ErrorContains(t, err, "keeps no state")

	foreign := ClassWithoutActions("lab", "theirs")
	require.NoError(t, n.Register([]*Type{foreign}, nil))
	_, err = n.Import(t.Context(), yr.Actor{System: "theirs", Name: "ada"}, State{}, false)
	require.ErrorContains(t, err, "belongs to tenant lab")

	_, err = l.node("b", besideAnOldNode).Import(t.Context(), id("ada"), State{}, false)
	require.ErrorIs(t, err, yr.VersionMismatch)
}
