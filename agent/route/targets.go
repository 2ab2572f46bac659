package route

import (
	"cmp"

	"yr/agent/calls"
	"yr/agent/instances"
	"yr/agent/jobs"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// A session calls functions and instances by numbers, which it assigns with DEFINE, CREATE and BIND. Assigning a number
// again releases the function that had it.

func (s *Session) define(m *wirepb.Function) error {
	if err := s.numbers.check(m.GetNumber()); err != nil {
		return err
	}
	code, err := s.caller.Job.RetainCode(m)
	if err != nil {
		return err
	}
	m.Options = cmp.Or(m.GetOptions(), &wirepb.Options{})
	m.Options.Detached = false // a program cannot ask for that
	s.detachChild(m.GetOptions())
	delete(s.withheld.lanes, m.GetNumber())
	s.numbers.setFunction(m.GetNumber(), function{s.r.workers.Define(s.caller.Job, code, m, s.resolveOptions(m, code)), code})
	return nil
}

// create makes an instance, which fails at once if one of its arguments is refused.
func (s *Session) create(m *wirepb.Create, o *objections) error {
	if err := s.numbers.check(m.GetNumber()); err != nil {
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
	endsWithCreator := s.worker != nil && !s.worker.Instance.IsZero() // a function's worker leaves its children behind
	if endsWithCreator && m.GetOptions().GetEndWithHandles() {
		s.detachChild(m.GetOptions())
	}
	var withhold func(*calls.Call)
	if o.first == nil && len(o.undecided) > 0 {
		withhold = func(c *calls.Call) {
			c.Withhold()
			s.whenDecided(o, func() { c.Proceed(nil, o.first) })
		}
	}
	in, err = s.r.instances.Create(&s.caller, id, code, m, cmp.Or(o.first, s.resolveOptions(m, code)), withhold)
	if err == nil {
		s.setInstance(m.GetNumber(), in)
	}
	return err
}

// setInstance gives a number a new target, whose calls do not wait for those of the former one.
func (s *Session) setInstance(number uint32, in *instances.Instance) {
	delete(s.withheld.lanes, number)
	s.numbers.setInstance(number, in)
}

func (s *Session) bind(m *wirepb.Bind) error {
	if err := s.numbers.check(m.GetNumber()); err != nil {
		return err
	}
	id, err := yr.ParseID(string(m.GetInstanceId()))
	if err == nil {
		s.setInstance(m.GetNumber(), s.bound(id, m))
	}
	return yr.Wrap("bind", yr.ParamInvalid, err)
}

func (s *Session) bound(id yr.ID, m *wirepb.Bind) *instances.Instance {
	in := s.r.instances.Bind(&s.caller, id)
	if m.GetFailIfUnreachable() {
		in.FailIfUnreachable()
	}
	if !m.GetCounted() {
		in.AddUncountedHandle()
	}
	return in
}

// resolveOptions completes the options of a function or class, and returns why it can never run.
func (s *Session) resolveOptions(m jobs.CodeMessage, code *jobs.Code) error {
	j, o := s.caller.Job, m.GetOptions()
	o.Language = cmp.Or(m.GetLanguage(), j.Language)
	if s.worker != nil {
		j.InheritFunction(o, s.worker.Options)
		jobs.InheritCode(o, s.worker.Options)
	}
	if err := s.r.checkAffinities(o); err != nil {
		return err
	}
	return cmp.Or(s.r.opt.Launcher.Knows(o.GetLanguage()), jobs.NormalizeContainer(o), s.confineOptions(o), s.r.jobs.ResolveOptions(j, o, code))
}

// checkAffinities refuses a test of labels that an older node would take for true.
func (r *Router) checkAffinities(o *wirepb.Options) error {
	for _, rule := range o.GetAffinities() {
		for _, test := range rule.GetTests() {
			if scheduler.Operator(test.GetOp()) == scheduler.FewerThan && r.opt.RequireRelease != nil {
				return r.opt.RequireRelease("a limit of instances on each node", "0.5")
			}
		}
	}
	return nil
}

func (s *Session) instanceEnded() { s.numbers.instanceEnded(&s.caller) }

// instance returns nil for a number that the session has never given to an instance.
//
// hot: once per call of a method.
func (s *Session) instance(number uint32) *instances.Instance {
	n := &s.numbers
	if in := n.instances[number]; in != nil {
		return in
	}
	j := cmp.Or(s.caller.Job, s.r.jobs.Placeholder())
	if end := cmp.Or(n.ordinary.get(number), n.otherEnds.get(number)); end != nil {
		return s.r.instances.Ended(j, end)
	}
	if 0 < number && number <= max(n.ordinary.forgotten, n.otherEnds.forgotten) {
		return s.r.instances.Failing(j, yr.ID{}, errForgotten)
	}
	return nil
}

func (s *Session) releaseTargets() { s.numbers.release(&s.caller) }

// Packages returns the URIs of the code of running programs.
func (r *Router) Packages() []string {
	defer r.loop.View().Unlock()
	return r.jobs.Packages()
}
