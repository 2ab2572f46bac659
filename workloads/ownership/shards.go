package ownership

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// retryDelay is the wait after an error from the records, and after the end of a shard's term.
const retryDelay = 200 * time.Millisecond

// Shards is a fixed number of keys, divided evenly among the masters. There is no coordinator: every candidate reads the same records and
// computes the same assignment.
type Shards struct {
	*Member
	Prefix string // of the owner and candidate records
	Count  int
}

const drainingMark = "leaving" // the value of a draining master's candidate record

// Key returns the key of a shard's owner record.
func (s Shards) Key(shard int) Key { return Key{Name: s.Prefix + "owners/" + strconv.Itoa(shard)} }

// CandidatePrefix is the prefix of the records of the campaigning masters.
func (s Shards) CandidatePrefix() string { return s.Prefix + "masters/" }

// Campaign registers this master as a candidate until ctx ends.
func (s Shards) Campaign(ctx context.Context) {
	key := s.CandidatePrefix() + string(s.Node)
	for ctx.Err() == nil {
		changed, w := s.Changed(), durable.Write{Key: key}
		if s.Draining() {
			w.Value = []byte(drainingMark)
		}
		var err error
		if w.Lease, err = s.Lease(ctx); err == nil {
			_, err = s.Records.Apply(ctx, durable.Txn{Do: []durable.Write{w}})
		}
		if err != nil {
			retry.Sleep(ctx, retryDelay)
			continue
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
	last, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Second)
	defer cancel()
	_ = durable.Delete(last, s.Records, key) // on failure, the record expires with the lease
}

// Run holds the shards that are assigned to this master until ctx ends. A term ends for the same reasons as in Hold, or when its shard is
// reassigned.
func (s Shards) Run(ctx context.Context, run func(term context.Context, shard int, own Owner)) {
	var wg sync.WaitGroup
	defer wg.Wait()
	seen, ended := make(chan []durable.Record), make(chan int, s.Count)
	wg.Go(func() {
		s.WatchPrefix(ctx, s.Prefix, func(records []durable.Record) {
			select {
			case seen <- records:
			case <-ctx.Done():
			}
		})
	})
	var owners, next []yr.Node
	for cancels := map[int]context.CancelFunc{}; ; {
		select {
		case <-ctx.Done():
			return
		case shard := <-ended:
			delete(cancels, shard)
		case records := <-seen:
			owners, next = s.assignment(records)
		}
		for shard, owner := range owners {
			// A record that names this node without a running term comes from a claim whose response was lost.
			if cancels[shard] == nil && (owner == s.Node || owner == "" && next[shard] == s.Node) {
				wanted, cancel := context.WithCancel(ctx)
				cancels[shard] = cancel
				wg.Go(func() {
					defer cancel()
					s.hold(ctx, wanted, shard, run)
					retry.Sleep(ctx, retryDelay)
					ended <- shard
				})
			}
			if cancel := cancels[shard]; cancel != nil && next[shard] != s.Node {
				cancel()
			}
		}
	}
}

// hold owns a shard until wanted ends. It keeps trying to release the shard until ctx ends.
func (s Shards) hold(ctx, wanted context.Context, shard int, run func(context.Context, int, Owner)) {
	_ = s.Hold(ctx, s.Key(shard), func(term context.Context, own Owner) { // on failure, Run tries again
		term, cancel := context.WithCancelCause(term)
		defer cancel(nil)
		defer context.AfterFunc(wanted, func() { cancel(nil) })()
		if wanted.Err() == nil {
			run(term, shard, own)
		}
	})
}

// assignment returns the current and the desired owner of each shard.
func (s Shards) assignment(records []durable.Record) (owners, next []yr.Node) {
	var staying, draining []yr.Node
	named := map[string]yr.Node{}
	for _, r := range records {
		switch node, isCandidate := strings.CutPrefix(r.Key, s.CandidatePrefix()); {
		case !isCandidate:
			owner, _ := Key{}.decode(r)
			named[r.Key] = owner.Node
		case string(r.Value) == drainingMark:
			draining = append(draining, yr.Node(node))
		default:
			staying = append(staying, yr.Node(node))
		}
	}
	for shard := range s.Count {
		owners = append(owners, named[s.Key(shard).Name])
	}
	if len(staying) == 0 {
		staying = draining
	}
	return owners, balance(owners, staying)
}

// balance assigns shards evenly while moving as few as possible. The result stays the same while the masters carry it out.
func balance(owners, masters []yr.Node) []yr.Node {
	if len(masters) == 0 {
		return owners
	}
	each, extra := len(owners)/len(masters), len(owners)%len(masters)
	counts, next := map[yr.Node]int{}, make([]yr.Node, len(owners))
	takes := func(n yr.Node) bool {
		if counts[n] == each && extra > 0 {
			extra--
		} else if counts[n] >= each {
			return false
		}
		counts[n]++
		return true
	}
	for shard, owner := range owners {
		if slices.Contains(masters, owner) && takes(owner) {
			next[shard] = owner
		}
	}
	for shard := range next {
		if next[shard] == "" {
			next[shard] = masters[slices.IndexFunc(masters, takes)]
		}
	}
	return next
}
