package home

import (
	"context"
	"slices"

	"yr/pkg/durable"
	"yr/workloads/tasks"
)

// A step has two records: what it returned, under its name as d82a33a has it, and its description.

const smallResult = 1 << 10 // bytes of one that is in the description too

// keepStep writes both in one transaction. Either may be missing.
func (h *Home) keepStep(id tasks.ID, name string, returned []byte, s *tasks.Step) {
	if name != "" {
		h.put(stepKey(id, name), returned)
	}
	if s != nil {
		if name != "" && len(returned) <= smallResult {
			s.Value = returned
		}
		h.put(describedKey(id, s.Name), encode(s))
		if s.Event != nil {
			h.takeEvent(id, *s.Event)
		}
	}
}

func checkStep(s *tasks.Step) error {
	if s != nil && (s.Size() > tasks.MaxStep || encode(s) == nil) {
		return tasks.Invalid("the description of step %.80q must be UTF-8, and at most %d bytes", s.Name, tasks.MaxStep)
	}
	return nil
}

// Step returns what a step has returned; nothing if it has not.
func (h *Home) Step(ctx context.Context, id tasks.ID, name string) ([]byte, error) {
	r, _, err := h.opt.Records.Get(ctx, stepKey(id, name))
	return r.Value, err
}

// Steps lists those of an invocation, in the order of their beginnings.
func (h *Home) Steps(ctx context.Context, id tasks.ID) ([]tasks.Step, error) {
	steps := []tasks.Step{}
	for r, err := range durable.All(ctx, h.opt.Records, describedOf(id)) {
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

// Journal is Steps without those that an interrupted restart has left behind.
func (h *Home) Journal(ctx context.Context, v *tasks.Invocation) ([]tasks.Step, error) {
	steps, err := h.Steps(ctx, v.ID)
	return slices.DeleteFunc(steps, func(s tasks.Step) bool { return s.Round != v.Round }), err
}

// restart begins the next round, and then removes the journal. Workers ignore records of other rounds.
func (h *Home) restart(v *tasks.Invocation, r *tasks.Restart) {
	h.change(v, func(v *tasks.Invocation) { v.Restart(r, h.now) })
	h.removeAll(describedOf(v.ID))
	h.removeAll(resultsOf(v.ID))
}

// forgetSteps has a step and all later ones run again. It goes from the last, since it may be cut off.
func (h *Home) forgetSteps(v *tasks.Invocation, from string) error {
	h.commit()
	id := v.ID
	steps, err := h.Journal(h.life, v)
	if err == nil {
		steps, err = tasks.StepsFrom(steps, from)
	}
	for _, s := range slices.Backward(steps) {
		s.Again, s.Value = true, nil
		h.reserve()
		h.remove(stepKey(id, s.Name))
		h.keepStep(id, "", nil, &s)
	}
	return err
}
