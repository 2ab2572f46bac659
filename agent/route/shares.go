package route

import (
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// countsForShare reports whether a session needs its tenant's share of the sessions. Quotas of workers bound the others.
func (s *Session) countsForShare() bool { return s.role != yr.RoleWorker && !s.sock.IsWithin() }

// admitToShare refuses a new session of a tenant that has its share. One that resumes was admitted before.
func (s *Session) admitToShare(h *wirepb.Hello) error {
	if !s.countsForShare() || h.GetResumeToken() != "" {
		return nil
	}
	return yr.Wrap("session", yr.RateLimited, s.r.opt.Sessions.Admit(yr.Tenant(h.GetTenant()), 1))
}

func (s *Session) countInShare(delta int64) {
	if s.countsForShare() {
		s.r.opt.Sessions.Add(s.caller.Job.Tenant, delta)
	}
}
