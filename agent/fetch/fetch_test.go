package fetch_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/fetch"
	"yr/pkg/yr"
	"yr/store"
)

const size = 1000

// node has transfers that end when the test says how. Those who wait have names, and what
// they are told is written down.
type node struct {
	t         *testing.T
	names     *store.Names[string]
	transfers *fetch.Transfers[string]
	begun     []transfer
	home      yr.Node
	lost      []string
	freed     int
	told      []string
}

type transfer struct {
	from yr.Node // "": from disk
	done func(yr.Place, error)
}

func newNode(t *testing.T) *node {
	n := &node{t: t, names: store.NewNames[string](nil)}
	n.transfers = fetch.New(n.names, n)
	return n
}

func (n *node) Copy(_ yr.ID, source store.Source, done func(yr.Place, error)) {
	n.begun = append(n.begun, transfer{source.Node, done})
}

func (n *node) Restore(_ *store.Name[string], done func(yr.Place, error)) {
	n.begun = append(n.begun, transfer{"", done})
}

func (n *node) Free(yr.Place)               { n.freed++ }
func (n *node) Home(yr.ID) yr.Node          { return n.home }
func (n *node) Sender(yr.ID) yr.Node        { return "" }
func (n *node) Arrived(*store.Name[string]) {}

func (n *node) Lost(object yr.ID, at yr.Node, cause error) {
	n.lost = append(n.lost, fmt.Sprintf("%s: %s", at, yr.CodeOf(cause)))
	name := n.names.Get(object)
	require.NoError(n.t, n.names.Move(name, store.Value{Kind: store.Error, Code: yr.CodeOf(cause)}))
	n.Serve(name)
}

func (n *node) Serve(name *store.Name[string]) {
	for _, w := range name.Waiters {
		n.told = append(n.told, w+" "+name.Value.Kind.String())
	}
	name.Waiters = nil
}

func (n *node) Fail(w string, _ *store.Name[string], cause error) {
	n.told = append(n.told, fmt.Sprintf("%s: %s", w, yr.CodeOf(cause)))
}

// away is an object whose bytes are on another node, or on disk.
func (n *node) away(at yr.Node) *store.Name[string] {
	name, err := n.names.Join(yr.NewID(), "").Bind(yr.NewID())
	require.NoError(n.t, err)
	require.NoError(n.t, n.names.Set(name, store.Value{Kind: store.Away, Source: &store.Source{Node: at, Size: size}}, nil))
	return name
}

// ends ends the transfer that began first, and says where it was from.
func (n *node) ends(err error) yr.Node {
	n.t.Helper()
	require.NotEmpty(n.t, n.begun, "nothing is under way")
	first := n.begun[0]
	n.begun = n.begun[1:]
	first.done(yr.Place{Length: size}, err)
	return first.from
}

func code(c yr.Code) error { return yr.E("fetch", c, "as the test wants it") }

func TestBytesComeOnceForAllWhoWait(t *testing.T) {
	for _, from := range []yr.Node{"b", ""} {
		n := newNode(t)
		name := n.away(from)
		require.Equal(t, 1, n.transfers.Want(name, "one"))
		require.Equal(t, 1, n.transfers.Want(name, "other"))
		require.Len(t, n.begun, 1)
		require.Equal(t, from, n.ends(nil))
		require.Equal(t, []string{"one shared", "other shared"}, n.told)
		require.Equal(t, 0, n.transfers.Want(name, "late"), "it is here")
		require.Zero(t, name.Holds())
	}
}

func TestAnObjectWithoutAValueIsWaitedFor(t *testing.T) {
	n := newNode(t)
	name := n.names.Expect(yr.NewID())
	require.Equal(t, 1, n.transfers.Want(name, "one"))
	require.Empty(t, n.begun)
}

func TestWithoutRoomTheObjectStaysWhereItIs(t *testing.T) {
	n := newNode(t)
	name := n.away("b")
	n.transfers.Want(name, "one")
	n.ends(code(yr.StoreFull))
	require.Equal(t, []string{"one: " + yr.StoreFull.String()}, n.told)
	require.Empty(t, n.lost)
	n.transfers.Want(name, "again")
	n.ends(nil)
	require.Equal(t, "again shared", n.told[1])
}

func TestAnObjectThatHasMovedIsFollowed(t *testing.T) {
	n := newNode(t)
	n.home = "home"
	name := n.away("b")
	n.transfers.Want(name, "one")
	require.Equal(t, yr.Node("b"), n.ends(code(yr.ObjectNotFound)))
	require.NoError(t, n.names.Move(name, store.Value{Kind: store.Away, Source: &store.Source{Node: "c", Size: size}})) // its home says so meanwhile
	require.Equal(t, yr.Node("home"), n.ends(code(yr.ObjectNotFound)))
	require.Equal(t, yr.Node("c"), n.ends(nil))
	require.Equal(t, []string{"one shared"}, n.told)
	require.Empty(t, n.lost)
}

func TestAnObjectThatNobodyHasIsLost(t *testing.T) {
	n := newNode(t)
	n.home = "b"
	name := n.away("b")
	n.transfers.Want(name, "one")
	n.ends(code(yr.ObjectNotFound))
	require.Equal(t, []string{"b: " + yr.ObjectNotFound.String()}, n.lost)
	require.Equal(t, []string{"one error"}, n.told)
	require.Empty(t, n.begun)
}

func TestWhatIsLostWhileItComesIsGivenBack(t *testing.T) {
	n := newNode(t)
	name := n.away("b")
	n.transfers.Want(name, "one")
	require.NoError(t, n.names.Move(name, store.Value{Kind: store.Error, Code: yr.Communication}))
	n.ends(nil)
	require.Equal(t, 1, n.freed)
	require.Equal(t, []string{"one error"}, n.told)
}
