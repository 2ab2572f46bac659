// Package devices finds the accelerators of this machine.
//
// Cards are offered as resources "GPU/<model>/count" and "NPU/<model>/count". The
// vendors' tools and the device files are looked at through Host, so that tests
// need no card.
package devices

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"yr/pkg/yr"
)

// toolTimeout bounds a vendor's tool; nvidia-smi takes seconds on a cold driver.
const toolTimeout = 10 * time.Second

// Names of cards whose tool does not tell.
const (
	defaultGPU = "cuda"
	defaultNPU = "Ascend"
)

const (
	uuidPrefix = "GPU-"
	npuFiles   = "/dev/davinci[0-9]*"
)

// card is one that the machine has.
type card struct {
	index int
	model string
	uuid  string // of a GPU
}

// Options say what to look for.
type Options struct {
	GPUs     bool   // gpu_collection_enable
	GPUCount int    // gpu_count; 0 offers the GPUs that are found
	NPUs     string // npu_collection_mode; "off" looks for none
}

// Host is the machine that is looked at.
type Host struct {
	// Run runs a program and returns what it printed.
	Run func(ctx context.Context, name string, args ...string) (string, error)
	// Glob lists files.
	Glob func(pattern string) ([]string, error)
	// LookupEnv reads the daemon's environment, which may hide cards from it.
	LookupEnv func(string) (string, bool)
}

// Local is this machine.
func Local() Host {
	return Host{
		Run: func(ctx context.Context, name string, args ...string) (string, error) {
			out, err := exec.CommandContext(ctx, name, args...).Output()
			return string(out), err
		},
		Glob:      filepath.Glob,
		LookupEnv: os.LookupEnv,
	}
}

// Cards are card numbers by resource name, as in {"GPU/A100/count": {0, 1}}. GPUs are
// numbered in the order of their bus, NPUs from 0 in the order of their device files.
type Cards map[string][]int

// Resources is how many there are of each.
func (c Cards) Resources() yr.Resources {
	r := make(yr.Resources, len(c))
	for name, cards := range c {
		r[name] = yr.Amount(float64(len(cards)))
	}
	return r
}

// Find looks for cards. An error says what was asked for and could not be
// found out; the cards found nevertheless are returned with it.
func Find(ctx context.Context, h Host, o Options) (Cards, error) {
	cards := Cards{}
	var errs []error
	if o.GPUs {
		errs = append(errs, h.gpus(ctx, cards))
	}
	if o.GPUCount > 0 {
		errs = append(errs, h.setGPUCount(cards, o.GPUCount))
	}
	if !strings.EqualFold(o.NPUs, "off") {
		errs = append(errs, h.npus(ctx, cards))
	}
	for _, list := range cards {
		slices.Sort(list)
	}
	return cards, errors.Join(errs...)
}

func (h Host) gpus(ctx context.Context, cards Cards) error {
	ctx, cancel := context.WithTimeout(ctx, toolTimeout)
	defer cancel()
	text, err := h.Run(ctx, "nvidia-smi", "--query-gpu=name,index,uuid", "--format=csv,noheader")
	if err != nil {
		return yr.E("find GPUs", yr.ParamInvalid,
			"function_agent.args.gpu_collection_enable is set, but nvidia-smi cannot be asked (%v); install the driver, or leave the option off", err)
	}
	var all []card
	for line := range strings.Lines(text) {
		fields := strings.Split(line, ",")
		n := len(fields)
		if n < 3 {
			continue
		}
		if index, err := strconv.Atoi(strings.TrimSpace(fields[n-2])); err == nil {
			all = append(all, card{index, model(strings.Join(fields[:n-2], ","), defaultGPU), strings.TrimSpace(fields[n-1])})
		}
	}
	const variable = "CUDA_VISIBLE_DEVICES"
	shown := h.visible(variable, all)
	list, _ := h.LookupEnv(variable)
	order, _ := h.LookupEnv("CUDA_DEVICE_ORDER")
	mixed := slices.ContainsFunc(all, func(c card) bool { return c.model != all[0].model })
	switch {
	case strings.Contains(list, "MIG-"):
		return yr.E("find GPUs", yr.ParamInvalid, "%s=%s names a part of a card, so no GPU is offered; name whole cards", variable, list)
	case mixed && order != "PCI_BUS_ID" && len(shown) > 0 && len(shown) < len(all) && !strings.Contains(list, uuidPrefix):
		// CUDA counts from the fastest then, and no tool tells which that is.
		return yr.E("find GPUs", yr.ParamInvalid, "%s=%s does not say which cards are meant where their models differ, so no GPU is offered; "+
			"set CUDA_DEVICE_ORDER=PCI_BUS_ID, or name them by the UUIDs of `nvidia-smi -L`", variable, list)
	}
	cards.add("GPU", shown)
	return nil
}

