// This file draws programs. Each draw is independent of the others, and limit.go then makes the program valid.
// So a smaller draw changes only its own part of the program, which lets rapid shrink it.

package tree

import (
	"slices"

	"pgregory.net/rapid"
)

const maxDepth = 3 // of work inside of work

// thresholds are the sizes at which values take another path: inside a message, in a slab, mapped, in chunks, and so on.
var thresholds = []int{4 * KB, 64 * KB, 128 * KB, 256 * KB, MB, 4 * MB}

// A palette is what one program uses, and uses often. Leaving most features out of each program makes it likely that the
// remaining ones meet, and keeps a frequent failure from hiding a rare one (swarm testing).
type palette struct {
	kinds  []Kind
	forms  []Form
	faults []string
	steps  []string // "hold", "fault", "lock", or empty for a start; repeated by their weights

	size, copies int // most values have this size, and most bursts this many more copies
	depth        int // of work inside of work

	keys, pauses, stages, streams, failures, cancels, stays, fills, reservations, placement bool
}

// Programs draws valid programs. Up to two neighbors start first, and stay with their data until the end.
var Programs = rapid.Custom(func(t *rapid.T) Program {
	palette := drawPalette(t)
	p := Program{Tenant: oneOf(t, "", "shop")}
	p.Steps = rapid.SliceOfN(palette.neighbor(), 0, 2).Draw(t, "neighbors")
	for range 2 { // One list would often be short, and a list with a least length cannot shrink below that.
		p.Steps = append(p.Steps, rapid.SliceOfN(palette.step(1), 0, 4).Draw(t, "steps")...)
	}
	// If all resources were short, the shortest would keep the work from running out of the others.
	short, room := oneOf(t, "nothing", "store", "memory", "store", "cpu", "memory", "store", "all"), oneOf(t, Triple, Barely, Barely, Barely)
	p.Cluster = Cluster{
		MoreNodes:    oneOf(t, 0, 0, 0, 1, 2),
		ThreeMasters: oneIn(t, 4),
		Home:         oneOf(t, 0, 1, 2),
		CPU:          when(short == "cpu" || short == "all", room),
		Memory:       when(short == "memory" || short == "all", room),
		Store:        when(short == "store" || short == "all", room),
		SpillsKeys:   oneIn(t, 4),
	}
	// A step that fills a node meets little work if it comes late, so some programs fill one early.
	// They may store data first, which must then remain readable.
	if filler, fills, data := palette.filler(t), oneIn(t, 8), palette.data(t); fills {
		p.Steps = slices.Insert(p.Steps, 0, filler)
		if !data.Fills && oneIn(t, 2) {
			p.Steps = slices.Insert(p.Steps, 0, Step{Hold: data})
		}
	}
	return limit(p)
}).Filter(func(p Program) bool { return p.Has(func(s Step) bool { return s.Start != nil || s.Hold != nil }) })

// oneOf draws a value. The simplest comes first, and a repeated one is more likely.
func oneOf[V any](t *rapid.T, values ...V) V { return rapid.SampledFrom(values).Draw(t, "") }

// oneIn is true about once in n draws, where n is a power of two. Unlike rapid's numbers, it has no bias.
func oneIn(t *rapid.T, n int) bool {
	all := true
	for ; n > 1; n /= 2 {
		all = rapid.Bool().Draw(t, "") && all
	}
	return all
}

// someOf returns about one in n of the values.
func someOf[V any](t *rapid.T, n int, values ...V) (chosen []V) {
	for _, v := range values {
		if oneIn(t, n) {
			chosen = append(chosen, v)
		}
	}
	return chosen
}

// when returns the value if a feature is on, and otherwise the simplest one.
func when[V any](on bool, value V) (simplest V) {
	if on {
		return value
	}
	return simplest
}

// pick is oneOf for a list that may be empty. Its draw does not depend on the length of the list.
func pick[V any](t *rapid.T, values []V) (simplest V) {
	index := rapid.IntRange(0, 59).Draw(t, "")
	if len(values) == 0 {
		return simplest
	}
	return values[index%len(values)]
}

