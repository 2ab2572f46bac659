package actors

import (
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Which revisions are kept. A save goes by the size of its own state and reads nothing. The sweep is exact, and reaches actors that rest.

const (
	minRevisions  = 10 // are kept whatever their size
	firstSweep    = 10 * time.Minute
	sweepInterval = 6 * time.Hour
)

// revisionLimit is how many revisions of a size an actor keeps.
func (a *Actors) revisionLimit(size int) uint64 {
	return uint64(min(a.opt.Revisions, max(minRevisions, a.opt.HistoryBytes/(size+1)))) //nolint:gosec // positive
}

// sweep has one member prune all histories from time to time.
func (a *Actors) sweep() {
	for wait := firstSweep; retry.Sleep(a.accepting, min(wait, max(a.opt.HistoryAge/4, time.Second))); wait = sweepInterval {
		if m := a.catalog.Load().pickMember(statesPrefix, 1); m == nil || m.Node != a.opt.Node {
			continue
		}
		if err := a.prune(time.Now()); err != nil && !a.Stopping() {
			a.opt.Log.Warn().Err(err).Msg("old revisions of actors stay until the next sweep")
		}
	}
}

// historyStats is what has been seen of one actor's revisions, which come the newest first.
type historyStats struct {
	yr.Actor
	count, bytes int
	last         durable.Revision // of the record of the one seen last,
	saved        time.Time        // and when that was saved
}

// prune removes revisions that are beyond the bytes of their history, or were replaced too long ago. Never the newest.
func (a *Actors) prune(now time.Time) error {
	var seen historyStats
	for page, err := range a.store.pages(statesPrefix, "") {
		if err != nil || !retry.Sleep(a.accepting, retryDelay) { // calls come first
			return err
		}
		var t durable.Txn
		for _, r := range page.Records {
			// One that was written later than the one before it belongs to an actor that was deleted and has begun anew.
			if id := actorOf(r.Key, statesPrefix); id != seen.Actor || r.Revision > seen.last {
				seen = historyStats{Actor: id, saved: now}
			}
			seen.count, seen.bytes = seen.count+1, seen.bytes+len(r.Value)
			if seen.count > minRevisions && seen.bytes > a.opt.HistoryBytes || now.Sub(seen.saved) > a.opt.HistoryAge {
				t.If, t.Do = append(t.If, durable.Condition{Key: r.Key, Revision: r.Revision}), append(t.Do, removal(r.Key))
			}
			seen.last, seen.saved = r.Revision, timestampOf(r)
		}
		if err := a.store.removeUnchanged(t); err != nil {
			return err
		}
	}
	return nil
}

// removeUnchanged applies a transaction that has a condition for each write, without those that do not hold.
func (s *store) removeUnchanged(t durable.Txn) error {
	for len(t.Do) > 0 {
		result, err := s.apply(t)
		if err != nil || result.OK {
			return err
		}
		var rest durable.Txn
		for i, current := range result.Current {
			if current.Revision == t.If[i].Revision {
				rest.If, rest.Do = append(rest.If, t.If[i]), append(rest.Do, t.Do[i])
			}
		}
		if len(rest.Do) == len(t.Do) {
			break
		}
		t = rest
	}
	return nil
}