// npus trusts the device files for which cards there are, and asks npu-smi only
// for their names.
func (h Host) npus(ctx context.Context, cards Cards) error {
	files, err := h.Glob(npuFiles)
	if err != nil || len(files) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, toolTimeout)
	defer cancel()
	names := map[int]string{}
	if text, err := h.Run(ctx, "npu-smi", "info", "-m"); err == nil {
		names = npuNames(text)
	}
	numbers := npuNumbers(files)
	all := make([]card, len(numbers))
	for i, n := range numbers { // a container that has davinci4 and davinci5 calls them 0 and 1
		all[i] = card{index: i, model: model(cmp.Or(names[n], names[i]), defaultNPU)}
	}
	cards.add("NPU", h.visible("ASCEND_RT_VISIBLE_DEVICES", all))
	return nil
}

func npuNumbers(files []string) []int {
	var numbers []int
	for _, f := range files {
		if n, err := strconv.Atoi(strings.TrimPrefix(filepath.Base(f), "davinci")); err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers
}

// NPUFileNumber returns the number in the name of the device file of an NPU of Cards.
func (h Host) NPUFileNumber(card int) int {
	files, _ := h.Glob(npuFiles) // fails only for a wrong pattern
	if numbers := npuNumbers(files); card < len(numbers) {
		return numbers[card]
	}
	return card
}

// npuNames reads the table of `npu-smi info -m`: NPU ID, chip ID, logic ID, name.
// A chip without a logic ID is the controller, not a card.
func npuNames(table string) map[int]string {
	names := map[int]string{}
	for _, line := range strings.Split(table, "\n") {
		fields := strings.Fields(line)
		if len(fields) < 4 {
			continue
		}
		if logic, err := strconv.Atoi(fields[2]); err == nil {
			names[logic] = strings.Join(fields[3:], " ")
		}
	}
	return names
}

// visible leaves the cards that a variable lists, as in "0,2". If it is not set that is all, if it is empty none.
func (h Host) visible(variable string, all []card) []card {
	list, set := h.LookupEnv(variable)
	if !set {
		return all
	}
	var shown []card
	for item := range strings.SplitSeq(list, ",") {
		item = strings.TrimSpace(item)
		named := slices.DeleteFunc(slices.Clone(all), func(c card) bool { return !c.is(item) })
		if len(named) != 1 {
			break // as the drivers do: what follows an invalid entry is hidden
		}
		if !slices.Contains(shown, named[0]) {
			shown = append(shown, named[0])
		}
	}
	return shown
}

// is reports whether name is the card's number, or a beginning of its UUID.
func (c card) is(name string) bool {
	return name == strconv.Itoa(c.index) || strings.HasPrefix(name, uuidPrefix) && strings.HasPrefix(c.uuid, name)
}

func (c Cards) add(kind string, found []card) {
	for _, one := range found {
		name := kind + "/" + one.model + "/count"
		c[name] = append(c[name], one.index)
	}
}

// model makes a product name one element of a resource's name.
func model(name, otherwise string) string {
	name = strings.Join(strings.Fields(strings.ReplaceAll(name, "/", " ")), "-")
	if name == "" {
		return otherwise
	}
	return name
}
