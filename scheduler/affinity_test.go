package scheduler

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

// onNodes is one rule about the labels of nodes, nearby one about those of instances.
func onNodes(t AffinityType, c ...Condition) []Affinity { return []Affinity{{OfNode, t, c}} }
func nearby(t AffinityType, c ...Condition) []Affinity  { return []Affinity{{OfInstances, t, c}} }

func rules(all ...[]Affinity) (joined []Affinity) {
	for _, r := range all {
		joined = append(joined, r...)
	}
	return joined
}

// town has nodes "name zone=x instance instance:value", each with as many free CPUs as
// its place from the end: the first is the emptiest.
func town(nodes ...string) *State {
	s := &State{}
	for i, text := range nodes {
		words := strings.Fields(text)
		n := node(yr.Node(words[0]), amounts{yr.CPU: 16000}, amounts{yr.CPU: float64(i * 1000)})
		n.Labels, n.Running = make(map[string][]string), make(map[Label]int)
		for _, word := range words[1:] {
			if key, value, ok := strings.Cut(word, "="); ok {
				n.Labels[key] = append(n.Labels[key], value)
			} else {
				n.Running[ParseLabel(word)]++
			}
		}
		s.Nodes = append(s.Nodes, n)
	}
	return s
}

func TestAffinity(t *testing.T) {
	in := func(label string, values ...string) Condition { return Condition{label, In, values} }
	notIn := func(label string, values ...string) Condition { return Condition{label, NotIn, values} }
	has := func(label string) Condition { return Condition{Label: label, Op: Exists} }
	fewer := func(label string, values ...string) Condition { return Condition{label, FewerThan, values} }
	hasNot := func(label string) Condition { return Condition{Label: label, Op: NotExists} }
	for _, c := range []struct {
		name  string
		nodes []string
		r     Request
		node  yr.Node // empty: refused
	}{
		{"a label of the node", []string{"a zone=east", "b zone=west"}, Request{Affinities: onNodes(Required, in("zone", "west"))}, "b"},
		{"one of several values", []string{"a zone=east", "b zone=west zone=north"}, Request{Affinities: onNodes(Required, in("zone", "north", "south"))}, "b"},
		{"not in holds without the label", []string{"a zone=east", "b"}, Request{Affinities: onNodes(Required, notIn("zone", "east"))}, "b"},
		{"exists", []string{"a", "b ssd="}, Request{Affinities: onNodes(Required, has("ssd"))}, "b"},
		{"does not exist", []string{"a ssd=", "b"}, Request{Affinities: onNodes(Required, hasNot("ssd"))}, "b"},
		{"an unknown operator passes", []string{"a"}, Request{Affinities: onNodes(Required, Condition{"zone", 99, nil})}, "a"},
		{"conditions of one rule all hold", []string{"a ssd= zone=east", "b ssd= zone=west"}, Request{Affinities: onNodes(Required, has("ssd"), in("zone", "west"))}, "b"},
		{
			"rules of one kind and type are alternatives", []string{"a", "b zone=west"},
			Request{Affinities: rules(onNodes(Required, in("zone", "east")), onNodes(Required, in("zone", "west")))}, "b",
		},
		{
			"rules of two kinds are not", []string{"a zone=east", "b cache", "c zone=east cache"},
			Request{Affinities: rules(onNodes(Required, in("zone", "east")), nearby(Required, has("cache")))}, "c",
		},
		{"required anti", []string{"a zone=east", "b"}, Request{Affinities: onNodes(RequiredAnti, in("zone", "east"))}, "b"},
		{"required, and nobody has it", []string{"a"}, Request{Affinities: onNodes(Required, has("ssd"))}, ""},

		{"near an instance", []string{"a", "b cache"}, Request{Affinities: nearby(Required, has("cache"))}, "b"},
		{"near one with a value", []string{"a cache:1", "b cache:2"}, Request{Affinities: nearby(Required, in("cache", "2"))}, "b"},
		{"away from an instance", []string{"a cache", "b"}, Request{Affinities: nearby(RequiredAnti, has("cache"))}, "b"},
		{"fewer than two", []string{"a cache cache", "b cache"}, Request{Affinities: nearby(Required, fewer("cache", "2"))}, "b"},
		{"nowhere fewer than one", []string{"a cache"}, Request{Affinities: nearby(Required, fewer("cache", "1"))}, ""},
		{"away from all", []string{"a cache", "b cache"}, Request{Affinities: nearby(RequiredAnti, has("cache"))}, ""},
		{"labels of nodes are not those of instances", []string{"a cache=", "b cache"}, Request{Affinities: nearby(Required, has("cache"))}, "b"},

		{"preferred", []string{"a", "b ssd="}, Request{Affinities: onNodes(Preferred, has("ssd"))}, "b"},
		{"preferred, and nobody has it", []string{"a", "b"}, Request{Affinities: onNodes(Preferred, has("ssd"))}, "a"},
		{"preferred, and required to be", []string{"a", "b"}, Request{Affinities: onNodes(Preferred, has("ssd")), PreferredOrFail: true}, ""},
		{"preferred anti", []string{"a cache", "b"}, Request{Affinities: nearby(PreferredAnti, has("cache"))}, "b"},
		{"preferred anti, and all have it", []string{"a cache", "b cache"}, Request{Affinities: nearby(PreferredAnti, has("cache"))}, "a"},
		{
			"the first preferred rule counts more than all others", []string{"a y= z=", "b x="},
			Request{Affinities: rules(onNodes(Preferred, has("x")), onNodes(Preferred, has("y")), onNodes(Preferred, has("z"))), PreferredInOrder: true}, "b",
		},
		{
			"the later ones decide among equals", []string{"a x=", "b x= z="},
			Request{Affinities: rules(onNodes(Preferred, has("x")), onNodes(Preferred, has("y")), onNodes(Preferred, has("z"))), PreferredInOrder: true}, "b",
		},
		{
			"without an order the most rules", []string{"a x=", "b y= z="},
			Request{Affinities: rules(onNodes(Preferred, has("x")), onNodes(Preferred, has("y")), onNodes(Preferred, has("z")))}, "b",
		},
		{
			"required alternatives in order", []string{"a zone=west", "b zone=east"},
			Request{Affinities: rules(onNodes(Required, in("zone", "east")), onNodes(Required, in("zone", "west"))), RequiredInOrder: true}, "b",
		},
		{"what is preferred but full does not count", []string{"a", "b ssd="}, Request{Need: res(amounts{yr.CPU: 15500}), Affinities: onNodes(Preferred, has("ssd"))}, "a"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := town(c.nodes...)
			require.Equal(t, c.node, Place(s, c.r).Node)
			s.Local = s.Nodes[0].ID
			require.Equal(t, c.node, Place(s, c.r).Node, "rules come before the local node")
		})
	}
}

