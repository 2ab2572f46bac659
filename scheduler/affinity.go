package scheduler

// Rules about where work goes. They are asked of all nodes at once: the nodes that
// meet a rule are a set, and what a request allows is what is left of the sets.

import (
	"slices"
	"strconv"
	"strings"
)

// Affinity is a rule about the labels of a node, or of the instances that run there.
// A node meets it if all conditions hold; of an anti rule, if they do not all hold.
//
// Required rules of one kind and type are alternatives: a node has to meet one of
// each. To keep away from two things, put two conditions (NotExists, NotIn) into one
// required rule. Preferred rules choose among the nodes that are left: each in turn
// narrows the choice to those that meet it, if any of them has room.
type Affinity struct {
	Kind       Kind
	Type       AffinityType
	Conditions []Condition
}

// Kind says whose labels a rule is about. Its numbers, and those of AffinityType and
// Operator, are the ones of Options in pkg/wire/control.proto.
type Kind int

// The kinds.
const (
	OfNode      Kind = 10
	OfInstances Kind = 20 // that run on the node, or were just sent there
)

// AffinityType says whether a rule attracts or repels, and whether it must be met.
type AffinityType int

// The types.
const (
	Preferred     AffinityType = 1
	PreferredAnti AffinityType = 2
	Required      AffinityType = 3
	RequiredAnti  AffinityType = 4
)

func (t AffinityType) anti() bool     { return t == PreferredAnti || t == RequiredAnti }
func (t AffinityType) required() bool { return t == Required || t == RequiredAnti }

// Label is a key with one of its values. A label without a value has "".
type Label struct{ Key, Value string }

// ParseLabel reads "key" or "key:value".
func ParseLabel(s string) Label {
	key, value, _ := strings.Cut(s, ":")
	return Label{key, value}
}

func (l Label) String() string {
	if l.Value == "" {
		return l.Key
	}
	return l.Key + ":" + l.Value
}

// Operator compares a label with values. A label may have several values.
type Operator int

// The operators. NotIn holds where there is no such label.
const (
	In        Operator = 1
	NotIn     Operator = 2
	Exists    Operator = 3
	NotExists Operator = 4
	FewerThan Operator = 5 // fewer instances than the number in Values have the label, without a value
)

// Condition is one test of labels, such as {"zone", In, {"a", "b"}}. An unknown
// operator passes, as in openYuanrong.
type Condition struct {
	Label  string
	Op     Operator
	Values []string
}

// Holds reports whether a node passes the test.
func (c Condition) Holds(node *Node, kind Kind) bool {
	switch c.Op {
	case In:
		return c.found(node, kind)
	case NotIn:
		return !c.found(node, kind)
	case Exists:
		return c.exists(node, kind)
	case NotExists:
		return !c.exists(node, kind)
	case FewerThan:
		return node.Running[Label{Key: c.Label}] < c.limit()
	}
	return true
}

// limit is the number of FewerThan, or 0 if it has none.
func (c Condition) limit() int {
	n, _ := strconv.Atoi(strings.Join(c.Values, " "))
	return n
}

// Counts reports whether the rule limits the number of some instances on a node.
func (a *Affinity) Counts() bool {
	return slices.ContainsFunc(a.Conditions, func(c Condition) bool { return c.Op == FewerThan })
}

func (c Condition) found(node *Node, kind Kind) bool {
	return slices.ContainsFunc(c.Values, func(v string) bool {
		if kind == OfNode {
			return slices.Contains(node.Labels[c.Label], v)
		}
		return node.Running[Label{c.Label, v}] > 0
	})
}

func (c Condition) exists(node *Node, kind Kind) bool {
	if kind == OfNode {
		_, ok := node.Labels[c.Label]
		return ok
	}
	for label, count := range node.Running {
		if label.Key == c.Label && count > 0 {
			return true
		}
	}
	return false
}

// checkAffinities returns an error with code ParamInvalid for rules of no known kind.
func checkAffinities(rules []Affinity) error {
	for _, a := range rules {
		switch {
		case a.Kind != OfNode && a.Kind != OfInstances:
			return invalid("an affinity of kind %d; there are %d (labels of nodes) and %d (labels of instances)", a.Kind, OfNode, OfInstances)
		case a.Type < Preferred || a.Type > RequiredAnti:
			return invalid("an affinity of type %d; there are %d to %d", a.Type, Preferred, RequiredAnti)
		}
		for _, c := range a.Conditions {
			if c.Op == FewerThan && (a.Kind != OfInstances || c.limit() < 1 || strings.Contains(c.Label, ":")) {
				return invalid("a test for %s; it needs a label of instances without a value, and one number above 0", c)
			}
		}
	}
	return nil
}

