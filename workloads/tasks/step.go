package tasks

import (
	"cmp"
	"slices"
	"strings"
)

// Step is a journal entry: a call of a step function, a start of children, or a wait. The worker matches entries to calls during a replay.
type Step struct {
	Name    string `json:"name"`  // the function's name, a space, and a counter of calls to that function
	Order   int    `json:"order"` // the position among all steps of the invocation, by start
	Attempt int    `json:"attempt"`
	Call    string `json:"call"`            // in readable form
	Outcome State  `json:"outcome"`         // Succeeded, Failed, Cancelled, Waiting or Running
	Result  string `json:"result"`          // the result or error in readable form
	Again   bool   `json:"again,omitempty"` // the next attempt reruns the step instead of replaying it
	Value   []byte `json:"value,omitempty"` // a small result, or the exception
	Mark    []byte `json:"mark,omitempty"`  // opaque data with which the worker recognizes the call

	// The fields below are not sent to workers, because release 0.1.0 rejects unknown fields. Workers read them from Mark.
	Began    Time   `json:"began,omitempty"`
	Finished Time   `json:"finished,omitempty"`
	Round    int    `json:"round,omitempty"`
	Event    *Event `json:"event,omitempty"` // the event that this wait consumed

	// Returned is a result that is too large for Value. It is sent to a worker that asks for it, and is never stored.
	Returned []byte `json:"returned,omitempty"`
}

// Size estimates the size of the step's record.
func (s *Step) Size() int {
	return len(s.Name) + len(s.Call) + len(s.Result) + len(s.Value) + len(s.Mark)
}

// SortSteps sorts steps by Order.
func SortSteps(steps []Step) {
	slices.SortFunc(steps, func(a, b Step) int { return cmp.Compare(a.Order, b.Order) })
}

// StepsFrom returns the suffix of sorted steps that starts at the first step with this name. The name's counter may be omitted.
func StepsFrom(steps []Step, name string) ([]Step, error) {
	at := slices.IndexFunc(steps, func(s Step) bool {
		return s.Name == name || !s.Again && s.Name[:max(0, strings.LastIndexByte(s.Name, ' '))] == name
	})
	if at < 0 {
		return nil, About(name, ErrNoStep)
	}
	return steps[at:], nil
}
