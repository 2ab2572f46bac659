package sim

// Keys: each has one writer at a time and rising versions, and is read on any node.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	sdk "yr/sdk/go/yr"
)

const oldKeys = 200 // enough that every pair of nodes has some

type keyLoad struct {
	*simulation
	keys []*key
	old  map[string]time.Time // keys that are only rewritten after a loss, and when they last existed
}

type key struct {
	name string
	mode yr.WriteMode
	size int

	mu           sync.Mutex
	writing      bool
	newest       version   // that was tried
	least        version   // no read may return an older one
	holders      []holders // of all versions that were tried
	lastDeletion uint64    // the number of the newest one that was tried
	lost         uint64    // the newest version whose excused loss a reader has seen
	failed       []*failedWrite
}

// failedWrite has an unknown outcome. It may take effect once, when its node's packets arrive again.
type failedWrite struct {
	version
	writer *node
	seen   time.Time // when a read first showed its effect
	// lastOvertaker is the newest version that was written while the writer's packets were still held up.
	lastOvertaker uint64
}

// appliedLate notes a read's result, and reports whether a failed write can have produced it after the version least.
func (k *key) appliedLate(least version, isResult func(version) bool) (possible bool) {
	for _, w := range k.failed {
		if !isResult(w.version) {
			continue
		}
		if w.seen.IsZero() {
			w.seen = time.Now()
		}
		possible = possible || w.seen.After(least.written) && least.number <= w.lastOvertaker
	}
	return possible
}

// version is a value of a key. An even number stands for a deletion.
type version struct {
	number  uint64
	written time.Time // when the write began
	index   int       // in holders
}

// holders are the nodes that have the bytes of one version of a large value.
type holders struct {
	version
	keeper *node // the writer, until a drain moves the value
	copies map[*node]valueCopy
}

// valueCopy is a reader's copy of a large value. It does not survive a crash of its daemon, or a lack of memory.
type valueCopy struct {
	arrived time.Time // when the read that made the copy ended
	read    time.Time // when the last read began
}

func (h holders) hasCopy(n *node) bool {
	c, ok := h.copies[n]
	return ok && !n.diedSince(c.read) && !n.daemonEndedSince(c.read) && !n.lackedMemorySince(c.read)
}

func (h holders) noteRead(n *node, began time.Time) {
	c := valueCopy{arrived: time.Now(), read: began}
	if h.hasCopy(n) {
		c.arrived = h.copies[n].arrived
	}
	h.copies[n] = c
}

// died reports whether the keeper is gone, and so are all copies that had arrived when a search for them could begin.
func (h holders) died(search time.Time) bool {
	for n, c := range h.copies {
		if !c.arrived.After(search) && h.hasCopy(n) {
			return false
		}
	}
	return h.keeper != nil && h.keeper.diedSince(h.written)
}

func (v version) deleted() bool { return v.number%2 == 0 }

func newKeyLoad(s *simulation) *keyLoad {
	l := &keyLoad{simulation: s, old: map[string]time.Time{}}
	for i := range oldKeys {
		l.old[fmt.Sprint("old-", i)] = time.Time{}
	}
	l.checkOldKeys()
	for _, class := range []struct {
		name        string
		mode        yr.WriteMode
		size, count int
	}{
		{"small", yr.MemoryOnly, 64, 6}, {"large", yr.MemoryOnly, 8 << 10, 3},
		{"small-durable", yr.WriteThrough, 64, 3}, {"large-durable", yr.WriteThrough, 8 << 10, 2}, {"chunked-durable", yr.WriteThrough, 260 << 10, 1},
	} {
		if s.etcd != nil && class.mode != yr.MemoryOnly { // without masters there is no default second level
			continue
		}
		for i := range class.count {
			l.keys = append(l.keys, &key{name: fmt.Sprint(class.name, "-", i), mode: class.mode, size: class.size})
		}
	}
	for _, mode := range s.promises() {
		for i, size := range []int{64, 4 << 10, 4<<10 + 8, 8 << 10} { // each has its own prefix, by which losses are reported
			l.keys = append(l.keys, &key{name: fmt.Sprint(mode, "-", i, ":key"), mode: mode, size: size})
		}
	}
	return l
}

