package scheduler

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"yr/pkg/yr"
)

var (
	keys   = []string{"x", "y", "z"}
	values = []string{"", "1", "2"}
)

func drawLabels(t *rapid.T) []Label {
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Label {
		return Label{rapid.SampledFrom(keys).Draw(t, "key"), rapid.SampledFrom(values).Draw(t, "value")}
	}), 0, 3).Draw(t, "labels")
}

func drawRules(t *rapid.T) []Affinity {
	operators := []Operator{In, NotIn, Exists, NotExists, 99} // the last is unknown
	condition := rapid.Custom(func(t *rapid.T) Condition {
		return Condition{
			Label: rapid.SampledFrom(keys).Draw(t, "key"), Op: rapid.SampledFrom(operators).Draw(t, "op"),
			Values: rapid.SliceOfN(rapid.SampledFrom(values), 0, 2).Draw(t, "values"),
		}
	})
	return rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Affinity {
		return Affinity{
			rapid.SampledFrom([]Kind{OfNode, OfInstances}).Draw(t, "kind"), AffinityType(rapid.IntRange(1, 4).Draw(t, "type")),
			rapid.SliceOfN(condition, 0, 2).Draw(t, "conditions"),
		}
	}), 0, 4).Draw(t, "rules")
}

func drawRequest(t *rapid.T) Request {
	r := Request{
		Need: drawNeed(t), Affinities: drawRules(t), Labels: drawLabels(t), Bundle: rapid.IntRange(AnyBundle, 1).Draw(t, "bundle"),
		PreferredInOrder: rapid.Bool().Draw(t, "in order"), RequiredInOrder: rapid.Bool().Draw(t, "required in order"),
		PreferredOrFail: rapid.Bool().Draw(t, "or fail"),
	}
	if rapid.IntRange(0, 3).Draw(t, "grouped") == 0 {
		r.Group = "g"
	}
	r.ID[yr.IDLen-1] = rapid.Byte().Draw(t, "id")
	return r
}

func members(s set) []int { return slices.Collect(s.from(0)) }

func (p postings) String() string {
	var lines []string
	for key, k := range p {
		lines = append(lines, fmt.Sprint(key, k.all))
		for value, v := range k.values {
			lines = append(lines, fmt.Sprint(key, ":", value, *v))
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// TestClusterAgreesWithAState: whatever changes, the index allows, finds room on and
// prefers the same nodes as asking each of them, and is what it would be if built anew.
func TestClusterAgreesWithAState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := NewCluster()
		var placed []Plan
		joined := 0
		draw := func() Node {
			n := drawNode(t, joined)
			joined++
			n.Labels = make(map[string][]string)
			for _, l := range drawLabels(t) {
				n.Labels[l.Key] = append(n.Labels[l.Key], l.Value)
			}
			if rapid.Bool().Draw(t, "without a value") {
				n.Labels["x"] = nil
			}
			return n
		}
		some := func(t *rapid.T) int {
			if c.Len() == 0 {
				t.Skip()
			}
			return rapid.IntRange(0, c.Len()-1).Draw(t, "node")
		}
		t.Repeat(map[string]func(*rapid.T){
			"a node joins": func(*rapid.T) { c.Add(draw()) },
			"many join": func(*rapid.T) {
				for range 40 {
					c.Add(Node{ID: yr.Node(fmt.Sprint("small-", joined)), Available: yr.Resources{}, Labels: map[string][]string{"y": {"1"}}})
					joined++
				}
			},
			"a node leaves": func(t *rapid.T) {
				i := some(t)
				gone := c.Node(i).ID
				c.Remove(i)
				left := placed[:0]
				for _, p := range placed {
					if p.Node != gone {
						left = append(left, p)
					}
				}
				placed = left
			},
			"a node changes": func(t *rapid.T) {
				i := some(t)
				n := *c.Node(i)
				n.Cordoned = !n.Cordoned
				c.Set(i, n)
			},
			"a bundle is reserved": func(t *rapid.T) {
				i := some(t)
				n := *c.Node(i)
				p := Place(&State{Nodes: []Node{n}}, Request{Need: yr.Resources{yr.CPU: 500}})
				if p.Verdict != Placed || len(n.bundles("g")) > 0 {
					t.Skip()
				}
				n.Reserve(p, "g", rapid.IntRange(0, 1).Draw(t, "index"))
				c.Set(i, n)
			},
			"place": func(t *rapid.T) {
				r := drawRequest(t)
				plain := &State{Nodes: c.state.Nodes}
				n, err := parse(&r)
				require.NoError(t, err)
				asked, known := plain.allowed(&r), c.state.allowed(&r)
				require.Equal(t, members(asked), members(known), "allowed")
				asked, known = plain.roomy(asked, &n), c.state.roomy(c.state.narrow(known, &n), &n)
				require.Equal(t, members(asked), members(known), "roomy")
				require.Equal(t, members(plain.prefer(asked, &r)), members(c.state.prefer(known, &r)), "preferred")

				p, q := c.Place("", r), Place(plain, r)
				require.Equal(t, q.Verdict, p.Verdict)
				require.Equal(t, q.Reason, p.Reason)
				if p.Verdict == Placed {
					c.Take(p)
					placed = append(placed, p)
				}
			},
			"release": func(t *rapid.T) {
				if len(placed) == 0 {
					t.Skip()
				}
				i := rapid.IntRange(0, len(placed)-1).Draw(t, "which")
				c.Give(placed[i])
				placed = append(placed[:i], placed[i+1:]...)
			},
			"the index is as if built anew": func(t *rapid.T) {
				fresh := NewCluster()
				for i := range c.state.Nodes {
					fresh.Add(c.state.Nodes[i])
				}
				x, y := c.state.index, fresh.state.index
				require.Equal(t, y.places, x.places)
				require.Equal(t, fmt.Sprint(y.cpu, y.memory, y.open, y.carded), fmt.Sprint(x.cpu, x.memory, x.open, x.carded))
				require.Equal(t, y.labels.String(), x.labels.String())
				require.Equal(t, y.running.String(), x.running.String())
				require.Equal(t, y.rare.String(), x.rare.String())
			},
		})
	})
}

func TestContendNamesEveryOtherNode(t *testing.T) {
	c, core := NewCluster(), yr.Resources{yr.CPU: 1000}
	for i := range 8 {
		c.Add(Node{ID: yr.Node(fmt.Sprint(i)), Capacity: core, Available: yr.Resources{}})
	}
	named := map[yr.Node]bool{}
	for i := range 100 {
		id := yr.ID([]byte(fmt.Sprintf("tag%09d00000000", i))) // like a worker's, which always has the same end
		named[c.Contend("0", Request{ID: id, Need: core})] = true
	}
	require.Len(t, named, 7)
}
