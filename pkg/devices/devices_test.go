package devices

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

// machine is a Host made of texts: what each program prints, which files there
// are, what the environment says.
type machine struct {
	prints map[string]string
	files  []string
	env    map[string]string
}

func (m machine) host() Host {
	return Host{
		Run: func(_ context.Context, name string, args ...string) (string, error) {
			text, ok := m.prints[strings.Join(append([]string{name}, args...), " ")]
			if !ok {
				return "", errors.New("executable file not found in $PATH")
			}
			return text, nil
		},
		Glob: func(string) ([]string, error) { return m.files, nil },
		LookupEnv: func(name string) (string, bool) {
			value, set := m.env[name]
			return value, set
		},
	}
}

const (
	nvidia  = "nvidia-smi --query-gpu=name,index,uuid --format=csv,noheader"
	npuInfo = "npu-smi info -m"
)

var two = map[string]string{nvidia: "NVIDIA A100-SXM4, 1, GPU-b\nNVIDIA A100-SXM4, 0, GPU-a\nTesla T4, 2, GPU-c\n"}

func TestFind(t *testing.T) {
	alike := map[string]string{nvidia: "T4, 0, GPU-aa11\nT4, 1, GPU-aa22\nT4, 2, GPU-bb33\n"}
	showing := func(prints map[string]string, list string) machine {
		return machine{prints: prints, env: map[string]string{"CUDA_VISIBLE_DEVICES": list}}
	}
	gpus := Options{GPUs: true}
	npuTable := map[string]string{npuInfo: `
	NPU ID                         Chip ID                        Chip Logic ID                  Chip Name
	0                              0                              0                              Ascend 910B4
	0                              1                              -                              Mcu
	1                              0                              1                              Ascend 910B4
`}
	davinci := []string{"/dev/davinci0", "/dev/davinci1"}
	some := []string{"/dev/davinci10", "/dev/davinci4", "/dev/davinci5"}
	for _, row := range []struct {
		name string
		on   machine
		opt  Options
		want Cards
	}{
		{"nothing asked for", machine{prints: two}, Options{NPUs: "off"}, Cards{}},
		{"no card at all", machine{}, Options{NPUs: "all"}, Cards{}},
		{"GPUs by model", machine{prints: two}, Options{GPUs: true},
			Cards{"GPU/NVIDIA-A100-SXM4/count": {0, 1}, "GPU/Tesla-T4/count": {2}}},
		{"GPUs that the environment hides", machine{prints: two, env: map[string]string{"CUDA_VISIBLE_DEVICES": "2,0", "CUDA_DEVICE_ORDER": "PCI_BUS_ID"}},
			Options{GPUs: true}, Cards{"GPU/NVIDIA-A100-SXM4/count": {0}, "GPU/Tesla-T4/count": {2}}},
		{"cards of one model need no order", showing(alike, "2, 1"), gpus, Cards{"GPU/T4/count": {1, 2}}},
		{"nor do all cards", showing(two, "0,1,2"), gpus, Cards{"GPU/NVIDIA-A100-SXM4/count": {0, 1}, "GPU/Tesla-T4/count": {2}}},
		{"an empty list shows none", showing(two, ""), gpus, Cards{}},
		{"by UUID", showing(two, "GPU-c"), gpus, Cards{"GPU/Tesla-T4/count": {2}}},
		{"by the beginning of one", showing(alike, "GPU-aa2,GPU-b"), gpus, Cards{"GPU/T4/count": {1, 2}}},
		{"a beginning of two ends the list", showing(alike, "2,GPU-aa,0"), gpus, Cards{"GPU/T4/count": {2}}},
		{"so does a card that is not there", showing(alike, "1,7,0"), gpus, Cards{"GPU/T4/count": {1}}},
		{"a card that is named twice is one", showing(alike, "1,GPU-aa22"), gpus, Cards{"GPU/T4/count": {1}}},
		{"a GPU without a name", machine{prints: map[string]string{nvidia: ", 0, GPU-a\n"}}, Options{GPUs: true},
			Cards{"GPU/cuda/count": {0}}},
		{"NPUs named by their tool", machine{files: davinci, prints: npuTable}, Options{NPUs: "all"},
			Cards{"NPU/Ascend-910B4/count": {0, 1}}},
		{"NPUs without their tool", machine{files: davinci}, Options{NPUs: "all"}, Cards{"NPU/Ascend/count": {0, 1}}},
		{"NPUs of a container count from 0", machine{files: some}, Options{}, Cards{"NPU/Ascend/count": {0, 1, 2}}},
		{"and are hidden by those numbers", machine{files: some, env: map[string]string{"ASCEND_RT_VISIBLE_DEVICES": "2,4"}},
			Options{}, Cards{"NPU/Ascend/count": {2}}},
		{"NPUs switched off", machine{files: davinci}, Options{NPUs: "OFF"}, Cards{}},
	} {
		t.Run(row.name, func(t *testing.T) {
			cards, err := Find(context.Background(), row.on.host(), row.opt)
			require.NoError(t, err)
			require.Equal(t, row.want, cards)
		})
	}
}

func TestGPUsWithoutADriverSaySo(t *testing.T) {
	cards, err := Find(context.Background(), machine{}.host(), Options{GPUs: true})
	require.ErrorContains(t, err, "nvidia-smi cannot be asked")
	require.Empty(t, cards)
}

func TestCardsThatCannotBeToldApartAreNotOffered(t *testing.T) {
	for list, advice := range map[string]string{"0": "CUDA_DEVICE_ORDER=PCI_BUS_ID", "MIG-1234": "name whole cards"} {
		on := machine{prints: two, env: map[string]string{"CUDA_VISIBLE_DEVICES": list}}
		cards, err := Find(context.Background(), on.host(), Options{GPUs: true})
		require.ErrorContains(t, err, advice)
		require.Empty(t, cards)
	}
}

func TestResources(t *testing.T) {
	require.Equal(t, yr.Resources{"GPU/T4/count": yr.Amount(2)}, Cards{"GPU/T4/count": {0, 1}}.Resources())
}