// promises returns those that the cluster can keep.
func (s *simulation) promises() []yr.WriteMode {
	if s.etcd != nil {
		return []yr.WriteMode{yr.Cache, yr.Replicated}
	}
	return promises
}

func (l *keyLoad) operate(ctx context.Context, number int) error {
	if number%8 == 0 {
		return l.race(ctx, number)
	}
	second := make(chan error)
	go func() { second <- l.rewrite(ctx, pick(l.random, l.keys)) }()
	return errors.Join(l.rewrite(ctx, pick(l.random, l.keys)), <-second)
}

func (l *keyLoad) rewrite(ctx context.Context, k *key) error {
	return errors.Join(l.read(ctx, k), l.write(ctx, k), l.read(ctx, k), l.read(ctx, pick(l.random, l.keys)))
}

func (k *key) value(number uint64) []byte {
	return bytes.Repeat(binary.BigEndian.AppendUint64(nil, number), k.size/8)
}

func (l *keyLoad) write(ctx context.Context, k *key) error { return l.writeOn(ctx, l.anyNode(), k) }
func (l *keyLoad) read(ctx context.Context, k *key) error  { return l.readOn(ctx, l.anyNode(), k) }

func (l *keyLoad) writeOn(ctx context.Context, n *node, k *key) error {
	k.mu.Lock()
	if k.writing {
		k.mu.Unlock()
		return nil
	}
	previous := k.newest.number
	v := version{previous + 1, time.Now(), len(k.holders)}
	if v.deleted() && l.random.intN(6) > 0 {
		v.number++
	}
	k.writing, k.newest, k.holders = true, v, append(k.holders, holders{v, n, map[*node]valueCopy{}})
	for _, w := range k.failed {
		if w.lastOvertaker == previous && w.writer.disturbedSince(v.written) {
			w.lastOvertaker = v.number
		}
	}
	k.mu.Unlock()

	err := n.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		l.tracef("key %s: version %d is written on %s", k.name, v.number, n.name)
		if v.deleted() {
			k.mu.Lock()
			k.lastDeletion = v.number
			k.mu.Unlock()
			return c.Data().Delete(ctx, k.name)
		}
		options := []datasystem.SetOption{datasystem.Mode(k.mode)}
		if l.chosen.recommended && k.mode == yr.MemoryOnly {
			options = append(options, datasystem.SecondHolder())
		}
		return c.Data().Set(ctx, k.name, k.value(v.number), options...)
	})
	l.tracef("key %s: version %d: %v", k.name, v.number, err)
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.writing = false; err == nil {
		k.least = v
	} else if n != nil && !errors.Is(err, datasystem.ErrUnavailable) {
		k.failed = append(k.failed, &failedWrite{version: v, writer: n, lastOvertaker: v.number})
	}
	return err
}

func (l *keyLoad) readOn(ctx context.Context, n *node, k *key) error {
	k.mu.Lock()
	least := k.least
	k.mu.Unlock()
	began := time.Now()
	return n.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
		value, err := c.Data().Get(ctx, k.name)
		k.mu.Lock()
		defer k.mu.Unlock()
		switch {
		case errors.Is(err, datasystem.ErrNotFound):
			l.tracef("key %s was not found on %s", k.name, n.name)
			if k.mode == yr.MemoryOnly {
				k.lost = max(k.lost, l.newestLost(k, least, began))
			}
			if k.mode != yr.Cache && !k.mayBeDeleted(least) && k.lost < least.number {
				l.violationf("key %s is missing on %s although version %d was acknowledged: %v", k.name, n.name, least.number, err)
			}
			return nil
		case errors.Is(err, datasystem.ErrKeyLost):
			l.tracef("key %s was reported lost on %s", k.name, n.name)
			if k.mode != yr.Replicated || !l.mayBeReportedLost(k, least, began) {
				l.violationf("key %s is reported lost on %s although a node that had version %d has stayed alive",
					k.name, n.name, least.number)
			}
			return nil
		case err != nil:
			return err
		}
		if len(value) != k.size {
			l.violationf("key %s has %d bytes on %s, and no such value was written", k.name, len(value), n.name)
		}
		number := binary.BigEndian.Uint64(value)
		isOutdated := !k.appliedLate(least, func(v version) bool { return v.number == number }) && number < least.number
		if isOutdated || number > k.newest.number || !bytes.Equal(value, k.value(number)) {
			l.violationf("key %s has version %d, or a damaged value, on %s; version %d was acknowledged", k.name, number, n.name, least.number)
		}
		l.tracef("key %s: version %d was read on %s", k.name, number, n.name)
		h := k.holders[slices.IndexFunc(k.holders, func(h holders) bool { return h.number == number })]
		h.noteRead(n, began)
		if k.mode == yr.Durable && number > k.least.number { // it was on disk before anybody could see it
			k.least = h.version
		}
		return nil
	})
}

