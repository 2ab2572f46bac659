package controller

import (
	"context"
	"slices"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// A step has two records: its result, under the key that early 0.1.0 uses, and its description.

const smallResult = 1 << 10 // results up to this many bytes are copied into the description

// putStep writes a step's result and description in one transaction. Either may be omitted.
func (s *store) putStep(id tasks.ID, name string, returned []byte, step *tasks.Step) {
	if name != "" {
		s.put(stepKey(id, name), returned)
	}
	if step != nil {
		if name != "" && len(returned) <= smallResult {
			step.Value = returned
		}
		s.put(describedKey(id, step.Name), encode(step))
		if step.Event != nil {
			s.takeEvent(id, *step.Event)
		}
	}
}

func checkStep(s *tasks.Step) error {
	if s != nil && (s.Size() > tasks.MaxStep || encode(s) == nil) {
		return tasks.Invalid("the description of step %.80q must be UTF-8, and at most %d bytes", s.Name, tasks.MaxStep)
	}
	return nil
}

// Step returns the result of a step, or nil if the step has not returned.
func (rd Reader) Step(ctx context.Context, id tasks.ID, name string) ([]byte, error) {
	r, _, err := rd.records.Get(ctx, stepKey(id, name))
	return r.Value, err
}

// Steps lists an invocation's steps in the order in which they began.
func (rd Reader) Steps(ctx context.Context, id tasks.ID) ([]tasks.Step, error) {
	steps := []tasks.Step{}
	for r, err := range durable.All(ctx, rd.records, describedOf(id)) {
		var s tasks.Step
		if err == nil {
			err = decode(r, &s)
		}
		if err != nil {
			return nil, err
		}
		steps = append(steps, s)
	}
	tasks.SortSteps(steps)
	return steps, nil
}

// Journal is like Steps, but omits the steps of earlier rounds that an interrupted restart left behind.
func (rd Reader) Journal(ctx context.Context, v *tasks.Invocation) ([]tasks.Step, error) {
	steps, err := rd.Steps(ctx, v.ID)
	return slices.DeleteFunc(steps, func(s tasks.Step) bool { return s.Round != v.Round }), err
}

// restart begins the next round, and then removes the journal. Workers ignore records of other rounds.
func (c *Controller) restart(v *tasks.Invocation, r *tasks.Restart) {
	c.change(v, func(v *tasks.Invocation) {
		v.Restart(r, c.now)
		c.Catalog.upgrade(v)
	})
	c.store.removeAll(describedOf(v.ID))
	c.store.removeAll(resultsOf(v.ID))
}

// forgetSteps marks a step and all later steps to run again. It works backwards, so an interruption leaves a valid journal.
func (c *Controller) forgetSteps(v *tasks.Invocation, from string) error {
	c.store.commit()
	id := v.ID
	steps, err := c.Reader.Journal(c.ctx, v)
	if err == nil {
		steps, err = tasks.StepsFrom(steps, from)
	}
	for _, s := range slices.Backward(steps) {
		s.Again, s.Value = true, nil
		c.store.reserve()
		c.store.remove(stepKey(id, s.Name))
		c.store.putStep(id, "", nil, &s)
	}
	return err
}
