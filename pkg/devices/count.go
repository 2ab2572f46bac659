package devices

import (
	"slices"
	"strconv"
	"strings"

	"yr/pkg/yr"
)

// declaredGPUs is the resource of GPUs that a node offers although the machine lacks them.
const declaredGPUs = "GPU/declared/count"

// setGPUCount leaves the n GPUs with the lowest numbers in cards. If there are fewer, it declares the rest.
func (h Host) setGPUCount(cards Cards, n int) error {
	var found []int
	for _, numbers := range cards {
		found = append(found, numbers...)
	}
	slices.Sort(found)
	if len(found) >= n {
		for name, numbers := range cards {
			cards[name] = slices.DeleteFunc(numbers, func(number int) bool { return number > found[n-1] })
			if len(cards[name]) == 0 {
				delete(cards, name)
			}
		}
		return nil
	}
	for _, number := range h.allowedGPUNumbers(n) {
		if len(found) < n && !slices.Contains(found, number) {
			found = append(found, number)
			cards[declaredGPUs] = append(cards[declaredGPUs], number)
		}
	}
	if len(found) < n {
		return yr.E("find GPUs", yr.ParamInvalid,
			"gpu_count is %d, but CUDA_VISIBLE_DEVICES allows only %d; change one of them", n, len(found))
	}
	return nil
}

// allowedGPUNumbers returns the numbers in CUDA_VISIBLE_DEVICES, or the first n if that is not set.
func (h Host) allowedGPUNumbers(n int) (numbers []int) {
	list, isSet := h.LookupEnv("CUDA_VISIBLE_DEVICES")
	if !isSet {
		for number := range n {
			numbers = append(numbers, number)
		}
		return numbers
	}
	for text := range strings.SplitSeq(list, ",") {
		if number, err := strconv.Atoi(strings.TrimSpace(text)); err == nil && number >= 0 {
			numbers = append(numbers, number)
		}
	}
	return numbers
}