// mayBeDeleted reports whether a deletion can have followed the version least, or is that version.
func (k *key) mayBeDeleted(least version) bool {
	return k.appliedLate(least, version.deleted) || k.lastDeletion >= least.number
}

// mayBeReportedLost judges a read of a replicated key. After a loss, yr cannot tell a deleted key from a lost one.
func (l *keyLoad) mayBeReportedLost(k *key, least version, readBegan time.Time) bool {
	k.lost = max(k.lost, l.newestLost(k, least, readBegan))
	if k.mayBeDeleted(least) && (k.lost > 0 || l.anySlotHasDied()) {
		return true
	}
	return k.lost > 0 && k.lost >= least.number
}

// newestLost returns the number of the newest version, from v on, whose loss is excused. It returns 0 if there is none.
func (l *keyLoad) newestLost(k *key, v version, readBegan time.Time) (number uint64) {
	if l.slotDiedSince(k.name, v.written) {
		number = v.number
	}
	for _, h := range k.holders[v.index:] {
		if isLarge := k.size > 4<<10; isLarge && h.died(readBegan) && l.lostSecondHolder(k, h) {
			number = h.number
		}
	}
	return number
}

// lostSecondHolder reports whether a value had no second holder, or a node besides its keeper has died.
func (l *keyLoad) lostSecondHolder(k *key, h holders) bool {
	if !l.chosen.recommended && k.mode != yr.Replicated {
		return true
	}
	lost := false
	l.observe(func(d *deaths) {
		for name, n := range d.nodes {
			lost = lost || name != h.keeper.name && !n.died.Before(h.written)
		}
	})
	return lost
}

// followMoves finds the new keepers of the values that a drained node had. A move invalidates all copies.
func (l *keyLoad) followMoves(drained *node) {
	for _, k := range l.keys {
		k.mu.Lock()
		from, to := k.least.index, len(k.holders)
		k.mu.Unlock()
		var stats []datasystem.Stat
		l.confirm("key "+k.name+" can be located", func(ctx context.Context) error {
			return l.anyNode().inProgram(ctx, func(ctx context.Context, c *sdk.Client) (err error) {
				stats, err = c.Data().Stat(ctx, k.name)
				if errors.Is(err, datasystem.ErrNotFound) || errors.Is(err, datasystem.ErrKeyLost) {
					stats, err = make([]datasystem.Stat, 1), nil
				}
				return err
			})
		})
		nodes := l.others(drained)
		at := slices.IndexFunc(nodes, func(n *node) bool { return string(n.name) == cmp.Or(stats[0].Keeper, stats[0].Home) })
		k.mu.Lock()
		for i := from; i < to && at >= 0; i++ {
			if h := &k.holders[i]; !h.died(time.Now()) && (h.keeper == drained || !h.copies[drained].read.IsZero()) {
				h.keeper = nodes[at]
				clear(h.copies)
			}
		}
		k.mu.Unlock()
	}
}

