package data_test

// The data system of one node on virtual time, as programs see it through the Go client.
// Keys and streams of several nodes are tested with agent/route, which has their links.

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"yr/sdk/go/datasystem"
	"yr/test/inprocess"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// large is a size of values that lie in shared memory, and that the second level stages.
const large = 2 << 20

// node is a node, and a client of the default tenant.
type node struct {
	*inprocess.Node
	t      *testing.T
	client *datasystem.Client
}

func open(t *testing.T, o inprocess.Options) *node {
	o.Name = "a"
	n := &node{Node: inprocess.Open(t, o), t: t}
	n.client = n.Client("").Data()
	return n
}

func onNode(t *testing.T, test func(t *testing.T, n *node)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, open(t, inprocess.Options{})) })
}

func filled(size int, letter byte) []byte { return bytes.Repeat([]byte{letter}, size) }

func (n *node) set(key string, value []byte, options ...datasystem.SetOption) {
	n.t.Helper()
	require.NoError(n.t, n.client.Set(n.t.Context(), key, value, options...))
}

func (n *node) requireValue(key string, want []byte) {
	n.t.Helper()
	got, err := n.client.Get(n.t.Context(), key)
	require.NoError(n.t, err)
	require.True(n.t, bytes.Equal(want, got), "%s has %d bytes, %.10q", key, len(got), got)
}

func (n *node) requireNoValue(key string) {
	n.t.Helper()
	_, err := n.client.Get(n.t.Context(), key)
	require.ErrorIs(n.t, err, datasystem.ErrNotFound)
}

// advance lets virtual time pass.
func advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// timed returns how long f takes.
func timed(f func()) time.Duration {
	began := time.Now()
	f()
	return time.Since(began)
}

func TestWhatIsPostedRunsInOrderBeforeTheNextTurn(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		synctest.Wait()
		var order []string
		d := n.Data()
		d.Post(func() {
			order = append(order, "first")
			d.Post(func() { order = append(order, "posted by the first") })
		})
		d.Post(func() { order = append(order, "second") })
		require.Empty(t, order, "Post itself runs nothing")
		d.Whole(func() {
			order = append(order, "turn")
			d.Post(func() { order = append(order, "posted by the turn") })
		})
		require.Equal(t, []string{"first", "second", "posted by the first", "turn", "posted by the turn"}, order)
	})
}

func TestNoTurnRunsOnceTheStoreMayBeClosed(t *testing.T) {
	onNode(t, func(t *testing.T, n *node) {
		n.Stop()
		n.Data().Whole(func() { t.Error("a turn ran after Rest") })
	})
}
