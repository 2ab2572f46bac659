package yr

import (
	"slices"
	"strings"
	"time"
	"unicode"
)

// MaxIssues bounds each list of a Summary.
const MaxIssues = 8

// FailureWindow is how long a failure stays in a Summary.
const FailureWindow = time.Hour

// Summary counts the work of a node or a cluster, and names a few things that wait or have failed.
// Its size does not depend on how much work there is.
type Summary struct {
	Instances map[string]int `json:"instances"` // by state; ended ones while `yr why` remembers them
	Calls     int            `json:"calls"`     // that have not ended
	Waiting   []Issue        `json:"waiting"`   // the oldest first
	Failed    []Issue        `json:"failed"`    // one for each cause, the latest first
	Tiers     Tiers          `json:"tiers,omitzero"`
}

// Issue is something that waits or has failed, with the reason that `yr why` gives.
type Issue struct {
	Kind   string    `json:"kind"` // "instance", "call", "group" or "stream"
	ID     string    `json:"id"`
	Name   string    `json:"name,omitempty"`
	State  string    `json:"state"`
	Reason string    `json:"reason"`
	Since  time.Time `json:"since,omitzero"`
	Count  int       `json:"count,omitempty"` // of failures with the same cause; the other fields describe the latest

	Cause string `json:"-"` // caches CauseOf(Reason); may be empty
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

// AddFailed merges a failure with the others of its cause, and keeps the latest causes. A failure without a time, which
// a node of an earlier version reports, counts as the oldest.
func (s *Summary) AddFailed(issue Issue) {
	issue.Count = max(1, issue.Count)
	if issue.Cause == "" {
		issue.Cause = CauseOf(issue.Reason)
	}
	at := slices.IndexFunc(s.Failed, func(other Issue) bool { return other.Kind == issue.Kind && other.Cause == issue.Cause })
	switch {
	case at < 0:
		s.Failed = append(s.Failed, issue)
	case issue.Since.After(s.Failed[at].Since):
		issue.Count += s.Failed[at].Count
		s.Failed[at] = issue
	default:
		s.Failed[at].Count += issue.Count
		return
	}
	slices.SortStableFunc(s.Failed, func(a, b Issue) int { return b.Since.Compare(a.Since) })
	s.Failed = s.Failed[:min(len(s.Failed), MaxIssues)]
}

// CauseOf returns the words of a failure's reason without its traceback, numbers and IDs. The dashboard's causes.ts has
// the same rule.
func CauseOf(reason string) string {
	const shortestID = 8
	reason, _, _ = strings.Cut(reason, "\nTraceback")
	words := strings.FieldsFunc(reason, func(c rune) bool { return !unicode.IsLetter(c) && !unicode.IsDigit(c) })
	return strings.Join(slices.DeleteFunc(words, func(word string) bool {
		digit := strings.IndexAny(word, "0123456789")
		return digit == 0 || digit > 0 && len(word) >= shortestID
	}), " ")
}