// checkOldKeys verifies the keys that the load leaves alone, and writes those that may be missing.
func (l *keyLoad) checkOldKeys() {
	names := slices.Collect(maps.Keys(l.old))
	l.confirm("the old keys can be read", func(ctx context.Context) error {
		return l.anyNode().inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
			exist, err := c.Data().Exist(ctx, names...)
			for i := 0; i < len(exist) && err == nil; i++ {
				name, now := names[i], time.Now()
				if written := l.old[name]; !exist[i] && !written.IsZero() && !l.slotDiedSince(name, written) {
					l.violationf("key %s is missing although a node that had it has stayed alive", name)
				}
				if !exist[i] {
					err = c.Data().Set(ctx, name, []byte(name))
				}
				if err == nil {
					l.old[name] = now
				}
			}
			return err
		})
	})
}

// race has all nodes create the same key. If two succeed, its slot has had two owners.
func (l *keyLoad) race(ctx context.Context, number int) error {
	name, began, nodes := fmt.Sprint("race-", number), time.Now(), l.all()
	results := make(chan error, len(nodes))
	for _, n := range nodes {
		go func() {
			if !n.current().usable {
				results <- datasystem.ErrExists
				return
			}
			results <- n.inProgram(ctx, func(ctx context.Context, c *sdk.Client) error {
				return c.Data().Set(ctx, name, []byte(n.name), datasystem.IfAbsent())
			})
		}()
	}
	var failure error
	for winners := 0; len(nodes) > 0; nodes = nodes[1:] {
		switch err := <-results; {
		case err == nil:
			if winners++; winners > 1 && !l.slotDiedSince(name, began) {
				l.violationf("two nodes have created key %s", name)
			}
		case !errors.Is(err, datasystem.ErrExists):
			failure = err
		}
	}
	return failure
}

func (l *keyLoad) verify() {
	for _, k := range l.keys {
		l.confirm("key "+k.name+" can be read", func(ctx context.Context) error { return l.read(ctx, k) })
	}
}

// The node that has the bytes of a large value remembers its key, and does not hear of a deletion while it is cut off.
func TestADeletedValueDoesNotReturnWithItsNode(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		s := startCluster(t, 1, 1, 2)
		other, holder := s.all()[0], s.all()[2]
		var names []string
		for i := range 30 { // enough that some are at home on each node
			names = append(names, fmt.Sprint("large-", i))
			check(holder.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
				return c.Data().Set(ctx, names[i], make([]byte, 8<<10))
			}))
		}
		heal := s.net.drop([][2]*machine{{holder.machine, other.machine}, {holder.machine, s.all()[1].machine}})
		time.Sleep(8 * time.Second)
		check(other.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error { return c.Data().Delete(ctx, names...) }))
		heal()
		s.awaitHealthy()
		time.Sleep(5 * time.Second) // it gets its slots back
		check(other.inProgram(t.Context(), func(ctx context.Context, c *sdk.Client) error {
			exist, err := c.Data().Exist(ctx, names...)
			if at := slices.Index(exist, true); at >= 0 {
				s.violationf("key %s exists again", names[at])
			}
			return err
		}))
	})
}

// A node that takes a slot over saves the values again that are not known to be saved.
func TestValuesThatANewHomeSavesAreWhole(t *testing.T) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		s := startCluster(t, 1, 1, 2)
		l, keys := &load{simulation: s}, &keyLoad{simulation: s}
		master, lost := s.all()[0], s.all()[2]
		lost.setDraining(true) // no write comes from it
		repairDisk := slowDisk(l, master, nil)
		var writes sync.WaitGroup
		for i := range 30 {
			k := &key{name: fmt.Sprint("durable-", i), mode: yr.WriteThrough, size: 64}
			keys.keys = append(keys.keys, k)
			writes.Go(func() { _ = keys.write(t.Context(), k) })
		}
		time.Sleep(20 * time.Millisecond) // the keys are bound, and the disk has none of them yet
		restart := losePower(l, lost, nil)
		repairDisk()
		restart()
		writes.Wait()
		s.awaitHealthy()
		time.Sleep(time.Second)
		loseAllPower(l, master, nil)()
		s.awaitHealthy()
		keys.verify()
	})
}
