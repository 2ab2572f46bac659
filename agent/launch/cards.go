package launch

import (
	"maps"
	"slices"
	"strings"

	"yr/agent/launch/container"
	"yr/pkg/devices"
	"yr/scheduler"
)

// containerCards returns the cards of a contained worker, and renumbers them in its variables.
// A container has only its own cards, so their drivers count them from 0.
func containerCards(spec *Spec) (cards []container.Card) {
	onNode, inContainer := map[string][]int{}, map[string][]int{} // by type
	for resource, numbers := range spec.Devices {
		kind, _, _ := strings.Cut(resource, "/")
		onNode[kind] = append(onNode[kind], numbers...)
	}
	for kind, numbers := range onNode {
		slices.Sort(numbers)
		for i, number := range slices.Compact(numbers) {
			if kind == "NPU" {
				number = devices.Local().NPUFileNumber(number)
			}
			cards, inContainer[kind] = append(cards, container.Card{Type: kind, Number: number}), append(inContainer[kind], i)
		}
	}
	maps.Copy(spec.Env, scheduler.VisibleDevices(inContainer, spec.Env))
	return cards
}
