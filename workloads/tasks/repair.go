package tasks

import (
	"cmp"
	"slices"
	"strings"
)

// Move asks that invocations of one function continue with another version of it.
type Move struct {
	IDs    []ID   `json:"ids"`
	To     string `json:"to"`      // a version; empty: the latest
	DryRun bool   `json:"dry_run"` // their journals are replayed, and nothing else is done
	Force  bool   `json:"force"`   // their journals are not replayed first
}

// Moved is the answer for one invocation.
type Moved struct {
	ID      ID     `json:"id"`
	Version string `json:"version"`
	Error   string `json:"error,omitempty"` // why it stays where it is
}

// Queue is the one whose workers run the invocation.
func (v *Invocation) Queue() Queue { return cmp.Or(v.Moved, v.ID.Queue()) }

// Move has the invocation continue with the code of another queue of its function.
func (v *Invocation) Move(to Queue) error {
	if v.State == Running || v.State == Succeeded {
		return ErrNoMove
	}
	v.Moved = to
	return nil
}

// Pause keeps the invocation from workers, or lets it have them again. A running attempt continues until it sleeps or ends.
func (v *Invocation) Pause(paused bool) error {
	if v.Ended != 0 {
		return ErrEnded
	}
	v.Paused = paused
	return nil
}

// Warn adds a warning, unless it is known or there are MaxWarnings.
func (v *Invocation) Warn(text string) {
	if text = Preview(text); len(v.Warnings) < MaxWarnings && !slices.Contains(v.Warnings, text) {
		v.Warnings = append(slices.Clip(v.Warnings), text)
	}
}

// Preview cuts a text for people to MaxShown bytes of UTF-8.
func Preview(text string) string { return strings.ToValidUTF8(text[:min(len(text), MaxPreview)], "?") }
