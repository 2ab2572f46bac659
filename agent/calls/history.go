package calls

import (
	"slices"
	"time"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	maxHistory = 4096
	maxReason  = 1024 // bytes
)

// History keeps the reasons why the last calls and instances have failed or ended, for `yr why`.
type History struct {
	byID  map[string]exit
	order []string
}

type exit struct {
	yr.Explanation
	name   string // for summaries; may be empty
	hidden bool
	old    bool // it was there at the last ForgetOld
	at     time.Time
	cause  string // set by the first summary
}

// Add records an end. A hidden one is left out of summaries.
func (h *History) Add(e yr.Explanation, hidden bool) { h.AddNamed(e, "", hidden) }

// AddNamed is like Add, with a name that summaries show instead of the ID.
func (h *History) AddNamed(e yr.Explanation, name string, hidden bool) {
	e.Reason = e.Reason[:min(len(e.Reason), maxReason)]
	if h.byID == nil {
		h.byID = make(map[string]exit)
	}
	if _, known := h.byID[e.ID]; !known {
		h.order = append(h.order, e.ID)
	}
	h.byID[e.ID] = exit{Explanation: e, name: name, hidden: hidden, at: time.Now()}
	if len(h.order) > maxHistory {
		delete(h.byID, h.order[0])
		h.order = h.order[1:]
	}
}

// ForgetOld forgets the ends that the previous call has seen.
func (h *History) ForgetOld() {
	kept := History{byID: make(map[string]exit)}
	for _, id := range h.order {
		if e := h.byID[id]; !e.old {
			e.old = true
			kept.byID[id], kept.order = e, append(kept.order, id)
		}
	}
	*h = kept
}

func (h *History) addCall(c *Call, failure *wire.Value) {
	worker, _ := c.table.locate(c.worker)
	h.Add(yr.Explanation{ID: c.ID.String(), Kind: "call", State: "failed", Reason: c.Name() + ": " + ErrorText(failure), Worker: worker}, false)
}

// Find returns the record of an ID.
func (h *History) Find(id string) (yr.Explanation, bool) {
	e, ok := h.byID[id]
	return e.Explanation, ok
}

// Summarize adds the ended instances and the recent failures to a summary, the latest first.
func (h *History) Summarize(s *yr.Summary) {
	for _, id := range slices.Backward(h.order) {
		e := h.byID[id]
		if e.hidden {
			continue
		}
		if e.Kind == "instance" {
			s.Instances[e.State]++
		}
		failed := e.State != yr.StateExited.String() && e.State != yr.StateEvicted.String()
		if !failed || time.Since(e.at) > yr.FailureWindow {
			continue
		}
		if e.cause == "" {
			e.cause = yr.CauseOf(e.Reason) + e.name
			h.byID[id] = e
		}
		s.AddFailed(yr.Issue{Kind: e.Kind, ID: e.ID, Name: e.name, State: e.State, Reason: e.Reason, Since: e.at, Cause: e.cause})
	}
}
