package data

// A call that names no write mode takes that of an existing key. The key's home refuses the first attempt and tells
// the mode (agent/keys/mode.go), and this node repeats the call as if it had named that mode.

import (
	"slices"

	"yr/agent/keys"
	"yr/agent/values"
	"yr/pkg/yr"
)

// sourceOf says whether a request has named its mode. MemoryOnly counts as none, because the SDKs send it by default.
func sourceOf(mode yr.WriteMode) keys.ModeSource {
	if mode == yr.MemoryOnly {
		return keys.DefaultMode
	}
	return keys.NamedMode
}

// modeChoice is the mode of an attempt.
type modeChoice struct {
	mode   yr.WriteMode
	source keys.ModeSource
}

// nextChoice returns the mode of the next attempt after an outcome that needs another mode.
func nextChoice(o keys.Outcome, forNewKey yr.WriteMode) modeChoice {
	if mode, exists := o.KeyMode(); exists {
		return modeChoice{mode, keys.FoundMode}
	}
	return modeChoice{forNewKey, keys.DefaultMode}
}

// setPart has the writes of a request that are repeated together.
type setPart struct {
	modeChoice
	indexes []int // in the request
}

// repeatInKeysModes repeats the writes that need another mode, with one request for each mode, and then finishes r.
// It does not wait in between, because no key is bound to their values yet, which makes them look like orphans.
func (r *setRequest[W]) repeatInKeysModes(outcomes []keys.Outcome, err error) {
	var parts []*setPart
	var failed []keys.Outcome
	slices.SortFunc(outcomes, byIndex)
	for _, o := range outcomes {
		choice := modeChoice{r.set.Mode, r.set.ModeSource}
		switch waitsForMemory := o.Code == yr.StoreFull && r.set.Writes[o.Index].Object.IsZero(); {
		case o.NeedsOtherMode():
			choice = nextChoice(o, yr.MemoryOnly)
		case !waitsForMemory:
			failed = append(failed, o)
			continue
		}
		at := slices.IndexFunc(parts, func(p *setPart) bool { return p.modeChoice == choice })
		if at < 0 {
			at, parts = len(parts), append(parts, &setPart{modeChoice: choice})
		}
		parts[at].indexes = append(parts[at].indexes, o.Index)
	}
	pending := len(parts)
	for _, part := range parts {
		r.startPart(part, func(outcomes []keys.Outcome, partErr error) {
			for _, o := range outcomes {
				o.Index = part.indexes[o.Index]
				failed = append(failed, o)
			}
			if hasFirstKey := part.indexes[0] == 0; partErr == nil || hasFirstKey && err != nil {
				err = partErr // a request has an error only if all keys fail, and it is that of the first
			}
			pending--
			if pending == 0 {
				slices.SortFunc(failed, byIndex)
				r.finish(failed, err)
			}
		})
	}
}

func byIndex(a, b keys.Outcome) int { return a.Index - b.Index }

func (r *setRequest[W]) startPart(part *setPart, then func([]keys.Outcome, error)) {
	again := &setRequest[W]{keyCaller: r.keyCaller, first: *r.set, wantsSecondHolder: r.wantsSecondHolder, then: then}
	set, large := &again.first, false
	set.Mode, set.ModeSource, set.Writes = part.mode, part.source, nil
	for _, i := range part.indexes {
		write := r.set.Writes[i]
		set.Writes = append(set.Writes, write)
		if !write.Object.IsZero() {
			large = true
			r.session.d.objects().SetHints(write.Object, values.HintsOf(set.Mode, set.Disk))
		}
	}
	again.start(large)
	if set.TTL > 0 {
		r.session.d.tickBy(r.session.d.now.Add(set.TTL))
	}
}
