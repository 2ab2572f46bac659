package tasks

import (
	"cmp"
	"slices"
	"strings"
)

// Step is one call of a step, a start of children or a wait. The worker decides which call of a later attempt is the same one.
type Step struct {
	Name    string `json:"name"`  // its function's, a space, and a number that counts those of that function
	Order   int    `json:"order"` // among all of the invocation, by their beginnings
	Attempt int    `json:"attempt"`
	Call    string `json:"call"`            // for people
	Outcome State  `json:"outcome"`         // Succeeded, Failed, Cancelled or Waiting
	Result  string `json:"result"`          // or the error, for people
	Again   bool   `json:"again,omitempty"` // the next attempt does not get this outcome
	Value   []byte `json:"value,omitempty"` // a small result, or the exception
	Mark    []byte `json:"mark,omitempty"`  // by which the worker knows the call

	// Workers have these in Mark too, and are not sent them: one of 7e3a5e4 refuses fields that it does not know.
	Began    Time   `json:"began,omitempty"`
	Finished Time   `json:"finished,omitempty"`
	Round    int    `json:"round,omitempty"`
	Event    *Event `json:"event,omitempty"` // that this wait has taken
}

// Size is about that of its record.
func (s *Step) Size() int {
	return len(s.Name) + len(s.Call) + len(s.Result) + len(s.Value) + len(s.Mark)
}

// SortSteps puts them in the order of their beginnings.
func SortSteps(steps []Step) {
	slices.SortFunc(steps, func(a, b Step) int { return cmp.Compare(a.Order, b.Order) })
}

// StepsFrom returns the sorted steps from the first that has this name, with or without its number.
func StepsFrom(steps []Step, name string) ([]Step, error) {
	at := slices.IndexFunc(steps, func(s Step) bool {
		return s.Name == name || !s.Again && s.Name[:max(0, strings.LastIndexByte(s.Name, ' '))] == name
	})
	if at < 0 {
		return nil, About(name, ErrNoStep)
	}
	return steps[at:], nil
}
