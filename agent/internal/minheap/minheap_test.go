package minheap

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheFirstValueHasTheLeastKeyAfterEveryChange(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var heap Heap[int]
	var handles [200]Handle
	keys := map[int]Key{}
	for step := range 10_000 {
		value := random.IntN(len(handles))
		if step%5 == 0 && heap.Len() > 0 {
			value, _ = heap.First()
		}
		if random.IntN(3) == 0 {
			heap.Remove(&handles[value])
			delete(keys, value)
		} else {
			keys[value] = Key{random.Int64N(20), random.Int64N(20)}
			heap.Set(&handles[value], value, keys[value])
		}
		require.Len(t, keys, heap.Len())
		for other, want := range keys {
			first, _ := heap.First()
			if got, _ := heap.KeyOf(&handles[other]); got != want || want.Less(keys[first]) {
				t.Fatalf("step %d: value %d has key %v, should have %v, and follows %v", step, other, got, want, keys[first])
			}
		}
	}
}
