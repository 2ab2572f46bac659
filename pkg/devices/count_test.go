package devices

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGPUCount(t *testing.T) {
	mixed := map[string]string{nvidia: "A, 1, GPU-b\nA, 0, GPU-a\nB, 2, GPU-c\n"}
	visible := map[string]string{"CUDA_VISIBLE_DEVICES": "4,6"}
	for _, c := range []struct {
		name    string
		machine machine
		count   int
		want    Cards
		fails   bool
	}{
		{"fewer than found", machine{prints: mixed}, 1, Cards{"GPU/A/count": {0}}, false},
		{"more than found", machine{prints: mixed}, 4, Cards{"GPU/A/count": {0, 1}, "GPU/B/count": {2}, declaredGPUs: {3}}, false},
		{"no driver", machine{}, 2, Cards{declaredGPUs: {0, 1}}, false},
		{"more than visible", machine{env: visible}, 3, Cards{declaredGPUs: {4, 6}}, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			cards, err := Find(t.Context(), c.machine.host(), Options{GPUs: c.machine.prints != nil, GPUCount: c.count})
			require.Equal(t, c.fails, err != nil, err)
			require.Equal(t, c.want, cards)
		})
	}
}
