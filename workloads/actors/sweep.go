package actors

import (
	"time"

	"yr/pkg/durable"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Retention of revisions. A save estimates the history's size from the current state, and reads nothing. A periodic sweep applies the
// limits exactly, and also covers inactive actors.

const (
	minRevisions  = 10 // kept regardless of their size
	firstSweep    = 10 * time.Minute
	sweepInterval = 6 * time.Hour
)

// revisionLimit returns how many revisions of the given size an actor keeps.
func (a *Actors) revisionLimit(size int) uint64 {
	return uint64(min(a.opt.Revisions, max(minRevisions, a.opt.HistoryBytes/(size+1)))) //nolint:gosec // positive
}

// sweep periodically prunes all histories, if this node is the member chosen for that.
func (a *Actors) sweep() {
	interval := min(sweepInterval, max(a.opt.HistoryAge/4, time.Second))
	due := a.opt.Now().Add(min(firstSweep, interval))
	for retry.Sleep(a.accepting, min(time.Minute, interval)) {
		now := a.opt.Now()
		if left := due.Sub(now); left > 0 && left <= interval { // more is left after a clock was set back
			continue
		}
		due = now.Add(interval)
		if m := a.catalog.Load().pickMember(statesPrefix); m == nil || m.Node != a.opt.Node {
			continue
		}
		if err := a.prune(now); err != nil && !a.Stopping() {
			a.opt.Log.Warn().Err(err).Msg("old revisions of actors stay until the next sweep")
		}
	}
}

// historyStats accumulates one actor's revisions during a scan, newest first.
type historyStats struct {
	yr.Actor
	count, bytes int
	last         durable.Revision // the record revision of the previous entry
	saved        time.Time        // the timestamp of the previous entry
}

// prune removes revisions beyond HistoryBytes or HistoryAge. It always keeps an actor's newest revision.
func (a *Actors) prune(now time.Time) error {
	var seen historyStats
	for page, err := range a.store.pages(statesPrefix, "") {
		if err != nil || !retry.Sleep(a.accepting, retryDelay) { // throttled in favor of calls
			return err
		}
		var t durable.Txn
		for _, r := range page.Records {
			// A record that is newer than its predecessor belongs to an actor that was deleted and recreated.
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

// removeUnchanged applies a transaction with one condition per write, dropping the writes whose condition fails.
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
