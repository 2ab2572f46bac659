package route

// The edition of a session: whether the cluster can run it, and which of its old defaults the process has met.

import (
	"cmp"

	"yr/pkg/edition"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// checkEdition refuses a new program whose edition some node would ignore.
func (r *Router) checkEdition(h *wirepb.Hello) error {
	named, err := edition.Parse(h.GetEdition())
	isRunning := h.GetResumeToken() != "" || h.GetRole() == uint32(yr.RoleWorker)
	if err != nil || isRunning || !edition.Oldest.Before(named) || r.opt.RequireRelease == nil {
		return err
	}
	return r.opt.RequireRelease("edition "+named.String(), named.String())
}

func (s *Session) reportOldRules(rules []string) {
	if s.r.opt.OnOldRule == nil {
		return
	}
	job := s.caller.Job
	met := edition.Encounter{
		Tenant: job.Tenant, Application: job.Env["YR_APPLICATION"], Program: cmp.Or(s.command, "a program"),
		Edition: cmp.Or(s.edition, edition.Oldest),
	}
	if s.worker != nil {
		met.Application = cmp.Or(s.worker.Options.GetEnvVars()["YR_APPLICATION"], met.Application)
		met.Program = cmp.Or(s.worker.Options.GetAccount(), "a worker")
	}
	for _, rule := range rules {
		met.Rule = edition.Rule(rule)
		s.r.opt.OnOldRule(met)
	}
}