func TestReasonsOfRules(t *testing.T) {
	in := func(label string, values ...string) Condition { return Condition{label, In, values} }
	has := func(label string) Condition { return Condition{Label: label, Op: Exists} }
	for _, c := range []struct {
		name    string
		r       Request
		verdict Verdict
		lines   string
	}{
		{
			"the nearest value", Request{Affinities: onNodes(Required, in("zone", "West"))}, Never,
			"\n\t3 units, label mismatch: it needs a node with zone=West (there is zone=west, zone=east)",
		},
		{
			"the nearest label", Request{Affinities: onNodes(Required, in("zoen", "west"), has("ssd"))}, Never,
			"\n\t3 units, label mismatch: it needs a node with zoen=west and ssd (no node has zoen, did you mean zone?)",
		},
		{
			"alternatives", Request{Affinities: rules(onNodes(Required, in("zone", "a", "b")), onNodes(Required, has("gpu")))}, Never,
			"\n\t3 units, label mismatch: it needs a node with zone=a|b or a node with gpu (there is zone=east, zone=west; no node has gpu)",
		},
		{
			"each kind of rule with the nodes that it excludes",
			Request{Affinities: rules(onNodes(Required, in("zone", "west")), nearby(RequiredAnti, has("cache"))), Need: res(amounts{yr.CPU: 16000})}, Wait,
			"\n\t1 unit, label mismatch: it needs a node with zone=west\n\t1 unit, label mismatch: it needs a node where no instance has cache" +
				"\n\t1 unit, CPU: Not Enough (asked for 16000; most is free on c: 14000 of 16000, 2000 in use)",
		},
		{
			"an instance may come", Request{Affinities: nearby(Required, has("db"))}, Wait,
			"\n\t3 units, label mismatch: it needs a node where instances have db (no instance has db now)",
		},
		{
			"preferred, and nothing else will do", Request{Affinities: onNodes(Preferred, has("gpu")), PreferredOrFail: true}, Never,
			"\n\t3 units, label mismatch: it needs a node with gpu (no node has gpu)",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := Place(town("a zone=east ssd=", "b zone=west cache", "c zone=west"), c.r)
			require.Equal(t, c.verdict, p.Verdict, p.Reason)
			prefix := header
			if c.verdict == Never {
				prefix = "invalid resource parameter: no node can ever take this: " + header
			}
			require.Equal(t, prefix+c.lines, p.Reason)
		})
	}
}

func TestUnknownRulesAreRefused(t *testing.T) {
	for _, a := range []Affinity{{Kind: 1, Type: Required}, {Kind: OfNode, Type: 0}, {Kind: OfNode, Type: 5}} {
		p := Place(town("a"), Request{Affinities: []Affinity{a}})
		require.Equal(t, Never, p.Verdict)
		require.Equal(t, yr.ParamInvalid, p.Code)
	}
}

func TestInstancesCountOnceTheyArePlaced(t *testing.T) {
	s := town("a", "b")
	r := Request{Labels: []Label{{"web", "1"}}, Affinities: nearby(RequiredAnti, Condition{Label: "web", Op: Exists})}
	first := Place(s, r)
	s.Nodes[0].Take(first)
	second := Place(s, r)
	s.Nodes[1].Take(second)
	require.Equal(t, []yr.Node{"a", "b"}, []yr.Node{first.Node, second.Node})
	require.Equal(t, Wait, Place(s, r).Verdict, "one of them may end")
	s.Nodes[0].Give(first)
	require.Equal(t, yr.Node("a"), Place(s, r).Node)
}

func TestACountNeedsALabelOfInstancesAndANumber(t *testing.T) {
	for _, invalid := range [][]Affinity{
		nearby(Required, Condition{"cache", FewerThan, nil}),
		nearby(Required, Condition{"cache", FewerThan, []string{"0"}}),
		nearby(Required, Condition{"cache:a", FewerThan, []string{"1"}}),
		onNodes(Required, Condition{"cache", FewerThan, []string{"1"}}),
	} {
		require.Equal(t, yr.ParamInvalid, Place(town("a"), Request{Affinities: invalid}).Code, invalid)
	}
}
