package actors

// Projections: named actors that receive the states of other actors. A source addresses each projection directly. With a
// topic for each action, the states of two actions could overtake each other.

import (
	"fmt"
	"slices"

	"yr/pkg/yr"
)

// Source selects states for a projection.
type Source struct {
	Type   string `json:"type"`   // a sourceable type in the projection's system
	After  string `json:"after"`  // the action of that type whose resulting state is sent
	Action string `json:"action"` // the action of the projection that receives the state
}

// feed returns the messages that give projections the state after an action. The action's commit stores them.
func (c *catalog) feed(t *Type, cause *Message, state State) (messages []Message) {
	for _, projection := range c.projections[t.id()] {
		for _, s := range projection.Sources {
			if s.Type == t.Name && s.After == cause.Action {
				messages = append(messages, Message{
					To: projection.id(), Action: s.Action, Payload: state.Value, Caller: cause.To, Metadata: cause.Metadata,
				})
			}
		}
	}
	return messages
}

// indexSources lists a type as a projection of each of its sources.
func (c *catalog) indexSources(t *Type) {
	for _, s := range t.Sources {
		source := yr.Actor{System: t.System, Name: s.Type}
		if !slices.Contains(c.projections[source], t) {
			c.projections[source] = append(c.projections[source], t)
		}
	}
}

// warnings says which parts of a type's definition have no effect at present.
func (a *Actors) warnings(c *catalog, t *Type) []string {
	all := slices.Clone(t.Unsupported)
	for _, s := range t.Sources {
		var reason string
		switch source := c.types[yr.Actor{System: t.System, Name: s.Type}]; {
		case source == nil:
			reason = "no program has registered that actor"
		case !source.Sourceable:
			reason = "that actor is not registered as sourceable"
		case !source.runs(s.After):
			reason = "that actor has no such action"
		case !t.runs(s.Action):
			reason = fmt.Sprintf("the projection has no action %.40q", s.Action)
		default:
			continue
		}
		all = append(all, fmt.Sprintf("it gets no states from action %.40q of %.40q, because %s", s.After, s.Type, reason))
	}
	if len(t.Sources) > 0 {
		if err := a.requireRelease("a projection", "0.6"); err != nil {
			all = append(all, "it misses the states of actors on older nodes: "+yr.Reason(err))
		}
	}
	return all
}

// requireRelease fails if a node is older than the release that a feature came with.
func (a *Actors) requireRelease(feature, release string) error {
	if a.opt.Require == nil {
		return nil
	}
	return a.opt.Require(feature, release)
}
