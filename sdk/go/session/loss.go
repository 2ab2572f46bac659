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
	if s.lossWarnings.Load() >= maxLossWarnings {
		return nil
	}
	if _, warned := s.losses.LoadOrStore(loss, true); !warned {
		s.lossWarnings.Add(1)
		s.ReportOldRule(rule)
		slog.Warn("yr: a part of a value was dropped: " + loss.String() + ". " + rule.Advice())
	}
	return nil
}
