package values_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/agent/keys"
	"yr/agent/values"
	"yr/pkg/yr"
	"yr/store"
)

// reader remembers what it was answered: the number of a value, or -1 for a key without one.
type reader struct {
	n        *node
	answered bool
	values   []int
	codes    []yr.Code
	gone     bool
}

func (r *reader) Slow() {}

func (r *reader) Gone() bool { return r.gone }

func (r *reader) Answer(list []values.Value[waiter]) {
	require.False(r.n.t, r.answered, "once")
	r.answered = true
	for i := range list {
		value := -1
		if v := &list[i]; v.Code == yr.OK && v.Object != nil {
			require.Equal(r.n.t, store.Shared, v.Object.Value.Kind, "its bytes are here")
			value = r.n.value(v.Object.ID)
		} else if v.Code == yr.OK {
			value = len(v.Small)
		}
		r.values, r.codes = append(r.values, value), append(r.codes, list[i].Code)
	}
}

func (n *node) read(names ...string) *reader {
	r := &reader{n: n}
	q := &values.Read[waiter]{Reader: r}
	for _, name := range names {
		q.Keys = append(q.Keys, []byte(name))
	}
	frame := q.Keys
	require.Equal(n.t, n.Read(q), r.answered)
	for _, key := range frame {
		clear(key) // it was the frame's
	}
	return r
}

// elsewhere binds a key to a value on another node.
func (n *node) elsewhere(key string, value int) yr.ID {
	id := yr.Tag([]byte("xyz")).NewID()
	n.copied[id] = value
	n.Set(&keys.Set{Writes: []keys.Write{{Key: []byte(key), Binding: keys.Binding{Object: id, Size: size}}}}, func([]keys.Outcome, error) {})
	return id
}

func TestWhatIsHereIsAnsweredAtOnce(t *testing.T) {
	n := newNode(t)
	n.bind("default", "large", 7)
	n.Set(&keys.Set{Writes: []keys.Write{{Key: []byte("small"), Binding: keys.Binding{Value: []byte("abc")}}}}, func([]keys.Outcome, error) {})
	r := n.read("large", "none", "small")
	require.True(t, r.answered)
	require.Equal(t, []int{7, -1, 3}, r.values)
	require.Equal(t, []yr.Code{yr.OK, yr.ObjectNotFound, yr.OK}, r.codes)
}

func TestAReadFollowsItsKeys(t *testing.T) {
	for _, c := range []struct {
		name  string
		after func(n *node, id yr.ID) // what happens while the value is on its way
		want  int
	}{
		{"the value comes", func(*node, yr.ID) {}, 1},
		{"the key was bound anew, and the old value is gone", func(n *node, id yr.ID) { delete(n.copied, id); n.bind("default", "k", 2) }, 2},
		{"twice", func(n *node, id yr.ID) {
			delete(n.copied, id)
			delete(n.copied, n.elsewhere("k", 3))
			n.later = append(n.later, func() { n.elsewhere("k", 4) })
		}, 4},
		{"the only bytes went with their node", func(n *node, id yr.ID) { delete(n.copied, id) }, -1},
		{"the key was deleted", func(n *node, id yr.ID) { delete(n.copied, id); n.delete("default", "k") }, -1},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newNode(t)
			n.bind("default", "own", 9)
			id := n.elsewhere("k", 1)
			r := n.read("own", "k")
			require.False(t, r.answered)
			c.after(n, id)
			n.pass("an answer", func() bool { return r.answered })
			require.Equal(t, []int{9, c.want}, r.values)
			require.Equal(t, c.want < 0, n.object("default", "k").IsZero(), "a key without a value ends")
		})
	}
}

func TestNobodyRunsAfterValuesForWhoIsGone(t *testing.T) {
	n := newNode(t)
	delete(n.copied, n.elsewhere("k", 1))
	r := n.read("k")
	r.gone = true
	n.pass("the end of it", func() bool { return r.answered })
	require.Empty(t, n.later)
}

func TestWhatOnlyTheSecondLevelHasComesBack(t *testing.T) {
	n := newNode(t)
	n.second = &second{n, map[string]int{}}
	n.start()
	n.pass("the second level is read", func() bool { return len(n.later) == 0 })
	n.bindAs("acme", "k", 5, yr.WriteThrough)
	n.pass("it is saved", func() bool { return len(n.later) == 0 })
	n.oldest = []yr.ID{n.object("acme", "k")}
	n.Evict(size)
	require.Empty(t, n.memory)
	r := &reader{n: n}
	n.Read(&values.Read[waiter]{Tenant: "acme", Keys: [][]byte{[]byte("k")}, Reader: r})
	n.pass("an answer", func() bool { return r.answered })
	require.Equal(t, []int{5}, r.values)
	require.Equal(t, uint64(1), n.Stats().Reloaded)
	require.False(t, n.object("acme", "k").IsZero(), "it is in memory for everybody")
	require.NoError(t, n.Check())
}

func TestAKeyThatExpiresDuringAReadLeavesTheOtherValuesIntact(t *testing.T) {
	n := newNode(t)
	n.second = &second{n, map[string]int{}}
	n.start()
	n.pass("the second level is read", func() bool { return len(n.later) == 0 })
	list, succeeds := [][]byte{[]byte("small"), []byte("unsaved")}, func(_ []keys.Outcome, err error) { require.NoError(t, err) }
	n.Set(&keys.Set{Writes: []keys.Write{{Key: list[0], Binding: keys.Binding{Value: []byte("value")}}}}, succeeds)
	n.bindAs("", "unsaved", 5, yr.WriteBack)
	n.Names(&keys.Names{What: keys.Expire, Keys: list[1:], TTL: time.Second}, succeeds)
	n.now, n.bound.full = n.now.Add(time.Second), true
	got := ""
	n.Get(&keys.Get{Keys: list}, func(found []keys.Found) { got = string(found[0].Value) })
	n.pass("an answer", func() bool { return got != "" })
	require.Equal(t, "value", got)
}
