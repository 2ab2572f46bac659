package scheduler

// Why a request was not placed, for people. The words are openYuanrong's, because
// people search for them; the numbers in brackets are ours.

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"yr/pkg/yr"
)

// shortage is what one node lacks.
type shortage struct {
	name string // of the resource; empty: text says all
	text string
	rank int // the node's worst shortage is its reason
}

// Shortages from the one that a release can cure to the one that nothing can.
const (
	notEnough = iota
	outOfCapacity
	notFound
	other
)

var shortageText = [...]string{notEnough: "Not Enough", outOfCapacity: "Out Of Capacity", notFound: "Not Found"}

// refuse explains a request for which no node has room now.
func refuse(s *State, n *need, r *Request) Plan {
	if len(s.Nodes) == 0 {
		return Plan{Verdict: Wait, Code: yr.ResourceNotEnough, Reason: "no node has joined the cluster yet"}
	}
	lasting := r.ever()
	ever := s.allowed(&lasting)
	allowed, mismatches := s.mismatches(r)
	if n.group != "" {
		return refuseBundle(s, n, allowed, ever, mismatches)
	}
	possible := false
	for i := range ever.from(0) {
		if _, possible = holds(&s.Nodes[i], n, true); possible {
			break
		}
	}
	var tallies []tally // in the order of the first node of each
	for i := range allowed.from(0) {
		short := s.lacks(i, n)
		at := slices.IndexFunc(tallies, func(t tally) bool { return t.shortage == short })
		if at < 0 {
			at, tallies = len(tallies), append(tallies, tally{shortage: short})
		}
		tallies[at].nodes++
	}
	reasons := noRoom + mismatches + listReasons(s, n, allowed, tallies)
	switch {
	case possible:
		return Plan{Verdict: Wait, Code: yr.ResourceNotEnough, Reason: reasons}
	case ever.len() == 0:
		reasons = "no node can ever take this: " + reasons
	default:
		reasons = "no node can ever hold " + impossible(s, n) + ": " + reasons
	}
	return Plan{Verdict: Never, Code: yr.ResourceConfigError, Reason: "invalid resource parameter: " + reasons}
}

// tally is how many nodes lack the same.
type tally struct {
	shortage
	nodes int
}

const noRoom = "no available resource that meets the request requirements, The reasons are as follows:"

// lacks is the reason why a node that the rules allow does not take the request.
func (s *State) lacks(i int, n *need) shortage {
	node := &s.Nodes[i]
	worst := shortage{rank: -1}
	consider := func(name string, rank int) {
		if rank > worst.rank {
			worst = shortage{name, shortageText[rank], rank}
		}
	}
	for _, a := range n.amounts {
		if free, total := s.amount(i, a.name); free < a.value {
			consider(a.name, grade(total, a.value))
		}
	}
	for i := range n.devices {
		d := &n.devices[i]
		switch {
		case !d.known(node.Devices):
			consider(d.key, notFound)
		case !d.enough(node.Devices, true):
			consider(d.key, outOfCapacity)
		case !d.enough(node.Devices, false):
			consider(d.key, notEnough)
		}
	}
	switch {
	case worst.rank < 0 && node.Cordoned:
		return shortage{text: "cordoned", rank: other}
	case worst.rank < 0: // requests for cards that are possible one by one and not together
		return shortage{text: "devices: Not Enough together", rank: other}
	}
	return worst
}

// in says what is short on one node, and how much of it is there.
func (short shortage) in(s *State, i int, n *need) string {
	if short.name == "" {
		return short.text
	}
	asked, free, capacity := s.asked(i, n, short.name)
	return fmt.Sprintf("%s: %s (asked for %s; free are %s of %s)", short.name, short.text, asked, max(free, 0), capacity)
}

func grade(capacity, asked yr.Milli) int {
	switch {
	case capacity == 0:
		return notFound
	case capacity < asked:
		return outOfCapacity
	}
	return notEnough
}

