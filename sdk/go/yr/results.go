package yr

// A worker's recent results, which it repeats for a restarted daemon so that their calls need not run again.

import (
	"cmp"
	"maps"
	"slices"

	"yr/pkg/wire"
	core "yr/pkg/yr"
)

const (
	maxUnanswered = 1024 // tasks that the daemon sends ahead
	// A generation is full with so many results or bytes. The bytes cover a generator's window of inline items.
	generationResults = 4096
	generationBytes   = window * wire.MaxInlineResult
)

// recentResults keeps two generations of inline results, and those in shared memory until their place is freed.
type recentResults struct {
	older, newer generation
	placed       map[core.Place]keptFrame // by places without their length
	sequence     uint64                   // counts the frames

	finished      [maxUnanswered]core.ID // a ring; these calls never run again, even if their results are dropped
	finishedCount int
}

type generation struct {
	bytes  []byte
	frames []keptFrame
}

type keptFrame struct {
	sequence uint64
	bytes    []byte
}

// addResult returns the RESULT frame of a task, which has at most one value.
//
// hot: once per call.
func (r *recentResults) addResult(t *task, values []wire.Value) []byte {
	r.finished[r.finishedCount%maxUnanswered] = t.ID
	r.finishedCount++
	var place core.Place
	if len(values) > 0 {
		place = values[0].Place
	}
	return r.add(place, func(dst []byte) []byte { return wire.AppendResult(dst, t.delivery, t.ID, values) })
}

// add keeps and returns a frame. The place of an inline value is zero.
func (r *recentResults) add(place core.Place, appendFrame func(dst []byte) []byte) []byte {
	r.sequence++
	if place.Length == 0 {
		start := len(r.newer.bytes)
		r.newer.bytes = appendFrame(r.newer.bytes)
		r.newer.frames = append(r.newer.frames, keptFrame{r.sequence, r.newer.bytes[start:]})
		return r.newer.bytes[start:]
	}
	if r.placed == nil {
		r.placed = map[core.Place]keptFrame{}
	}
	place.Length = 0
	r.placed[place] = keptFrame{r.sequence, appendFrame(nil)}
	return r.placed[place].bytes
}

func (r *recentResults) trim() {
	if len(r.newer.frames) >= generationResults || len(r.newer.bytes) >= generationBytes {
		clear(r.older.frames)
		r.older, r.newer = r.newer, generation{r.older.bytes[:0], r.older.frames[:0]}
	}
}

// frames returns all kept frames in their original order, which matters for the items of generators.
func (r *recentResults) frames() (all []byte) {
	kept := slices.AppendSeq(slices.Concat(r.older.frames, r.newer.frames), maps.Values(r.placed))
	slices.SortFunc(kept, func(a, b keptFrame) int { return cmp.Compare(a.sequence, b.sequence) })
	for _, frame := range kept {
		all = append(all, frame.bytes...)
	}
	return all
}

func (r *recentResults) finishedCalls() (ids [][]byte) {
	for _, id := range r.finished[:min(r.finishedCount, maxUnanswered)] {
		ids = append(ids, id[:])
	}
	return ids
}
