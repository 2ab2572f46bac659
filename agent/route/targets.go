package route

import (
	"cmp"

	"yr/agent/instances"
	"yr/agent/jobs"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

// A session calls functions and instances by numbers, which it assigns with DEFINE, CREATE and BIND. Assigning a number
// again releases the function that had it.

func (s *Session) define(m *wirepb.Function) error {
	slot, err := s.slot(m.GetNumber())
	if err != nil {
		return err
	}
	code, err := s.caller.Job.RetainCode(m)
	if err != nil {
		return err
	}
	m.Options = cmp.Or(m.GetOptions(), &wirepb.Options{})
	slot.set(target{function: s.r.workers.Define(s.caller.Job, code, m, s.resolveOptions(m, code)), code: code})
	return nil
}

// create makes an instance, which fails at once if refused is set.
func (s *Session) create(m *wirepb.Create, refused error) error {
	slot, err := s.slot(m.GetNumber())
	if err != nil {
		return err
	}
	id, err := yr.ParseID(string(m.GetInstanceId()))
	var in *instances.Instance
	if err == nil {
		in, err = s.r.instances.Existing(&s.caller, id)
	}
	if err != nil {
		return yr.Wrap("create "+m.GetName(), yr.ParamInvalid, err)
	}
	if in != nil {
		return s.bind(&wirepb.Bind{Number: m.GetNumber(), InstanceId: id[:], Counted: true})
	}
	code, err := s.caller.Job.RetainCode(m)
	if err != nil {
		return err
	}
	defer code.Release()
	m.Options = cmp.Or(m.GetOptions(), &wirepb.Options{})
	in, err = s.r.instances.Create(&s.caller, id, code, m, cmp.Or(refused, s.resolveOptions(m, code)))
	slot.set(target{instance: in})
	return err
}

func (s *Session) bind(m *wirepb.Bind) error {
	slot, err := s.slot(m.GetNumber())
	if err != nil {
		return err
	}
	id, err := yr.ParseID(string(m.GetInstanceId()))
	if err == nil {
		slot.set(target{instance: s.r.instances.Bind(&s.caller, id)})
		if m.GetFailIfUnreachable() {
			slot.instance.FailIfUnreachable()
		}
		if !m.GetCounted() {
			slot.instance.AddUncountedHandle()
		}
	}
	return yr.Wrap("bind", yr.ParamInvalid, err)
}

// resolveOptions completes the options of a function or class, and returns why it can never run.
func (s *Session) resolveOptions(m jobs.CodeMessage, code *jobs.Code) error {
	j, o := s.caller.Job, m.GetOptions()
	o.Language = cmp.Or(m.GetLanguage(), j.Language)
	if s.worker != nil {
		j.InheritFunction(o, s.worker.Options)
		jobs.InheritCode(o, s.worker.Options)
	}
	return cmp.Or(s.r.opt.Launcher.Knows(o.GetLanguage()), jobs.NormalizeContainer(o), s.confineOptions(o), s.r.jobs.ResolveOptions(j, o, code))
}

func (s *Session) slot(number uint32) (*target, error) {
	if number == 0 || number > maxTargets {
		return nil, yr.E("define", yr.ParamInvalid, "number %d is outside 1 to %d", number, maxTargets)
	}
	for int(number) >= len(s.targets) {
		s.targets = append(s.targets, target{})
	}
	return &s.targets[number], nil
}

func (t *target) set(next target) {
	t.code.Release()
	*t = next
}

func (s *Session) releaseTargets() {
	for _, t := range s.targets {
		t.code.Release()
		if t.instance != nil {
			t.instance.Unbind(&s.caller)
		}
	}
	s.targets = nil
}

// Packages returns the URIs of the code of running programs.
func (r *Router) Packages() []string {
	defer r.loop.View().Unlock()
	return r.jobs.Packages()
}