func listReasons(s *State, n *need, allowed set, tallies []tally) string {
	var b strings.Builder
	for _, t := range tallies {
		b.WriteString("\n\t" + units(t.nodes) + ", ")
		if t.name == "" {
			b.WriteString(t.text)
			continue
		}
		fmt.Fprintf(&b, "%s: %s", t.name, t.text)
		if t.rank == notEnough {
			b.WriteString(inUse(s, n, allowed, t.name))
		}
	}
	return b.String()
}

func units(count int) string {
	if count == 1 {
		return "1 unit"
	}
	return strconv.Itoa(count) + " units"
}

// inUse says where most of a short resource is left, and how much of it is in use.
func inUse(s *State, n *need, allowed set, name string) string {
	var where yr.Node
	var asked, left, capacity yr.Milli
	for i := range allowed.from(0) {
		if s.Nodes[i].Cordoned {
			continue
		}
		need, free, all := s.asked(i, n, name)
		if where == "" || free > left {
			where, asked, left, capacity = s.Nodes[i].ID, need, free, all
		}
	}
	if where == "" {
		return ""
	}
	return fmt.Sprintf(" (asked for %s; most is free on %s: %s of %s, %s in use)", asked, where, max(left, 0), capacity, capacity-left)
}

// amount is what is free on a node of a resource, and there in all.
func (s *State) amount(i int, name string) (free, total yr.Milli) {
	if s.index != nil {
		if c := s.index.column(name); c != nil {
			return c.free[i], c.total[i]
		}
	}
	return s.Nodes[i].Available[name], s.Nodes[i].Capacity[name]
}

// asked is what is asked for, free and there in all of a resource or of cards on a node.
func (s *State) asked(i int, n *need, name string) (asked, free, capacity yr.Milli) {
	node := &s.Nodes[i]
	for _, a := range n.amounts {
		if a.name == name {
			free, capacity = s.amount(i, name)
			return a.value, free, capacity
		}
	}
	for i := range n.devices {
		if d := &n.devices[i]; d.key == name {
			asked = d.count
			for j := range node.Devices {
				if !d.first(node.Devices, j) {
					continue
				}
				if f, c := d.cardsOf(node, node.Devices[j].Model); c > capacity {
					free, capacity = f, c
				}
			}
		}
	}
	return asked, free, capacity
}

func (d *deviceNeed) cardsOf(node *Node, model string) (free, capacity yr.Milli) {
	for i := range node.Devices {
		if d.of(&node.Devices[i], model) {
			free += node.Devices[i].Free
			capacity += node.Devices[i].size()
		}
	}
	return free, capacity
}

// impossible names what no empty node has enough of; if each is there somewhere,
// all of it together.
func impossible(s *State, n *need) string {
	var parts, all []string
	consider := func(name string, asked yr.Milli, enough func(*Node) bool) {
		text := name + "=" + asked.String()
		all = append(all, text)
		largest := yr.Milli(0)
		for i := range s.Nodes {
			if enough(&s.Nodes[i]) {
				return
			}
			_, _, capacity := s.asked(i, n, name)
			largest = max(largest, capacity)
		}
		switch {
		case largest == 0 && strings.HasPrefix(name, "GPU"):
			parts = append(parts, text+" (no node has "+name+"; a node offers its cards as GPU/<model>/count, "+
				"if it was started with --gpus or -s function_agent.args.gpu_collection_enable=true)")
		case largest == 0:
			parts = append(parts, text+" (no node has "+name+")")
		default:
			parts = append(parts, fmt.Sprintf("%s (largest node has %s=%s)", text, name, largest))
		}
	}
	for _, a := range n.amounts {
		consider(a.name, a.value, func(node *Node) bool { return node.Capacity[a.name] >= a.value })
	}
	for i := range n.devices {
		d := &n.devices[i]
		consider(d.key, d.count, func(node *Node) bool { return d.enough(node.Devices, true) })
	}
	if len(parts) > 0 {
		return strings.Join(parts, ", ")
	}
	return strings.Join(all, " ") + " (each is there, but not together on one node with the labels asked for)"
}

// message is the text of an error made here, without the operation.
func message(err error) string {
	var e *yr.Error
	if errors.As(err, &e) {
		return e.Msg
	}
	return err.Error()
}
