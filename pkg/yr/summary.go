package yr

import (
	"slices"
	"time"
)

// MaxIssues bounds each list of a Summary.
const MaxIssues = 8

// Summary counts the work of a node or a cluster, and names a few things that wait or have failed.
// Its size does not depend on how much work there is.
type Summary struct {
	Instances map[string]int `json:"instances"` // by state; ended ones while `yr why` remembers them
	Calls     int            `json:"calls"`     // that have not ended
	Waiting   []Issue        `json:"waiting"`   // the oldest first
	Failed    []Issue        `json:"failed"`    // each node's latest first
}

// Issue is something that waits or has failed, with the reason that `yr why` gives.
type Issue struct {
	Kind   string    `json:"kind"` // "instance", "call", "group" or "stream"
	ID     string    `json:"id"`
	Name   string    `json:"name,omitempty"`
	State  string    `json:"state"`
	Reason string    `json:"reason"`
	Since  time.Time `json:"since,omitzero"`
}

// Admits reports whether an issue that has waited since the given time would be kept in Waiting.
func (s *Summary) Admits(since time.Time) bool {
	return len(s.Waiting) < MaxIssues || since.Before(s.Waiting[MaxIssues-1].Since)
}

// AddWaiting keeps the issue if it is one of the oldest.
func (s *Summary) AddWaiting(issue Issue) {
	at, _ := slices.BinarySearchFunc(s.Waiting, issue.Since, func(i Issue, t time.Time) int { return i.Since.Compare(t) })
	s.Waiting = slices.Insert(s.Waiting, at, issue)
	s.Waiting = s.Waiting[:min(len(s.Waiting), MaxIssues)]
}

// AddFailed keeps the issue unless the list is full.
func (s *Summary) AddFailed(issue Issue) {
	if len(s.Failed) < MaxIssues {
		s.Failed = append(s.Failed, issue)
	}
}
