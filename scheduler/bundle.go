package scheduler

// Resource groups. A bundle is a part of a node that is reserved under names of its
// own: "CPU@<group>/<index>" instead of "CPU". So what runs in it is placed, counted
// and reported like anything else, and cannot take what others have.

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"yr/pkg/yr"
)

// AnyBundle lets the scheduler choose among the bundles of a request's group.
const AnyBundle = -1

// BundleName is what stands after the '@' in the names of a bundle's resources.
func BundleName(group string, index int) string { return group + "/" + strconv.Itoa(index) }

// Reserved is need under the names that it has in a bundle.
func Reserved(need yr.Resources, group string, index int) yr.Resources {
	bundle := BundleName(group, index)
	r := make(yr.Resources, len(need))
	for name, amount := range need {
		r[reserved(name, bundle)] = amount
	}
	return r
}

func reserved(name, bundle string) string {
	if bundle == "" {
		return name
	}
	return name + "@" + bundle
}

// Reserve takes what a plan says, as Take does, and offers it again as a bundle.
// Release undoes it, when nothing runs there any more.
func (n *Node) Reserve(p Plan, group string, index int) {
	n.Take(p)
	offer := Reserved(p.Take, group, index)
	n.Capacity = n.Capacity.Clone() // others may have it too
	n.Capacity.Add(offer)
	n.Available.Add(offer)
	for _, c := range p.cards {
		c.Bundle = BundleName(group, index)
		if i := slices.IndexFunc(n.Devices, c.same); i >= 0 { // a second share of one card
			n.Devices[i].Free += c.Free
			n.Devices[i].Others -= c.Free
			continue
		}
		c.Others = whole - c.Free
		n.Devices = append(n.Devices, c)
	}
}

// Release is documented at Reserve.
func (n *Node) Release(p Plan, group string, index int) {
	bundle := BundleName(group, index)
	gone := func(name string, _ yr.Milli) bool { return strings.HasSuffix(name, "@"+bundle) }
	n.Capacity = n.Capacity.Clone()
	maps.DeleteFunc(n.Capacity, gone)
	maps.DeleteFunc(n.Available, gone)
	n.Devices = slices.DeleteFunc(n.Devices, func(d Device) bool { return d.Bundle == bundle })
	n.Give(p)
}

// bundles are the numbers of a group's bundles on a node.
func (n *Node) bundles(group string) []int {
	var found []int
	for name := range n.Capacity {
		if _, number, ok := strings.Cut(name, "@"+group+"/"); ok {
			if i, err := strconv.Atoi(number); err == nil {
				found = append(found, i)
			}
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}

// in is the need as it is asked of one bundle.
func (n *need) in(index int) *need {
	bundle := BundleName(n.group, index)
	m := &need{amounts: slices.Clone(n.amounts), devices: slices.Clone(n.devices), bundle: index}
	for i := range m.amounts {
		m.amounts[i].name = reserved(m.amounts[i].name, bundle)
	}
	for i := range m.devices {
		m.devices[i].bundle = bundle
	}
	return m
}

// refuseBundle explains why no bundle takes a request.
func refuseBundle(s *State, n *need, allowed, ever set, mismatches string) Plan {
	what := "resource group " + strconv.Quote(n.group)
	if n.bundle != AnyBundle {
		what = fmt.Sprintf("bundle %d of %s", n.bundle, what)
	}
	possible, found, reasons := false, 0, mismatches
	holders := s.every()
	if s.index != nil {
		s.index.having(holders, "@"+n.group)
	}
	for i := range holders.from(0) {
		node := &s.Nodes[i]
		for _, index := range node.bundles(n.group) {
			if n.bundle != AnyBundle && n.bundle != index {
				continue
			}
			m := n.in(index)
			if ever.has(i) {
				_, ok := holds(node, m, true)
				possible = possible || ok
			}
			found++
			if allowed.has(i) && found <= maxReasons {
				reasons += fmt.Sprintf("\n\tbundle %d on %s, %s", index, node.ID, s.lacks(i, m).in(s, i, m))
			}
		}
	}
	switch {
	case found == 0: // it may be on its way, or its node was lost and it finds another
		return Plan{Verdict: Wait, Code: yr.ResourceNotEnough, Reason: what + " is reserved on no node now"}
	case possible:
		return Plan{Verdict: Wait, Code: yr.ResourceNotEnough, Reason: what + " has no room now:" + reasons}
	}
	return Plan{
		Verdict: Never, Code: yr.ResourceConfigError,
		Reason: "invalid resource parameter: " + what + " can never hold this:" + reasons,
	}
}

// maxReasons bounds how many bundles are listed.
const maxReasons = 16
