// Package transcripts stores the requests and responses of each session context, turn by turn.
package transcripts

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"net/url"
	"strings"
	"time"

	"yr/pkg/durable"
	"yr/pkg/yr"
)

const (
	headPrefix = "services/contexts/"
	turnPrefix = "services/turns/"
	// Retention is how long a turn is kept, and a context after its last turn.
	Retention = 7 * 24 * time.Hour
)

// Errors to match with errors.Is.
var (
	ErrNoContext = errors.New("there is no such session context")
	ErrNoTurn    = errors.New("the session context has no such turn")
	ErrExists    = errors.New("there is a session context with that id already")
)

// Context is the head of a transcript.
type Context struct {
	ID         string    `json:"id"`
	Created    time.Time `json:"created"`
	Turns      int       `json:"turns"`
	Events     int       `json:"events"`
	ForkedFrom string    `json:"forked_from,omitempty"`
	ForkTurn   string    `json:"fork_turn,omitempty"`
}

// Turn is one request. Its events are the input, each output, and its end.
type Turn struct {
	ID         string    `json:"id"`
	Index      int       `json:"index"`       // starts at 1
	FirstEvent int       `json:"first_event"` // events are numbered from 1 across the whole context
	Created    time.Time `json:"created"`
	Input      string    `json:"input"`
	Outputs    []string  `json:"outputs,omitempty"`
	Result     string    `json:"result,omitempty"`
	Error      string    `json:"error,omitempty"`
}

// LastEvent is the number of the turn's end.
func (t *Turn) LastEvent() int { return t.FirstEvent + len(t.Outputs) + 1 }

// Store holds the transcripts of one version of a function.
type Store struct {
	records durable.Store
	name    string
}

// Of returns the transcripts of a version. A function that is deleted and registered again has new ones.
func Of(records durable.Store, f *yr.Function) Store {
	return Store{records, fmt.Sprintf("%s/%d/", f.URN, f.Created.UnixMilli())}
}

func (s Store) headKey(id string) string { return headPrefix + s.name + url.PathEscape(id) }

// turnsPrefix includes the context's creation time, so a later context with the same ID has separate turns.
func (s Store) turnsPrefix(c *Context) string {
	return fmt.Sprintf("%s%s%s/%d/", turnPrefix, s.name, url.PathEscape(c.ID), c.Created.UnixNano())
}

func (s Store) turnKey(c *Context, index int) string {
	return fmt.Sprintf("%s%010d", s.turnsPrefix(c), index)
}

func jsonWrite(key string, v any) durable.Write {
	value, _ := json.Marshal(v) // cannot fail for strings, numbers and times
	return durable.Write{Key: key, Value: value, TTL: Retention}
}

func (s Store) read(ctx context.Context, id string) (*Context, durable.Revision, error) {
	r, found, err := s.records.Get(ctx, s.headKey(id))
	if err == nil && !found {
		err = ErrNoContext
	}
	if err != nil {
		return nil, 0, err
	}
	c := new(Context)
	return c, r.Revision, json.Unmarshal(r.Value, c)
}

// Get returns a context.
func (s Store) Get(ctx context.Context, id string) (*Context, error) {
	c, _, err := s.read(ctx, id)
	return c, err
}

// Append adds a turn to a context, creating the context if necessary.
func (s Store) Append(ctx context.Context, id string, t *Turn) error {
	for {
		c, at, err := s.read(ctx, id)
		if errors.Is(err, ErrNoContext) {
			c = &Context{ID: id, Created: t.Created}
		} else if err != nil {
			return err
		}
		t.Index, t.FirstEvent = c.Turns+1, c.Events+1
		c.Turns, c.Events = t.Index, t.LastEvent()
		result, err := s.records.Apply(ctx, durable.Txn{
			If: []durable.Condition{{Key: s.headKey(id), Revision: at}},
			Do: []durable.Write{jsonWrite(s.headKey(id), c), jsonWrite(s.turnKey(c, t.Index), t)},
		})
		if err != nil || result.OK {
			return err
		}
	}
}

// Contexts iterates over the contexts, starting at an ID.
func (s Store) Contexts(ctx context.Context, from string) iter.Seq2[*Context, error] {
	return scan[Context](ctx, s.records, s.headKey(from))
}

// Turns iterates over a context's turns, starting at an index.
func (s Store) Turns(ctx context.Context, c *Context, from int) iter.Seq2[*Turn, error] {
	return scan[Turn](ctx, s.records, s.turnKey(c, from))
}

// scan iterates over the records from first onward whose keys match first up to its last slash.
func scan[V any](ctx context.Context, records durable.Store, first string) iter.Seq2[*V, error] {
	end := durable.PrefixEnd(first[:strings.LastIndexByte(first, '/')+1])
	return func(yield func(*V, error) bool) {
		for from, more := first, true; more; {
			page, err := records.Range(ctx, from, end, 0)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, r := range page.Records {
				v := new(V)
				if !yield(v, json.Unmarshal(r.Value, v)) {
					return
				}
				from = r.Key + "\x00"
			}
			more = page.More
		}
	}
}

// Turn finds a turn by its id.
func (s Store) Turn(ctx context.Context, c *Context, id string) (*Turn, error) {
	for t, err := range s.Turns(ctx, c, 0) {
		if err != nil || t.ID == id {
			return t, err
		}
	}
	return nil, ErrNoTurn
}

// Fork creates a context with a copy of c's turns, up to and including the given turn.
func (s Store) Fork(ctx context.Context, c *Context, turn, id string) (*Context, error) {
	last, err := s.Turn(ctx, c, turn)
	if err != nil {
		return nil, err
	}
	fork := &Context{ID: id, Created: time.Now(), Turns: last.Index, Events: last.LastEvent(), ForkedFrom: c.ID, ForkTurn: turn}
	write := func(w durable.Write) error {
		result, err := s.records.Apply(ctx, durable.Txn{If: []durable.Condition{{Key: s.headKey(id)}}, Do: []durable.Write{w}})
		if err == nil && !result.OK {
			return ErrExists
		}
		return err
	}
	for t, err := range s.Turns(ctx, c, 0) {
		if err == nil {
			err = write(jsonWrite(s.turnKey(fork, t.Index), t))
		}
		if err != nil {
			return nil, err
		}
		if t.Index == last.Index {
			break
		}
	}
	return fork, write(jsonWrite(s.headKey(id), fork)) // written last, so that a partial copy is never visible
}

// Delete removes a context and its turns.
func (s Store) Delete(ctx context.Context, c *Context) error {
	txn := durable.Txn{Do: []durable.Write{{Key: s.headKey(c.ID), Delete: true}}}
	for index := 1; index <= c.Turns; index++ {
		txn.Do = append(txn.Do, durable.Write{Key: s.turnKey(c, index), Delete: true})
		if len(txn.Do) == durable.MaxTxn || index == c.Turns {
			if _, err := s.records.Apply(ctx, txn); err != nil {
				return err
			}
			txn.Do = nil
		}
	}
	return nil
}