// meeting are the nodes that meet a rule.
func (s *State) meeting(a *Affinity) set {
	met := s.every()
	for _, c := range a.Conditions {
		met.and(s.holding(c, a.Kind))
	}
	if a.Type.anti() {
		met.flip(len(s.Nodes))
	}
	return met
}

func (s *State) holding(c Condition, kind Kind) set {
	if s.index != nil && c.Op != FewerThan {
		if kind == OfNode {
			return s.index.labels.holding(c, s.scratch(), len(s.Nodes))
		}
		return s.index.running.holding(c, s.scratch(), len(s.Nodes))
	}
	holding := s.scratch()
	for i := range s.Nodes {
		if c.Holds(&s.Nodes[i], kind) {
			holding.add(i)
		}
	}
	return holding
}

// allowed are the nodes that a request's rules do not exclude.
func (s *State) allowed(r *Request) set {
	allowed := s.every()
	for _, class := range classes {
		s.limit(allowed, r, class)
	}
	return allowed
}

// class picks the rules that are alternatives to each other.
type class func(*Request, *Affinity) bool

var classes = [...]class{
	requires(OfNode, Required),
	requires(OfNode, RequiredAnti),
	requires(OfInstances, Required),
	requires(OfInstances, RequiredAnti),
	func(r *Request, a *Affinity) bool { return r.PreferredOrFail && !a.Type.required() },
}

func requires(kind Kind, typ AffinityType) class {
	return func(_ *Request, a *Affinity) bool { return a.Kind == kind && a.Type == typ }
}

// ever is the request without what may change: instances come and go, and labels of
// nodes stay. Where it fits on no empty node, the request never will.
func (r Request) ever() Request {
	all := r.Affinities
	r.Affinities = nil
	for _, a := range all {
		if a.Kind == OfNode {
			r.Affinities = append(r.Affinities, a)
		} else if !a.Type.required() {
			r.PreferredOrFail = false
		}
	}
	return r
}

// limit leaves those that meet one of the rules of a class, if there is any.
func (s *State) limit(allowed set, r *Request, class class) {
	var met set
	for i := range r.Affinities {
		a := &r.Affinities[i]
		switch {
		case !class(r, a):
		case met == nil:
			met = s.meeting(a)
		default:
			met.or(s.meeting(a))
		}
	}
	if met != nil {
		allowed.and(met)
	}
}

// prefers reports whether some of the nodes that would do are better than others.
func (r *Request) prefers() bool {
	return slices.ContainsFunc(r.Affinities, func(a Affinity) bool { return r.RequiredInOrder || !a.Type.required() })
}

// prefer narrows a choice, of which every node would do, to what the rules prefer.
func (s *State) prefer(choice set, r *Request) set {
	if r.RequiredInOrder {
		choice = s.inOrder(choice, r, AffinityType.required)
	}
	preferred := func(t AffinityType) bool { return !t.required() }
	if r.PreferredInOrder {
		return s.inOrder(choice, r, preferred)
	}
	return s.most(choice, r, preferred)
}

// inOrder has each rule narrow the choice that the ones before it left.
func (s *State) inOrder(choice set, r *Request, class func(AffinityType) bool) set {
	for i := range r.Affinities {
		if a := &r.Affinities[i]; class(a.Type) {
			if met := s.meeting(a); met.meets(choice) {
				met.and(choice)
				choice = met
			}
		}
	}
	return choice
}

// most leaves those that meet the most rules.
func (s *State) most(choice set, r *Request, class func(AffinityType) bool) set {
	atLeast := []set{choice} // so many rules
	for i := range r.Affinities {
		a := &r.Affinities[i]
		if !class(a.Type) {
			continue
		}
		met := s.meeting(a)
		atLeast = append(atLeast, s.scratch())
		for k := len(atLeast) - 1; k > 0; k-- {
			atLeast[k].orBoth(atLeast[k-1], met)
		}
	}
	for k := len(atLeast) - 1; k > 0; k-- {
		if atLeast[k].len() > 0 {
			return atLeast[k]
		}
	}
	return choice
}

func (s *State) every() set {
	every := s.scratch()
	every.fill(len(s.Nodes))
	return every
}

// scratch is an empty set, good until the question is answered that it is made for.
func (s *State) scratch() set {
	if s.index != nil {
		return s.index.scratch.next(len(s.Nodes))
	}
	return newSet(len(s.Nodes))
}
