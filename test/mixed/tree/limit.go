// This file reduces a drawn program to what the product offers, what has one right outcome, and what takes seconds.

package tree

import "slices"

// Limits for one step, over all copies of the work that it is inside of.
const (
	maxBytes    = 180 * MB
	maxElements = 6 * MB
	maxPauseMS  = 6000
	maxValues   = 400
	maxParents  = 16 // copies of work that has steps
)

// traits are the facts about a kind of work that drawing and the interpreter need.
type traits struct {
	cpu, memory  int // its default reservation
	maxCopies    int
	maxValue     int  // docs/limits.md, less room for encodings
	reserves     bool // each step can choose its reservation
	places       bool // it can prefer a node
	takesObject  bool
	retries      bool
	cancels      bool
	stays        bool // it has a process of its own, which may stay busy
	usesRequests bool // its values pass through the daemon, and for tasks and actors also through the masters' disks
	// waitIsHidden is true if its starter waits through HTTP or a command, of which the starter's node does not know.
	waitIsHidden bool
}

var traitsOf = map[Kind]traits{
	Call: {
		cpu: 500, memory: 500, maxCopies: 3000, maxValue: maxBytes,
		reserves: true, places: true, takesObject: true, retries: true, cancels: true, stays: true,
	},
	Instance: {
		cpu: 500, memory: 500, maxCopies: 3000, maxValue: maxBytes,
		reserves: true, places: true, takesObject: true, retries: true, stays: true,
	},
	Task: {
		cpu: 500, memory: 128, maxCopies: 200, maxValue: 7 * MB,
		reserves: true, takesObject: true, retries: true, cancels: true, usesRequests: true,
	},
	Actor:   {cpu: 300, memory: 128, maxCopies: 100, maxValue: 5 * MB, usesRequests: true},
	Service: {cpu: 300, memory: 128, maxCopies: 50, maxValue: 5 * MB, usesRequests: true, waitIsHidden: true},
	Job: {
		cpu: 300, memory: 128, maxCopies: 8, maxValue: 4 * MB,
		reserves: true, cancels: true, stays: true, waitIsHidden: true,
	},
	Thread: {maxCopies: 8, maxValue: maxBytes},
	Driver: {maxCopies: 3, maxValue: 1, places: true, stays: true},
}

// singleNodeFaults are those that need no second node.
var singleNodeFaults = []string{"crash", "pause", "starve"}

// limits are those of one program.
type limits struct {
	Cluster
	bytes int // for one step
	input int // for one input
}

func limit(p Program) Program {
	c := &p.Cluster
	c.Home = min(c.Home, c.MoreNodes)
	c.ThreeMasters = c.ThreeMasters && c.Nodes() == 3
	l := limits{*c, maxBytes, maxBytes}
	if p.Fills() { // Its store must be small, and its keys must not fill the disk too.
		l.bytes, c.Store, c.SpillsKeys = maxBytes/16, Barely, false
		l.input = 60 * KB // A larger one would be refused, and its work would never start.
	}
	l.limitSteps(p.Steps, 1, true)
	return p
}

// limitSteps limits steps that run so many times, possibly at once.
func (l limits) limitSteps(steps []Step, times int, inFirstDriver bool) {
	for _, s := range steps {
		switch {
		case s.Start != nil:
			l.limitWork(s.Start, times, inFirstDriver)
		case s.Hold != nil:
			l.limitData(s.Hold, times)
		case s.Fault != nil:
			if l.Nodes() == 1 && !slices.Contains(singleNodeFaults, s.Fault.Name) {
				s.Fault.Name = "crash"
			}
			s.Fault.Awaited = s.Fault.Awaited && s.Fault.Name != "drain" // A drain waits for the program.
		}
	}
}

func (l limits) limitData(d *Data, times int) {
	if d.Fills = d.Fills && times == 1; d.Fills {
		*d = Data{Fills: true, Form: d.Form}
		if d.Form != Objects && d.Form != Views { // These would be spilled or evicted without end.
			d.Form = Keys
		} else {
			d.Form = Views
		}
		return
	}
	budget := l.bytes
	if d.Form != Objects && d.Form != Cache {
		budget /= 8 // It is written to the masters' disks, or makes the store so large that nothing else fills it.
	}
	d.Size = min(d.Size, budget/times)
	d.MoreValues = min(d.MoreValues, max(1, min(maxValues, budget/max(d.Size, 1))/times)-1)
}

func (l limits) limitWork(w *Work, times int, inFirstDriver bool) {
	if w.Kind == Driver && !inFirstDriver || times > traitsOf[w.Kind].maxCopies {
		w.Kind = Call
	}
	kind := traitsOf[w.Kind]
	w.Tenant = when(w.Kind == Driver, w.Tenant)
	w.Node = when(kind.places && l.Nodes() > 1, min(w.Node, l.Nodes()))
	w.CPU, w.Memory = when(kind.reserves, w.CPU), when(kind.reserves, w.Memory)
	w.Retries = when(kind.retries, w.Retries)
	if w.Via == Object && !kind.takesObject || w.Kind == Job || w.Kind == Driver {
		w.Via = Argument
	}

	// The starter's wait for work that stays is hidden from its node, so only one starter at a time may wait like that.
	if w.Stays = when(kind.stays && times == 1, w.Stays); w.Stays != Returns {
		w.MoreCopies, w.MoreStages, w.Failures, w.Cancelled = 0, 0, 0, false
	}
	if w.Cancelled = w.Cancelled && kind.cancels; w.Cancelled {
		w.MoreStages, w.Failures, w.Elements, w.Steps = 0, 0, 0, nil
		w.MoreCopies = min(w.MoreCopies, maxParents) // Each that has begun costs a worker.
	}
	limitCopies(w, times)
	runs := times * w.copies() * w.stages()

	// A process that ends takes other actors and requests with it, and all tasks of its batch.
	exitIsAlone := w.Kind == Call || w.Kind == Instance || w.Kind == Task && runs == 1
	w.Exits = w.Exits && w.Failures > 0 && exitIsAlone

	budget := l.bytes
	if kind.usesRequests || w.Via == Key {
		budget /= 8
	}
	w.Input = when(w.Kind != Job && w.Kind != Driver, min(w.Input, l.input, kind.maxValue, budget/runs))
	w.Output = when(w.Kind != Driver, min(w.Output, kind.maxValue, budget/runs))
	w.Views = w.Views && (w.Kind == Call || w.Kind == Instance) && max(w.Input, w.Output) > 0
	if w.PauseMS*runs > maxPauseMS {
		w.PauseMS = maxPauseMS / runs / 10 * 10
	}
	w.Computes = w.Computes && w.PauseMS > 0 && !w.Cancelled
	// A stream belongs to one tenant.
	w.Elements = when(runs <= maxParents && w.Kind != Driver, min(w.Elements, maxElements/runs/max(w.ElementSize, KB)))
	w.ElementSize = when(w.Elements > 0, w.ElementSize)
	l.limitSteps(w.Steps, runs, false)
}

// limitCopies leaves a large burst without steps and stages.
func limitCopies(w *Work, times int) {
	most := traitsOf[w.Kind].maxCopies
	w.MoreStages = when(w.Kind == Call, w.MoreStages)
	if w.copies() > 2*maxParents && most > 2*maxParents {
		w.Steps, w.MoreStages = nil, 0
	}
	if len(w.Steps) > 0 {
		most, w.MoreStages = min(most, maxParents), 0
	}
	w.MoreCopies = min(w.MoreCopies, max(1, most/times)-1)
}
