package route

import (
	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// Records is a session's access to the records of its tenant.
type Records interface {
	// Ask never blocks. Unless it fails, another goroutine calls respond.
	Ask(m *wirepb.RecordAsk, respond func(*wirepb.RecordAnswer)) error
	// Close cancels the open requests.
	Close()
}

var errNoRecords error = yr.E("records", yr.InitUsage, "this cluster keeps no records: it has no masters")

func (s *Session) recordRequest(corr uint64, m *wirepb.RecordAsk) {
	err := errNoRecords
	if s.r.opt.Records != nil {
		if s.records == nil {
			s.records = s.r.opt.Records(s.caller.Job.Tenant)
		}
		err = s.records.Ask(m, func(response *wirepb.RecordAnswer) {
			s.r.loop.Do(func() { s.caller.Send(wire.RecordAnswer, corr, response) })
		})
	}
	if err != nil {
		s.caller.Send(wire.RecordAnswer, corr, &wirepb.RecordAnswer{Status: wire.StatusOf(err)})
	}
}
