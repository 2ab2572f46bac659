package scheduler

// Which rules keep a request from how many nodes, for people.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"yr/pkg/suggest"
	"yr/pkg/yr"
)

// mismatches are the nodes that a request's rules allow, and a line for each class of
// rules that excludes others.
func (s *State) mismatches(r *Request) (allowed set, lines string) {
	allowed = s.every()
	for _, class := range classes {
		before := allowed.len()
		s.limit(allowed, r, class)
		lost := before - allowed.len()
		if lost == 0 {
			continue
		}
		var asked, hints []string
		for i := range r.Affinities {
			if a := &r.Affinities[i]; class(r, a) {
				asked = append(asked, a.String())
				hints = append(hints, s.hints(a)...)
			}
		}
		lines += fmt.Sprintf("\n\t%s, label mismatch: it needs %s", units(lost), strings.Join(asked, " or "))
		if len(hints) > 0 {
			lines += " (" + strings.Join(hints, "; ") + ")"
		}
	}
	return allowed, lines
}

// String says what a node has to be like: "a node with zone=east|west and ssd".
func (a *Affinity) String() string {
	conditions := make([]string, len(a.Conditions))
	for i, c := range a.Conditions {
		conditions[i] = c.String()
	}
	what := strings.Join(conditions, " and ")
	if what == "" {
		what = "any labels"
	}
	switch {
	case a.Kind == OfNode && !a.Type.anti():
		return "a node with " + what
	case a.Kind == OfNode:
		return "a node without " + what
	case !a.Type.anti():
		return "a node where instances have " + what
	}
	return "a node where no instance has " + what
}

func (c Condition) String() string {
	switch c.Op {
	case In:
		return c.Label + "=" + strings.Join(c.Values, "|")
	case NotIn:
		return c.Label + "!=" + strings.Join(c.Values, "|")
	case Exists:
		return c.Label
	case NotExists:
		return "no " + c.Label
	case FewerThan:
		return c.Label + " fewer than " + strings.Join(c.Values, "|") + " times"
	}
	return "anything"
}

// hints name the nearest labels that there are, where a rule asks for one that nobody has.
func (s *State) hints(a *Affinity) (hints []string) {
	if a.Type.anti() {
		return nil
	}
	for _, c := range a.Conditions {
		if c.Op != In && c.Op != Exists || s.holding(c, a.Kind).len() > 0 {
			continue
		}
		all := s.labels(a.Kind)
		if a.Kind == OfNode && c.Label == yr.RuntimeLabel {
			hints = append(hints, runtimeHint(c, all))
			continue
		}
		switch k := all[c.Label]; {
		case k != nil:
			hints = append(hints, "there is "+nearestValues(c, k))
		case a.Kind == OfInstances:
			hints = append(hints, "no instance has "+c.Label+" now")
		default:
			hints = append(hints, "no node has "+c.Label)
		}
		if near, ok := suggest.Nearest(c.Label, slices.Values(slices.Sorted(maps.Keys(all)))); ok && near != c.Label {
			hints[len(hints)-1] += ", did you mean " + near + "?"
		}
	}
	return hints
}

// runtimeHint says why no node can run a container, and what to do.
func runtimeHint(c Condition, all postings) string {
	if k := all[yr.RuntimeLabel]; k != nil && len(k.values) > 0 {
		offered, asked := slices.Sorted(maps.Keys(k.values)), strings.Join(c.Values, " ")
		hint := fmt.Sprintf("no node has the runtime %s; pass runtime='%s'", asked, offered[0])
		if slices.Contains([]string{"runc", "crun", "runsc"}, asked) {
			hint += ", or run `sudo apt-get install " + asked + "` and restart the node"
		}
		return hint
	}
	reasons := []string{"run `yr doctor` on a node"}
	if k := all[yr.NoRuntimeLabel]; k != nil {
		reasons = slices.Sorted(maps.Keys(k.values))
	}
	return "no node can run containers: " + strings.Join(reasons[:min(len(reasons), maxValues)], "; on another node, ")
}

// maxValues bounds how many values of a label are named.
const maxValues = 3

// nearestValues are some of a label's values, the one that is spelled most like what was
// asked for first.
func nearestValues(c Condition, k *keyed) string {
	known := slices.Sorted(maps.Keys(k.values))
	for _, asked := range c.Values {
		if near, ok := suggest.Nearest(asked, slices.Values(known)); ok {
			at := slices.Index(known, near)
			known = slices.Insert(slices.Delete(known, at, at+1), 0, near)
			break
		}
	}
	var named []string
	for _, v := range known[:min(len(known), maxValues)] {
		named = append(named, c.Label+"="+v)
	}
	if more := len(known) - maxValues; more > 0 {
		named = append(named, fmt.Sprintf("%d others", more))
	}
	return strings.Join(named, ", ")
}

// labels are all that nodes or their instances have.
func (s *State) labels(kind Kind) postings {
	x := s.index
	if x == nil {
		c := NewCluster()
		for i := range s.Nodes {
			c.Add(s.Nodes[i])
		}
		x = c.state.index
	}
	if kind == OfNode {
		return x.labels
	}
	return x.running
}