func drawPalette(t *rapid.T) palette {
	p := palette{
		kinds: append(someOf(t, 2, Call, Call, Instance, Task), someOf(t, 4, Job, Actor, Service, Thread, Driver)...),
		forms: append(someOf(t, 2, Objects, Objects), someOf(t, 4, Durable, Views, Keys, Cache, Replicated)...),
		faults: append([]string{"crash"}, someOf(t, 8,
			"pause", "starve", "drain", "freeze", "cut", "cut-leader", "crash-two", "restart", "power", "outage+crash")...),

		size:   oneOf(t, nearThreshold(t), nearThreshold(t), 8*MB, 20*MB, 48*MB),
		copies: oneOf(t, 0, 2, 7, 15, 15, 199, 2999),

		depth: oneOf(t, 1, 2, 2, maxDepth),

		keys: oneIn(t, 4), pauses: oneIn(t, 2), stages: oneIn(t, 2), streams: oneIn(t, 4), failures: oneIn(t, 4), cancels: oneIn(t, 8),
		stays: oneIn(t, 8), fills: oneIn(t, 8), reservations: oneIn(t, 4), placement: oneIn(t, 2),
	}
	// Retries and restarts exist for faults, so a program with failures also has faults.
	holds, faults, locks := oneIn(t, 2) || p.fills, oneIn(t, 4) || p.failures, oneIn(t, 8)
	p.steps = []string{"", "", when(holds, "hold"), when(faults, "fault"), when(faults, "fault"), when(locks, "lock")}
	return p
}

func nearThreshold(t *rapid.T) int { return oneOf(t, thresholds...) + oneOf(t, -300, -100, 0, 100) }

func (p palette) anySize(t *rapid.T) int {
	return oneOf(t, 0, p.size, p.size, p.size, nearThreshold(t))
}

func (p palette) step(depth int) *rapid.Generator[Step] {
	return rapid.Custom(func(t *rapid.T) Step {
		switch oneOf(t, p.steps...) {
		case "hold":
			return Step{Hold: p.data(t)}
		case "fault":
			return Step{Fault: &Fault{Name: pick(t, p.faults), Seed: oneOf[uint64](t, 0, 1, 2, 3), Awaited: oneIn(t, 2)}}
		case "lock":
			return Step{Lock: true}
		}
		return Step{Start: p.work(t, depth)}
	})
}

func (p palette) neighbor() *rapid.Generator[Step] {
	return rapid.Custom(func(t *rapid.T) Step {
		w := Work{
			Kind: oneOf(t, Call, Instance, Driver, Driver, Job), Stays: oneOf(t, Sleeping, Computing, Paused),
			Tenant: oneOf(t, "", "shop", "lab"), Node: oneOf(t, 0, 1, 2, 3),
		}
		hold := rapid.Custom(func(t *rapid.T) Step { return Step{Hold: p.data(t)} })
		w.Steps = append(rapid.SliceOfN(hold, 0, 2).Draw(t, ""), rapid.SliceOfN(hold, 0, 2).Draw(t, "")...)
		return Step{Start: &w}
	})
}

// filler draws another program, which fills a node and then stays.
func (p palette) filler(t *rapid.T) Step {
	fill := Step{Hold: &Data{Form: pick(t, p.forms), Fills: true}}
	return Step{Start: &Work{Kind: Driver, Stays: Sleeping, Node: oneOf(t, 0, 1, 2, 3), Steps: []Step{fill}}}
}

func (p palette) data(t *rapid.T) *Data {
	size := oneOf(t, p.anySize(t), 4*MB) // Many values of a medium size fill a store most evenly.
	return &Data{Form: pick(t, p.forms), MoreValues: oneOf(t, 0, 3, 19, 199), Size: size, Fills: when(p.fills, oneIn(t, 2))}
}

func (p palette) work(t *rapid.T, depth int) *Work {
	steps := rapid.SliceOfN(p.step(depth+1), 0, 2*(maxDepth-depth)).Draw(t, "steps")
	return &Work{
		Steps: slices.DeleteFunc(steps, func(s Step) bool { return s.Start != nil && depth >= p.depth }),

		Kind:       pick(t, p.kinds),
		MoreCopies: oneOf(t, 0, p.copies, p.copies, when(p.copies > 0, 7)),
		MoreStages: when(p.stages, oneOf(t, 0, 1, 2)),
		Tenant:     oneOf(t, "", "shop", "lab"),
		Node:       when(p.placement, oneOf(t, 0, 1, 2, 3)),
		CPU:        when(p.reservations, oneOf(t, 0, 300, 1000)),
		Memory:     when(p.reservations, oneOf(t, 0, 200, 1000)),

		Input:  p.anySize(t),
		Via:    oneOf(t, Argument, Argument, Object, when(p.keys, Key)),
		Output: p.anySize(t),
		Views:  oneIn(t, 2),

		PauseMS:  when(p.pauses, oneOf(t, 0, 20, 300, 1000)),
		Computes: oneIn(t, 4),

		Elements:    when(p.streams, oneOf(t, 0, 3, 100, 1000)),
		ElementSize: oneOf(t, 0, 4*KB, 60*KB, 70*KB),

		Failures: when(p.failures, oneOf(t, 0, 1, 1, 1, 2)),
		Exits:    oneIn(t, 2),
		Retries:  when(p.failures, oneOf(t, 0, 1, 3, 3)),

		Cancelled: when(p.cancels, oneIn(t, 2)),
		Stays:     when(p.stays, oneOf(t, Returns, Sleeping, Computing, Paused)),
	}
}
