package data

import (
	"time"

	"yr/agent/values"
	"yr/pkg/wire"
	"yr/pkg/yr"
)

// What this node counts of keys and streams. Guarded by System.mu.

// keyCounts are totals since the daemon began.
type keyCounts struct {
	written, deleted, hits, misses uint64
	latency                        [len(keyOperations)]yr.Latency
	tierHits                       [values.Tiers]uint64

	restored, notRestored, damaged uint64 // of the keys that were saved at the last stop
}

// keyOperations are the kinds of questions whose latency is told apart.
var keyOperations = [...]string{"set", "get", "names"}

const namesOperation = 2

// keyQuestion is one that is not answered yet.
type keyQuestion struct {
	operation int // index of keyOperations
	since     time.Time
}

// keysAsked notes a question about keys.
//
// hot: once per question.
func (s *Session[W]) keysAsked(h wire.Header, body []byte) {
	q := keyQuestion{since: s.d.now}
	switch h.Type { //nolint:exhaustive // others are rare
	case wire.KeySetType:
		if head, _, err := wire.DecodeKeySet(body); err == nil {
			s.d.keyState.counts.written += uint64(head.N) //nolint:gosec // not negative
		}
	case wire.KeyGetType:
		q.operation = 1
	case wire.KeyNamesType:
		q.operation = namesOperation
		if what, _, n, _, err := wire.DecodeKeyAsked(body); err == nil && what == wire.KeyDelete {
			s.d.keyState.counts.deleted += uint64(n) //nolint:gosec // not negative
		}
	default:
		return
	}
	s.keysPending(h.Corr, q)
}

func (s *Session[W]) keysPending(corr uint64, q keyQuestion) {
	if s.requests == nil {
		s.requests = make(map[uint64]keyQuestion)
	}
	s.requests[corr] = q
}

// keysAnswered measures how long the question took, as its session sees it.
//
// hot: once per question.
func (s *Session[W]) keysAnswered(corr uint64) {
	q, ok := s.requests[corr]
	if !ok {
		return
	}
	delete(s.requests, corr)
	s.d.keyState.counts.latency[q.operation].Add(s.d.opt.Now().Sub(q.since))
}

// keysRead counts what an answer has and what it lacks.
//
// hot: every read of keys.
func (s *Session[W]) keysRead(corr uint64, list []values.Value[W]) {
	c := &s.d.keyState.counts
	for i := range list {
		if list[i].Code == yr.OK {
			c.hits++
			c.tierHits[list[i].Tier]++
		} else if list[i].Code != yr.StoreFull { // a refused batch is repeated in parts
			c.misses++
		}
	}
	s.keysAnswered(corr)
}

// Counters are sizes and totals by name.
func (d *System[W]) Counters() map[string]uint64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	c, k, f := &d.keyState.counts, &d.keyState, d.streams.Flow()
	return map[string]uint64{
		"keys": uint64(max(0, k.AtHome(k.table.Len))), "keys_table_bytes": k.table.Stats().Segments,
		"keys_written_total": c.written, "keys_deleted_total": c.deleted, "keys_hits_total": c.hits, "keys_misses_total": c.misses,
		"keys_evicted_total": k.Stats().Evicted + k.Stats().EvictedFromDisk, "keys_second_level_reads_total": k.Stats().Reloaded,
		"key_slots_lost_total": k.Losses().Slots, "key_values_lost_total": k.Losses().Values,
		"key_values_awaiting_holder": k.Losses().AwaitingHolder,

		"keys_memory_hits_total": c.tierHits[values.InMemory], "keys_disk_hits_total": c.tierHits[values.OnLocalDisk],
		"keys_remote_hits_total": c.tierHits[values.OnOtherNode], "keys_second_level_hits_total": c.tierHits[values.InSecondLevel],
		"keys_memory_evicted_total": k.Stats().Evicted, "keys_disk_evicted_total": k.Stats().EvictedFromDisk,
		"keys_restored_total": c.restored, "keys_not_restored_total": c.notRestored, "keys_restore_damaged_total": c.damaged,

		"streams":                         uint64(d.streams.Len()), //nolint:gosec // not negative
		"streams_elements_received_total": f.In.N, "streams_received_bytes_total": f.In.Bytes,
		"streams_elements_delivered_total": f.Out.N, "streams_delivered_bytes_total": f.Out.Bytes,
		"streams_elements_dropped_total": f.Dropped.N, "streams_dropped_bytes_total": f.Dropped.Bytes,
	}
}

// KeyLosses returns the losses that this daemon has learned of.
func (d *System[W]) KeyLosses() yr.KeyLosses {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.keyState.Losses()
}

// KeyLatencies says how long questions about keys took, by kind.
func (d *System[W]) KeyLatencies() map[string]yr.Latency {
	d.mu.Lock()
	defer d.mu.Unlock()
	all := make(map[string]yr.Latency, len(keyOperations))
	for i, name := range keyOperations {
		all[name] = d.keyState.counts.latency[i]
	}
	return all
}
