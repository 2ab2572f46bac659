package actors

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"yr/pkg/telemetry/tracectx"
	"yr/pkg/yr"
)

// Limits; docs/limits.md has them too.
const (
	MaxName           = 200     // bytes of the name of a system, type, actor, action or topic
	MaxKey            = 1024    // bytes of the key of a call
	MaxValue          = 8 << 20 // bytes of a payload, a result or a state
	MaxHops           = 64      // times that a call is passed on
	MaxMailbox        = 10_000  // messages that wait for one actor
	MaxMailboxBytes   = 64 << 20
	MaxEffects        = 256       // messages that one action sends
	MaxStoredMessages = 1_000_000 // timers, stored messages and dead letters in the cluster
	MaxPool           = 256       // instances of a pooled actor on one node
	MinPeriod         = 10 * time.Millisecond
	MaxQueueTimeout   = time.Hour
)

// Types of a Value that all front doors know.
const (
	JSON    = "json"
	Nothing = "nothing" // said to be none, as of a timer
)

// Value is bytes that only hosts and callers read. Without a Type it is no value.
type Value struct {
	Type string `json:"type,omitempty"`
	Data []byte `json:"data,omitempty"`

	// Notes say what the JSON in Data cannot, such as that an array is a tuple. They are JSON too.
	Notes json.RawMessage `json:"notes,omitempty"`
}

func (v Value) size() int { return len(v.Data) + len(v.Notes) }

// State is what an actor keeps. Its bytes and tags are replaced, never changed.
type State struct {
	Value
	Tags map[string]string `json:"tags,omitempty"`
}

func (s State) equal(other State) bool {
	return s.Type == other.Type && bytes.Equal(s.Data, other.Data) && bytes.Equal(s.Notes, other.Notes) && maps.Equal(s.Tags, other.Tags)
}

// Kind says which actors a type has.
type Kind string

// The kinds.
const (
	Named   Kind = "named"   // one, called like the type
	Unnamed Kind = "unnamed" // those that were spawned
	Pooled  Kind = "pooled"  // one name for many instances, whose state is never saved
	Class   Kind = "class"   // every name of the system, which is called like the type
)

// Type is what actors have in common. It never changes once it is registered.
type Type struct {
	System  string   `json:"system"`
	Name    string   `json:"name"`
	Kind    Kind     `json:"kind"`
	Actions []string `json:"actions"`
	Getters []string `json:"getters,omitempty"` // answered with the state, unless they are among Actions
	Init    string   `json:"init,omitempty"`    // the action that begins every activation

	Timers map[string]time.Duration `json:"timers,omitempty"` // by action
	Topics map[string][]string      `json:"topics,omitempty"` // and the actions that get their messages

	Initial  State         `json:"initial"`
	Durable  bool          `json:"durable"`
	Snapshot time.Duration `json:"snapshot"` // how long a change may stay unsaved
	Idle     time.Duration `json:"idle"`
	Pool     int           `json:"pool,omitempty"`     // 0: MaxPool
	Attempts int           `json:"attempts,omitempty"` // of a stored message; 0: Options.Attempts

	Code   json.RawMessage `json:"code,omitempty"` // for Options.Workers; nil: hosts register themselves
	CodeID string          `json:"code_id,omitempty"`
}

func (t *Type) id() yr.Actor { return yr.Actor{System: t.System, Name: t.Name} }

func (t *Type) runs(action string) bool { return slices.Contains(t.Actions, action) }

func (t *Type) offers(action string) bool {
	return t.runs(action) || slices.Contains(t.Getters, action)
}

func (t *Type) check() error {
	errs := []error{checkActor(t.id())}
	for _, action := range t.Actions {
		errs = append(errs, checkName("action", action))
	}
	for topic := range t.Topics {
		errs = append(errs, checkName("topic", topic))
	}
	for action, every := range t.Timers {
		if every < MinPeriod || !t.runs(action) {
			errs = append(errs, invalid("timer %.40q has a period of %v; it must name an action and have at least %v", action, every, MinPeriod))
		}
	}
	return errors.Join(errs...)
}

