package references_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/references"
	"yr/pkg/yr"
)

// world is several nodes whose links are queues: what is under way arrives when the test
// says so, in the order in which it was sent.
type world struct {
	t     *testing.T
	nodes []*node
	links map[[2]*node][]func()
}

// node has programs that refer to objects, as numbers.
type node struct {
	w      *world
	name   int
	tag    yr.Tag
	table  *references.Table[*peer]
	peers  map[*node]*peer
	mine   map[yr.ID]int           // references of programs here, and of what is on its way
	onWay  map[yr.ID]int           // of these, what is on its way
	others map[yr.ID]map[*node]int // to objects that are at home here
	copies map[yr.ID]bool
	lost   map[yr.ID]error
}

// peer is a node as another one speaks to it.
type peer struct{ from, to *node }

func newWorld(t *testing.T, size int) *world {
	w := &world{t: t, links: map[[2]*node][]func(){}}
	for i := range size {
		n := &node{
			w: w, name: i, tag: yr.Tag(fmt.Appendf(nil, "%03d", i)), peers: map[*node]*peer{},
			mine: map[yr.ID]int{}, onWay: map[yr.ID]int{}, others: map[yr.ID]map[*node]int{}, copies: map[yr.ID]bool{}, lost: map[yr.ID]error{},
		}
		n.table = references.New(n)
		w.nodes = append(w.nodes, n)
	}
	return w
}

func (w *world) send(from, to *node, f func()) {
	key := [2]*node{from, to}
	w.links[key] = append(w.links[key], f)
}

// arrive delivers what was sent first from one node to another.
func (w *world) arrive(from, to *node) bool {
	key := [2]*node{from, to}
	if len(w.links[key]) == 0 {
		return false
	}
	f := w.links[key][0]
	w.links[key] = w.links[key][1:]
	f()
	return true
}

// rest delivers everything.
func (w *world) rest() {
	for busy := true; busy; {
		busy = false
		for _, a := range w.nodes {
			for _, b := range w.nodes {
				busy = w.arrive(a, b) || busy
			}
		}
	}
}

func (n *node) peer(to *node) *peer {
	if n.peers[to] == nil {
		n.peers[to] = &peer{n, to}
	}
	return n.peers[to]
}

func (n *node) Home(object yr.ID, then func(*peer, error)) {
	for _, to := range n.w.nodes {
		if to.tag == object.Tag() {
			n.w.send(n, n, func() { then(n.peer(to), nil) }) // it is found out in a later turn
			return
		}
	}
	then(nil, yr.E("find", yr.ObjectNotFound, "nobody made it"))
}

func (n *node) Lost(object yr.ID, cause error) { n.lost[object] = cause }

// Borrow is answered by the home, as agent/route does.
func (p *peer) Borrow(object yr.ID) {
	p.from.w.send(p.from, p.to, func() {
		from, home := p.from, p.to
		exists := home.exists(object)
		if exists && home.others[object][from] == 0 {
			home.count(object, from, 1)
		}
		home.w.send(home, from, func() {
			if !exists {
				from.table.Refused(from.peer(home), object, yr.E("get", yr.ObjectNotFound, "it is gone"))
			} else if !from.table.Granted(from.peer(home), object) {
				from.table.Release(from.peer(home), object)
			}
		})
	})
}

func (p *peer) Release(object yr.ID) {
	p.from.w.send(p.from, p.to, func() {
		if p.to.others[object][p.from] > 0 {
			p.to.count(object, p.from, -1)
		}
	})
}

func (p *peer) Forget(object yr.ID) {
	p.from.w.send(p.from, p.to, func() { delete(p.to.copies, object) })
}

func (n *node) home(object yr.ID) bool { return object.Tag() == n.tag }

func (n *node) exists(object yr.ID) bool { return n.mine[object] > 0 || len(n.others[object]) > 0 }

func (n *node) count(object yr.ID, by *node, k int) {
	if n.others[object] == nil {
		n.others[object] = map[*node]int{}
	}
	if n.others[object][by] += k; n.others[object][by] == 0 {
		delete(n.others[object], by)
	}
	if len(n.others[object]) == 0 {
		delete(n.others, object)
	}
	n.check(object)
}

func (n *node) check(object yr.ID) {
	if !n.exists(object) {
		n.table.Freed(object)
	}
}

// makes has a program of the node make an object.
func (n *node) makes() yr.ID {
	id := n.tag.NewID()
	n.mine[id]++
	return id
}

func (n *node) drops(object yr.ID) {
	if n.mine[object]--; n.mine[object] == 0 {
		delete(n.mine, object)
	}
	n.check(object)
}

// programs is how many references programs have.
func (n *node) programs(object yr.ID) int { return n.mine[object] - n.onWay[object] }

// gives sends a reference to another node, and holds the object until that one says that
// it has it.
func (n *node) gives(object yr.ID, to *node) {
	n.mine[object]++
	n.onWay[object]++
	n.w.send(n, to, func() {
		to.mine[object]++
		if !to.home(object) {
			to.table.Borrow(object)
		}
		to.table.WhenAnswered(func() {
			to.w.send(to, n, func() {
				n.onWay[object]--
				n.drops(object)
			})
		})
	})
}

// atRest verifies that nobody counts anything any more.
func (w *world) atRest(note string) {
	w.t.Helper()
	for _, n := range w.nodes {
		require.Empty(w.t, n.mine, "node %d, %s", n.name, note)
		require.Empty(w.t, n.others, "node %d, %s", n.name, note)
		require.Zero(w.t, n.table.Len(), "node %d, %s", n.name, note)
	}
}
