package scheduler

// Trial placements on a single node, and plans for work that already runs there.

import "yr/pkg/yr"

// Fit returns a plan for each of its requests if all of them fit on a node together, and nil otherwise.
// It leaves the node as it was.
type Fit func(node Node) []Plan

// NewFit parses requests once for many trials. Invalid requests fit nowhere.
func NewFit(requests ...Request) Fit {
	group := Group{Bundles: requests}
	if group.check() != nil {
		return func(Node) []Plan { return nil }
	}
	state := &State{Nodes: make([]Node, 1)}
	var trial *attempt
	return func(node Node) []Plan {
		state.Nodes[0] = node
		if trial == nil {
			trial = newAttempt(state, group)
		}
		trial.plans = make([]Plan, len(requests))
		defer trial.undo()
		if !trial.arrange() {
			return nil
		}
		return trial.plans
	}
}

// DeviceShares returns the accelerators that a plan takes. Free is the fraction taken of each.
func (p *Plan) DeviceShares() []Device { return p.cards }

// DeviceType returns "GPU" or "NPU" if a resource name or pattern stands for accelerators, and otherwise "".
func DeviceType(resource string) string {
	typ, _, _, _ := splitDevice(resource)
	return typ
}

// Assign returns the plan that gives a request the listed accelerators, whatever is free on the node.
func Assign(node yr.Node, r Request, devices []Device) Plan {
	bundle := ""
	if r.Group != "" {
		bundle = BundleName(r.Group, r.Bundle)
	}
	target, given := Node{ID: node}, room{need: &need{bundle: r.Bundle}}
	for name, value := range r.Need {
		if DeviceType(name) == "" {
			given.need.amounts = append(given.need.amounts, amount{reserved(name, bundle), value})
		}
	}
	for i, device := range devices {
		device.Bundle = bundle
		target.Devices = append(target.Devices, device)
		given.cards = append(given.cards, card{i, device.Free})
	}
	return plan(&target, given, &r)
}
