package route

// Frames that wait until the owner of one of their IDs is known, because its node does not respond. An administrator's
// frames would wait for that node too. The session's other frames pass them, except for later calls of one instance.

import (
	"context"

	"yr/agent/calls"
	"yr/agent/instances"
	"yr/pkg/access"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
)

var errWithheld = yr.E("call", yr.Unavailable, "the node of one of its IDs has not responded")

// withheld has the waiting frames of a session. It needs the loop's lock.
type withheld struct {
	questions map[access.Question]*openQuestion // by their shared form
	gets      map[yr.ID]bool                    // a program that polls repeats its request
	lanes     map[uint32]*lane                  // by the number of an instance
}

type openQuestion struct {
	cancel  context.CancelFunc
	waiters []func(check func(yr.ID) error)
}

// lane keeps the calls of one number in order.
type lane struct {
	instance *instances.Instance // nil while the BIND, which is the first step, waits
	steps    []*step
}

type step struct {
	isDecided bool
	run       func()
}

// whenDecided calls done when no ID is undecided any more, unless the session ends first.
func (s *Session) whenDecided(o *objections, done func()) {
	open := len(o.undecided)
	if open == 0 {
		done()
	}
	for _, q := range o.undecided {
		question := s.ask(q)
		question.waiters = append(question.waiters, func(check func(yr.ID) error) {
			o.add(q, check(q.ID))
			if open--; open == 0 {
				done()
			}
		})
	}
}

// ask starts a goroutine for each shared question. The end of the session cancels it.
func (s *Session) ask(q access.Question) *openQuestion {
	w, key := &s.withheld, q.Shared()
	if w.questions == nil {
		w.questions = map[access.Question]*openQuestion{}
	}
	if w.questions[key] != nil {
		return w.questions[key]
	}
	ctx, cancel := context.WithCancel(context.Background())
	question := &openQuestion{cancel: cancel}
	w.questions[key] = question
	go func() {
		defer cancel()
		check := s.r.opt.Owners.Await(ctx, q)
		s.r.loop.Do(func() {
			delete(w.questions, key)
			for _, waiter := range question.waiters {
				if ctx.Err() == nil {
					waiter(check)
				}
			}
		})
	}()
	return question
}

func (s *Session) getWhenDecided(id yr.ID) {
	w := &s.withheld
	if w.gets[id] {
		return
	}
	if w.gets == nil {
		w.gets = map[yr.ID]bool{}
	}
	w.gets[id] = true
	o := &objections{undecided: []access.Question{{ID: id, Tenant: s.tenant}}}
	s.whenDecided(o, func() {
		delete(w.gets, id)
		s.get(id, o.first)
	})
}

func (s *Session) bindWhenDecided(m *wirepb.Bind, o *objections) error {
	number, id := m.GetNumber(), yr.ID(m.GetInstanceId())
	if err := s.numbers.check(number); err != nil {
		return err
	}
	s.numbers.vacate(number)
	l := s.newLane(number, nil)
	s.enqueue(number, l, o, func() {
		if o.first != nil {
			l.instance = s.r.instances.Refuse(&s.caller, id, o.first)
		} else {
			l.instance = s.bound(id, m)
		}
		if s.withheld.lanes[number] == l { // or else the number has another target by now
			s.numbers.setInstance(number, l.instance)
		}
	})
	return nil
}

// withholdCall accepts a call, so that it can time out or be canceled, but keeps it from its target.
func (s *Session) withholdCall(c *calls.Call, o *objections) error {
	c.Withhold()
	number := c.Number
	l := s.withheld.lanes[number]
	if l == nil {
		in := s.instance(number)
		if _, isFunction := s.numbers.functions[number]; isFunction || in == nil {
			return s.callWhenDecided(c, o)
		}
		l = s.newLane(number, in)
	}
	if err := s.noteID(c.ID); err != nil {
		return err
	}
	// An instance passes its calls to its home by itself, so the call has an unlisted one until its turn.
	c.Job, c.Target = s.caller.Job, s.r.instances.Failing(s.caller.Job, yr.ID{}, errWithheld).Target()
	if err := s.r.calls.Accept(&s.caller, c); err != nil {
		return err
	}
	s.enqueue(number, l, o, func() { c.Proceed(l.instance.Target(), o.first) })
	return nil
}

func (s *Session) callWhenDecided(c *calls.Call, o *objections) error {
	err := s.call(c)
	if err == nil {
		s.whenDecided(o, func() { c.Proceed(nil, o.first) })
	}
	return err
}

func (s *Session) newLane(number uint32, in *instances.Instance) *lane {
	if s.withheld.lanes == nil {
		s.withheld.lanes = map[uint32]*lane{}
	}
	l := &lane{instance: in}
	s.withheld.lanes[number] = l
	return l
}

// enqueue runs a step when its IDs are decided, and the earlier steps have run.
func (s *Session) enqueue(number uint32, l *lane, o *objections, run func()) {
	added := &step{run: run}
	l.steps = append(l.steps, added)
	s.whenDecided(o, func() {
		added.isDecided = true
		for len(l.steps) > 0 && l.steps[0].isDecided {
			first := l.steps[0]
			l.steps = l.steps[1:]
			first.run()
		}
		if len(l.steps) == 0 && s.withheld.lanes[number] == l {
			delete(s.withheld.lanes, number)
		}
	})
}

// end gives up the questions of a session that has ended, and fails its withheld calls. They would otherwise wait
// forever if they belong to a detached instance.
func (w *withheld) end() {
	gone := yr.E("call", yr.ScheduleCancelled, "its caller has ended before the node of one of its IDs has responded")
	for _, question := range w.questions {
		question.cancel()
		for _, waiter := range question.waiters {
			waiter(func(yr.ID) error { return gone })
		}
	}
	*w = withheld{}
}
