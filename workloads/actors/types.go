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
	MaxHops           = 64      // forwards of one call
	MaxMailbox        = 10_000  // messages that wait for one actor
	MaxMailboxBytes   = 64 << 20
	MaxEffects        = 256       // messages that one action sends
	MaxStoredMessages = 1_000_000 // timers, stored messages and dead letters in the cluster
	MaxPool           = 256       // instances of a pooled actor on one node
	MinPeriod         = 10 * time.Millisecond
	MaxQueueTimeout   = time.Hour
)

// Value types that all protocols understand.
const (
	JSON    = "json"
	Nothing = "nothing" // an explicitly empty value, such as a timer's payload
)

// Value is opaque data for hosts and callers. An empty Type means that there is no value.
type Value struct {
	Type string `json:"type,omitempty"`
	Data []byte `json:"data,omitempty"`

	// Notes is JSON with type information that Data cannot express, such as that an array is a tuple.
	Notes json.RawMessage `json:"notes,omitempty"`
}

func (v Value) size() int { return len(v.Data) + len(v.Notes) }

// State is an actor's state. Its bytes and tags are replaced, never modified.
type State struct {
	Value
	Tags map[string]string `json:"tags,omitempty"`
}

func (s State) equal(other State) bool {
	return s.Type == other.Type && bytes.Equal(s.Data, other.Data) && bytes.Equal(s.Notes, other.Notes) && maps.Equal(s.Tags, other.Tags)
}

// Kind determines which actors belong to a type.
type Kind string

// The kinds.
const (
	Named   Kind = "named"   // a single actor with the type's name
	Unnamed Kind = "unnamed" // actors spawned from the type
	Pooled  Kind = "pooled"  // one name for many instances, whose state is never saved
	Class   Kind = "class"   // every actor of the system that has the type's name
)

// Type defines the behavior of actors. It is immutable once registered.
type Type struct {
	System  string   `json:"system"`
	Name    string   `json:"name"`
	Kind    Kind     `json:"kind"`
	Actions []string `json:"actions"`
	Getters []string `json:"getters,omitempty"` // return the state, unless they are also in Actions
	Init    string   `json:"init,omitempty"`    // the action that begins every activation

	Timers map[string]time.Duration `json:"timers,omitempty"` // by action
	Topics map[string][]string      `json:"topics,omitempty"` // the subscribed actions, by topic
	// Backfill is set by Register while existing actors may lack one of the Timers or Topics.
	Backfill bool `json:"backfill,omitempty"`

	Sourceable  bool     `json:"sourceable,omitempty"`  // projections may receive the states of its actors
	Sources     []Source `json:"sources,omitempty"`     // make a Named type a projection
	Unsupported []string `json:"unsupported,omitempty"` // sentences about what its program has asked for in vain

	Initial  State         `json:"initial"`
	Durable  bool          `json:"durable"`
	Snapshot time.Duration `json:"snapshot"` // how long a change may stay unsaved
	Idle     time.Duration `json:"idle"`
	Pool     int           `json:"pool,omitempty"`     // defaults to MaxPool
	Attempts int           `json:"attempts,omitempty"` // for stored messages; defaults to Options.Attempts

	Code   json.RawMessage `json:"code,omitempty"` // for Options.Workers; nil if hosts register themselves
	CodeID string          `json:"code_id,omitempty"`

	tenant yr.Tenant // from Code, which is slow to parse
}

func (t *Type) id() yr.Actor { return yr.Actor{System: t.System, Name: t.Name} }

func (t *Type) runs(action string) bool { return slices.Contains(t.Actions, action) }

func (t *Type) offers(action string) bool {
	return t.runs(action) || slices.Contains(t.Getters, action)
}

// ClassWithoutActions returns a type whose actors can only be deleted.
func ClassWithoutActions(tenant yr.Tenant, system string) *Type {
	code, _ := json.Marshal(map[string]yr.Tenant{"tenant": tenant}) // cannot fail
	return &Type{System: system, Name: system, Kind: Class, Durable: true, Idle: time.Second, Code: code}
}

// Check validates the type's names and timers.
func (t *Type) Check() error {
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

// Message invokes an action of an actor. With Topic and without To, it goes to all subscribers. With Task, it starts a durable task on
// behalf of the actor To.
type Message struct {
	To           yr.Actor          `json:"to,omitzero"`
	Topic        string            `json:"topic,omitempty"`
	Task         string            `json:"task,omitempty"`  // the task's name; Payload goes to Options.StartTask
	Key          string            `json:"key,omitempty"`   // the idempotency key
	Hops         int               `json:"hops,omitempty"`  // how often the message was forwarded
	Spawn        string            `json:"spawn,omitempty"` // the type that To gets if it has none
	Action       string            `json:"action,omitempty"`
	Payload      Value             `json:"payload,omitzero"`
	Caller       yr.Actor          `json:"caller,omitzero"`
	Metadata     map[string]string `json:"metadata,omitempty"`
	Due          time.Time         `json:"due,omitzero"`
	QueueTimeout time.Duration     `json:"patience,omitempty"` // the longest wait for the turn and a host; defaults to a minute
	Trace        tracectx.Span     `json:"trace,omitzero"`     // the sender's span; in a Turn, the action's

	// Identity is the same in all attempts of a stored message. Hosts derive the idempotency keys of the action's own calls from it.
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

// Turn is one action for a host to run. A Turn without an Action only warms up Options.Workers.
type Turn struct {
	Message
	Type     *Type `json:"-"`
	State    State
	Deadline time.Time `json:"-"`
}

// Outcome is the effect of an action.
type Outcome struct {
	State      State
	Result     Value
	Checkpoint bool      // save the state before replying
	Changed    bool      // the action changed another actor or a task through a direct call
	Effects    []Message // stored together with the state
	Next       *Message  // forwards the call; its result goes to the caller
}

// Host runs actions, and keeps no state between them.
type Host interface {
	// Run returns by the turn's deadline. After every error but ErrBusy and ErrGone the action may have run.
	Run(ctx context.Context, t *Turn) (Outcome, error)
}

// Loader is a Host that can check a type's code before the type is registered.
type Loader interface {
	Load(ctx context.Context, t *Type) error
}

// Errors with which a host rejects a turn without starting it.
var (
	ErrBusy = errors.New("the host takes no turn now")
	ErrGone = errors.New("the host does not listen")
)

// Program is a host that has registered itself with a node.
type Program struct {
	Node    yr.Node   `json:"node"`
	Port    int       `json:"port"`    // on that node's loopback
	Dialect string    `json:"dialect"` // for Options.Connect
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

// Errorf returns an error about an actor.
func Errorf(id yr.Actor, code yr.Code, format string, args ...any) error {
	return yr.E("actor "+id.String(), code, format, args...)
}
