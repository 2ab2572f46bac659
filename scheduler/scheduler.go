// Package scheduler decides where work is placed: a pure function from a snapshot
// of the nodes and a request to a plan and a reason. It does no I/O, takes no
// locks and reads no clock, so that every placement is reproduced by a table row.
//
// Place answers one Request: an amount of resources, rules about labels (Affinity), and
// perhaps a resource group to take it from. PlaceGroup answers several at once, all or
// none: the bundles of a resource group, or a gang. Node.Take and Node.Give carry plans out;
// Node.Reserve turns what a plan takes into a bundle, which offers the same resources
// as "CPU@<group>/<index>", and Node.Release ends it.
package scheduler

import (
	"yr/pkg/yr"
)

// Node is a machine as the scheduler sees it.
type Node struct {
	ID        yr.Node
	Capacity  yr.Resources // of the empty node; cards are counted as "GPU/<model>/count"
	Available yr.Resources // may be negative: a blocked worker lent its CPU and woke up
	Labels    map[string][]string
	Running   map[Label]int // labels of the instances that run here, and how many have each
	Cordoned  bool          // runs what it runs, and gets nothing new
	Devices   []Device
}

// Device is one accelerator card. A node lists neighbouring cards next to each
// other; requests for several cards get neighbours where they can.
type Device struct {
	Type   string // "GPU" or "NPU"
	Model  string
	ID     int      // what CUDA_VISIBLE_DEVICES calls it
	Free   yr.Milli // thousandths of the card, 1000: nobody uses it
	Others yr.Milli // thousandths that are not its bundle's, which has reserved a part of it
	Bundle string   // "<group>/<index>" of the bundle that it is reserved for; empty: anybody's
}

// State is the snapshot that a decision is made on.
type State struct {
	Nodes []Node
	Local yr.Node // where the request came in; tried first

	index *index // of a Cluster; without one each node is asked
}

// Request asks for room for one worker.
type Request struct {
	ID   yr.ID
	Need yr.Resources // "GPU/<regular expression>/count" asks for cards

	Tenant   yr.Tenant
	Priority int

	// Group is a resource group whose bundles the need is taken from, Bundle which of
	// them: 0 to n-1, or AnyBundle. Without a group Bundle means nothing.
	Group  string
	Bundle int

	// Affinities are the rules for where it may go, and rather goes.
	Affinities []Affinity
	// RequiredInOrder prefers nodes that meet an earlier required rule.
	RequiredInOrder bool
	// PreferredInOrder has each preferred rule count more than all after it; else the
	// node that meets the most of them is preferred.
	PreferredInOrder bool
	// PreferredOrFail excludes nodes that meet no preferred rule.
	PreferredOrFail bool

	// Labels are those of the instance that is to be placed: once it is, rules of
	// others see them (Node.Running).
	Labels []Label

	// Relaxed stops the search at this many nodes with room; 0: look at all.
	Relaxed int
}

// Verdict is the kind of answer.
type Verdict int

// Placed comes with a node. Wait means that it fits once something is released
// (code ResourceNotEnough). Never means that it fits on no node even if empty, or
// that the request makes no sense (ResourceConfigError, ParamInvalid).
const (
	Placed Verdict = iota
	Wait
	Never
)

func (v Verdict) String() string { return [...]string{"placed", "wait", "never"}[v] }

// Plan is the answer to a request.
type Plan struct {
	Verdict Verdict
	Node    yr.Node
	Take    yr.Resources     // to subtract from the node's Available
	Devices map[string][]int // cards to use, by their resource name, "GPU/<model>/count"
	Bundle  int              // that it is taken from, if the request names a resource group
	Labels  []Label          // the request's

	Code   yr.Code   // why it was not placed
	Reason string    // the same for people
	Growth yr.Growth // set by the leader

	cards []Device // Free is the share that is taken
}

// Take applies a plan to its node; Give undoes it.
func (n *Node) Take(p Plan) { n.apply(p, 1) }

// Give is documented at Take.
func (n *Node) Give(p Plan) { n.apply(p, -1) }

func (n *Node) apply(p Plan, sign int) {
	for name, amount := range p.Take {
		n.Available[name] -= yr.Milli(sign) * amount
	}
	for _, c := range p.cards {
		for i := range n.Devices {
			if d := &n.Devices[i]; d.same(c) {
				d.Free -= yr.Milli(sign) * c.Free
			}
		}
	}
	if len(p.Labels) > 0 && n.Running == nil {
		n.Running = make(map[Label]int)
	}
	for _, l := range p.Labels {
		if n.Running[l] += sign; n.Running[l] <= 0 {
			delete(n.Running, l)
		}
	}
}

// size is what is free of it when nobody uses it.
func (d Device) size() yr.Milli { return whole - d.Others }

func (d Device) same(o Device) bool {
	return d.ID == o.ID && d.Type == o.Type && d.Model == o.Model && d.Bundle == o.Bundle
}

// Empty is the node as it would be if nothing ran there. Bundles stay reserved.
func (n *Node) Empty() Node {
	e := *n
	e.Available, e.Running = n.Capacity, nil
	e.Devices = make([]Device, len(n.Devices))
	for i, d := range n.Devices {
		d.Free = d.size()
		e.Devices[i] = d
	}
	return e
}
