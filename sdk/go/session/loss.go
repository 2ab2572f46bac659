package session

// The rule go-fields: what happens when a Go type has no place for a part of a value.

import (
	"log/slog"

	"yr/pkg/edition"
	"yr/pkg/portable"
	"yr/pkg/yr"
)

// maxLossWarnings bounds the warnings of a session, because senders choose the keys.
const maxLossWarnings = 100

// CheckLoss refuses a loss if the session's edition says so. Otherwise it warns, once for each type and field.
func (s *Session) CheckLoss(loss portable.Loss) error {
	const rule = edition.GoFields
	if s.Edition().Has(rule) {
		return yr.E("value", yr.Deserialization, "%s", loss)
	}
	s.WarnOnce(rule, "a part of a value was dropped: "+loss.String())
	return nil
}

// WarnOnce logs what the old default of a rule has done to a value, unless the session has logged that before.
func (s *Session) WarnOnce(rule edition.Rule, what string) {
	if s.lossWarnings.Load() >= maxLossWarnings {
		return
	}
	if _, warned := s.losses.LoadOrStore(what, true); !warned {
		s.lossWarnings.Add(1)
		s.ReportOldRule(rule)
		slog.Warn("yr: " + what + ". " + rule.Advice())
	}
}