// Message asks an actor for an action, or with Topic and without To all that subscribe to it.
// With Task it is an actor's request to start a durable task, and To is that actor.
type Message struct {
	To           yr.Actor          `json:"to,omitzero"`
	Topic        string            `json:"topic,omitempty"`
	Task         string            `json:"task,omitempty"`  // its name; Payload is for Options.StartTask
	Key          string            `json:"key,omitempty"`   // messages with the same one change To at most once
	Hops         int               `json:"hops,omitempty"`  // times that it was passed on
	Spawn        string            `json:"spawn,omitempty"` // the type that To gets if it has none
	Action       string            `json:"action,omitempty"`
	Payload      Value             `json:"payload,omitzero"`
	Caller       yr.Actor          `json:"caller,omitzero"`
	Metadata     map[string]string `json:"metadata,omitempty"`
	Due          time.Time         `json:"due,omitzero"`
	QueueTimeout time.Duration     `json:"patience,omitempty"` // how long it may wait for its turn and a host; 0: a minute
	Trace        tracectx.Span     `json:"trace,omitzero"`     // the sender's span; in a Turn, the action's

	// Identity names a stored message in all its attempts. Hosts derive the keys of the action's own calls from it.
	Identity string `json:"identity,omitempty"`
	// Callers are the actors, as "system/name", whose actions wait for this call; the outermost first.
	Callers []string `json:"callers,omitempty"`
}

func (m *Message) published() bool { return m.Topic != "" && m.To == yr.Actor{} }

func (m *Message) check() error {
	switch {
	case m.Payload.size() > MaxValue:
		return invalid("a payload has %d bytes, and at most %d are possible; send the key of a large value", m.Payload.size(), MaxValue)
	case len(m.Key) > MaxKey || !utf8.ValidString(m.Key):
		return invalid("the key %.40q cannot be used: a key is up to %d bytes of text", m.Key, MaxKey)
	case len(m.Callers) > MaxHops:
		return Errorf(m.To, yr.InvokeUsage, "%d actors wait for each other's calls, and at most %d may; use actors.tell", len(m.Callers), MaxHops)
	case m.Due.Year() > 9999 || m.Due.Year() < 1:
		return invalid("a message is due in the year %d; check the unit of its time", m.Due.Year())
	case m.published():
		return checkName("topic", m.Topic)
	}
	return checkActor(m.To)
}

// Turn is one action for a host to run. Without an Action it asks Options.Workers only to be ready.
type Turn struct {
	Message
	Type     *Type `json:"-"`
	State    State
	Deadline time.Time `json:"-"`
}

// Outcome is what an action has done.
type Outcome struct {
	State      State
	Result     Value
	Checkpoint bool      // the state is saved before the caller is answered
	Changed    bool      // the action has changed another actor or a task by a call of its own
	Effects    []Message // stored together with the state
	Next       *Message  // whose result is the caller's
}

// A Host runs actions and keeps nothing between them.
type Host interface {
	// Run returns by the turn's deadline. After every error but ErrBusy and ErrGone the action may have run.
	Run(ctx context.Context, t *Turn) (Outcome, error)
}

// What a host says of a turn that it has not begun.
var (
	ErrBusy = errors.New("the host takes no turn now")
	ErrGone = errors.New("the host does not listen")
)

// Program is a host that has registered itself with a node.
type Program struct {
	Node    yr.Node   `json:"node"`
	Port    int       `json:"port"`    // on that node's loopback
	Dialect string    `json:"dialect"` // for Options.Reach
	System  string    `json:"system"`
	Types   []string  `json:"types"`
	Since   time.Time `json:"since"`
}

func checkActor(id yr.Actor) error {
	if err := checkName("system", id.System); err != nil {
		return err
	}
	return checkName("actor", id.Name)
}

func checkName(what, name string) error {
	if name == "" || name == "." || name == ".." || len(name) > MaxName || !utf8.ValidString(name) || strings.ContainsFunc(name, unicode.IsControl) {
		return invalid("%s name %.40q cannot be used: a name is 1 to %d bytes of text without control characters, and not . or ..", what, name, MaxName)
	}
	return nil
}

func invalid(format string, args ...any) error {
	return yr.E("actors", yr.ParamInvalid, format, args...)
}

// Errorf makes an error about an actor.
func Errorf(id yr.Actor, code yr.Code, format string, args ...any) error {
	return yr.E("actor "+id.String(), code, format, args...)
}
