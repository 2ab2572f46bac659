package ownership

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

// retryPause follows a failure of the records, and the end of a share's term.
const retryPause = 200 * time.Millisecond

// Shares are a fixed number of keys that the masters divide evenly. Each master that stands for them sees the same
// records and computes the same division, so nobody hands them out.
type Shares struct {
	*Member
	Prefix string // of the owners' records, and of those of the masters that stand
	Count  int
}

const leavingMark = "leaving" // the value of a standing master that is being drained

// Key names the owner of a share.
func (s Shares) Key(share int) Key { return Key{Name: s.Prefix + "owners/" + strconv.Itoa(share)} }

// Standing is the prefix of one record for each master that stands.
func (s Shares) Standing() string { return s.Prefix + "masters/" }

// Stand has this master counted in the division, until ctx ends.
func (s Shares) Stand(ctx context.Context) {
	key := s.Standing() + string(s.Node)
	for ctx.Err() == nil {
		changed, w := s.Changed(), durable.Write{Key: key}
		if s.Leaving() {
			w.Value = []byte(leavingMark)
		}
		var err error
		if w.Lease, err = s.Lease(ctx); err == nil {
			_, err = s.Records.Apply(ctx, durable.Txn{Do: []durable.Write{w}})
		}
		if err != nil {
			Pause(ctx, retryPause)
			continue
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = durable.Delete(last, s.Records, key) // or it goes with the lease
}

// Run holds the shares that fall to this master, until ctx ends. A term ends as those of Hold do, and when its share falls to another.
func (s Shares) Run(ctx context.Context, run func(term context.Context, share int, own Owner)) {
	var working sync.WaitGroup
	defer working.Wait()
	seen, ended := make(chan []durable.Record), make(chan int, s.Count)
	working.Go(func() {
		s.Follow(ctx, s.Prefix, func(records []durable.Record) {
			select {
			case seen <- records:
			case <-ctx.Done():
			}
		})
	})
	var owners, next []yr.Node
	for giveUp := map[int]context.CancelFunc{}; ; {
		select {
		case <-ctx.Done():
			return
		case share := <-ended:
			delete(giveUp, share)
		case records := <-seen:
			owners, next = s.read(records)
		}
		for share, owner := range owners {
			// A record that names this node without a term is left from a claim whose answer was lost.
			if giveUp[share] == nil && (owner == s.Node || owner == "" && next[share] == s.Node) {
				wanted, cancel := context.WithCancel(ctx)
				giveUp[share] = cancel
				working.Go(func() {
					defer cancel()
					s.hold(ctx, wanted, share, run)
					Pause(ctx, retryPause)
					ended <- share
				})
			}
			if cancel := giveUp[share]; cancel != nil && next[share] != s.Node {
				cancel()
			}
		}
	}
}

// hold frees the share when it is no longer wanted, and tries that for as long as ctx lasts.
func (s Shares) hold(ctx, wanted context.Context, share int, run func(context.Context, int, Owner)) {
	_ = s.Hold(ctx, s.Key(share), func(term context.Context, own Owner) { // or Run tries again
		term, end := context.WithCancelCause(term)
		defer end(nil)
		defer context.AfterFunc(wanted, func() { end(nil) })()
		if wanted.Err() == nil {
			run(term, share, own)
		}
	})
}

// read returns who has each share, and who is to have it.
func (s Shares) read(records []durable.Record) (owners, next []yr.Node) {
	var staying, leaving []yr.Node
	named := map[string]yr.Node{}
	for _, r := range records {
		switch node, stands := strings.CutPrefix(r.Key, s.Standing()); {
		case !stands:
			owner, _ := Key{}.decode(r)
			named[r.Key] = owner.Node
		case string(r.Value) == leavingMark:
			leaving = append(leaving, yr.Node(node))
		default:
			staying = append(staying, yr.Node(node))
		}
	}
	for share := range s.Count {
		owners = append(owners, named[s.Key(share).Name])
	}
	if len(staying) == 0 {
		staying = leaving
	}
	return owners, divide(owners, staying)
}

// divide gives the masters equal numbers of shares, and moves as few as it can. The result stays the same while they act on it.
func divide(owners, masters []yr.Node) []yr.Node {
	if len(masters) == 0 {
		return owners
	}
	each, odd := len(owners)/len(masters), len(owners)%len(masters)
	counts, next := map[yr.Node]int{}, make([]yr.Node, len(owners))
	takes := func(n yr.Node) bool {
		if counts[n] == each && odd > 0 {
			odd--
		} else if counts[n] >= each {
			return false
		}
		counts[n]++
		return true
	}
	for share, owner := range owners {
		if slices.Contains(masters, owner) && takes(owner) {
			next[share] = owner
		}
	}
	for share := range next {
		if next[share] == "" {
			next[share] = masters[slices.IndexFunc(masters, takes)]
		}
	}
	return next
}

// Follow shows look the first page of the records under a prefix, now and after each change, until ctx ends.
func (m *Member) Follow(ctx context.Context, prefix string, look func([]durable.Record)) {
	for again := true; again; again = Pause(ctx, retryPause) {
		m.follow(ctx, prefix, look)
	}
}

// follow returns when the records fail.
func (m *Member) follow(ctx context.Context, prefix string, look func([]durable.Record)) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var changes <-chan durable.Changes
	for {
		page, err := m.Records.Range(ctx, prefix, durable.PrefixEnd(prefix), 0)
		if err == nil && changes == nil {
			changes, err = m.Records.Watch(ctx, prefix, page.Revision)
		}
		if err != nil {
			return
		}
		look(page.Records)
		for changed := false; !changed; {
			c, open := <-changes
			if !open {
				return
			}
			changed = len(c.Events) > 0 && c.Revision > page.Revision
		}
	}
}
