package engine

import (
	"encoding/binary"
	"errors"
	"math"

	"github.com/cockroachdb/pebble/v2"

	"yr/pkg/durable"
)

// maxKnownClients bounds machine.sequences. A client is a daemon's process, so a cluster has about one for each node.
const maxKnownClients = 1 << 14

// What the state machine remembers of the past, in bounded amounts: history, for
// watches, and answers to named requests, for retries.

// turnHistory ends the young generation of history if it is large enough, and
// forgets the old one.
func (s *step) turnHistory() (bool, error) {
	m := &s.meta
	if m.revision-m.mark < generationRevisions && m.young < s.generation {
		return false, nil
	}
	m.compacted, m.mark, m.young = m.mark, m.revision, 0
	return true, s.batch.DeleteRange(s.keys.history(0, 0), s.keys.history(m.compacted+1, 0), nil)
}

// answered finds what a named request was told before.
func (s *step) answered(r request, out *outcome) (bool, error) {
	if s.meta.tickets > r.seen+keptAnswers {
		// It may have been applied and forgotten since.
		out.err = detail(errForgotten, "the request was first sent %d requests ago, %d are remembered", s.meta.tickets-r.seen, keptAnswers)
		return true, nil
	}
	if highest, err := s.highestSequence(r.client); err != nil || r.sequence > highest {
		return false, err
	}
	a, known, err := load(s.batch, s.keys.answer(r), decodeAnswer)
	if known {
		out.result = durable.Result{OK: a.ok, Revision: a.revision}
	}
	return known, err
}

// highestSequence returns a number that no stored answer of a client exceeds. Nearly every request is above it, and
// so needs no search of the tables, which would pass through all their levels to find nothing.
//
// hot: every named request.
func (s *step) highestSequence(client clientID) (highest uint64, err error) {
	if highest, known := s.sequences[client]; known {
		return highest, nil
	}
	it, err := s.batch.NewIter(&pebble.IterOptions{
		LowerBound: s.keys.answer(request{client: client}),
		UpperBound: append(s.keys.answer(request{client: client, sequence: math.MaxUint64}), 0),
	})
	if err != nil {
		return 0, err
	}
	if it.Last() {
		highest = binary.BigEndian.Uint64(it.Key()[len(it.Key())-8:])
	}
	if err := errors.Join(it.Error(), it.Close()); err != nil {
		return 0, err
	}
	if s.sequences == nil || len(s.sequences) >= maxKnownClients {
		s.sequences = map[clientID]uint64{}
	}
	s.sequences[client] = highest
	return highest, nil
}

func (s *step) remember(r request, out *outcome) error {
	if highest, known := s.sequences[r.client]; known && r.sequence > highest {
		s.sequences[r.client] = r.sequence
	}
	ticket := s.meta.tickets
	s.meta.tickets++
	a := answer{ok: out.result.OK, revision: out.result.Revision}
	key := s.keys.answer(r)
	if err := s.batch.Set(key, a.encode(), nil); err != nil {
		return err
	}
	if err := s.batch.Set(s.keys.ticket(ticket), rest(key), nil); err != nil {
		return err
	}
	// A step more than keptAnswers is kept, so that the oldest one promised is there.
	if ticket%ticketStep != 0 || ticket < keptAnswers+2*ticketStep {
		return nil
	}
	return s.forget(ticket-keptAnswers-2*ticketStep, ticket-keptAnswers-ticketStep)
}

// forget drops the answers of tickets from <= ticket < to.
func (s *step) forget(from, to uint64) error {
	lower, upper := s.keys.ticket(from), s.keys.ticket(to)
	err := scan(s.batch, lower, upper, func(_, value []byte) (bool, error) {
		return true, s.batch.Delete(append(s.keys.table(tableAnswer), value...), nil)
	})
	if err != nil {
		return err
	}
	return s.batch.DeleteRange(lower, upper, nil)
}
