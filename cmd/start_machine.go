//go:build linux && !client

package cmd

import (
	"encoding/json"
	"math"
	"strconv"
	"strings"

	"github.com/spf13/pflag"

	"yr/pkg/config"
	"yr/pkg/yr"
)

// maxCores bounds --cpus, so that the millicores fit into 32 bits.
const maxCores = 1_000_000

// machineFlags are the options of `yr start` that say where a node listens and what it offers.
// Each stands for one configuration key.
type machineFlags struct {
	host, dataDir        string
	memory, sharedMemory string
	cpus                 float64
	gpus                 bool
	resources            []string
}

func (m *machineFlags) add(flags *pflag.FlagSet) {
	flags.StringVar(&m.host, "host", "", "listen at this `ADDRESS`; 127.0.0.1 keeps the node local (default: the machine's network address)")
	flags.Float64Var(&m.cpus, "cpus", 0, "offer this many `CORES`, such as 4 or 0.5; 0 runs no user code (default: all)")
	flags.StringVar(&m.memory, "memory", "", "offer this much memory; a `SIZE` is 512M, 8G or a number of MiB (default: all)")
	flags.StringVar(&m.sharedMemory, "shared-memory", "", "`SIZE` of the store for objects, keys and streams (default: a third of the memory)")
	flags.BoolVar(&m.gpus, "gpus", false, "offer the NVIDIA GPUs of this machine; CUDA_VISIBLE_DEVICES chooses among them")
	flags.StringArrayVar(&m.resources, "resource", nil, "offer a custom resource, `NAME=AMOUNT`; may be repeated")
	flags.StringVar(&m.dataDir, "data-dir", "", "keep what survives a stop in this `directory`")
}

// put sets the configuration keys of the options that were given.
func (m *machineFlags) put(flags *pflag.FlagSet, given map[string]any) error {
	set := func(key string, value any) { config.Put(given, strings.Split(key, "."), value) }
	if m.host == "localhost" { // values.host_ip takes no name without a domain
		m.host = "127.0.0.1"
	}
	for _, text := range []struct{ flag, key, value string }{
		{"host", "values.host_ip", m.host}, {"data-dir", "values.data_dir", m.dataDir},
	} {
		if !flags.Changed(text.flag) {
			continue
		}
		if text.value == "" { // an unset shell variable must not open the node to the network
			return usagef("--%s is empty; give it a value, or leave it out for the default", text.flag)
		}
		set(text.key, text.value)
	}
	for _, size := range []struct{ flag, key, value string }{
		{"memory", "values.memory_num", m.memory}, {"shared-memory", "values.shared_memory_num", m.sharedMemory},
	} {
		if !flags.Changed(size.flag) {
			continue
		}
		n, ok := yr.ParseMiB(size.value)
		if !ok {
			return usagef("--%s %s is not a size of at least 1 MiB; write 512M, 8G or a number of MiB", size.flag, size.value)
		}
		set(size.key, n)
	}
	if flags.Changed("cpus") {
		if math.IsNaN(m.cpus) || m.cpus < 0 || m.cpus > maxCores {
			return usagef("--cpus %g is not a number of cores from 0 to %d", m.cpus, maxCores)
		}
		set("values.cpu_num", int64(math.Round(m.cpus*1000)))
	}
	if flags.Changed("gpus") {
		set("function_agent.args.gpu_collection_enable", m.gpus)
	}
	if len(m.resources) == 0 {
		return nil
	}
	resources, err := resourcesJSON(m.resources)
	if err != nil {
		return err
	}
	set("function_agent.args.custom_resources", resources)
	return nil
}

// resourcesJSON turns NAME=AMOUNT pairs into the value of function_agent.args.custom_resources.
func resourcesJSON(pairs []string) (string, error) {
	amounts := map[string]float64{}
	for _, pair := range pairs {
		name, text, _ := strings.Cut(pair, "=")
		amount, err := strconv.ParseFloat(text, 64)
		if name == "" || err != nil || amount < 0 || math.IsNaN(amount) || math.IsInf(amount, 0) {
			return "", usagef("--resource %s is not NAME=AMOUNT, as in --resource ssd=1", pair)
		}
		if _, twice := amounts[name]; twice {
			return "", usagef("--resource names %s twice; give it once", name)
		}
		amounts[name] = amount
	}
	text, err := json.Marshal(amounts)
	return string(text), err
}

// checkPoolFlags refuses the options of `yr start` that a pool's credential decides.
func checkPoolFlags(flags *pflag.FlagSet) error {
	for _, name := range []string{
		"master", "temporary", "join", "master-address", "master-info", "token", "token-file", "cpus", "memory", "block",
	} {
		if flags.Changed(name) {
			return usagef("--pool-credential and --%s exclude each other, because the pool decides that; leave --%[1]s out", name)
		}
	}
	return nil
}
