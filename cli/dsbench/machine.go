package dsbench

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"os"
	"runtime"
	"strings"

	"golang.org/x/sys/unix"

	"yr/pkg/edition"
	"yr/sdk/go/datasystem"
)

// Machine is what figures depend on besides the program.
type Machine struct {
	IP, Version, Commit, Memory, Free, THP, HugePages, MHz string
}

// ThisMachine looks at the machine that it runs on.
func ThisMachine(ip, version string) Machine {
	m := Machine{IP: ip, Version: version, Commit: "Unknown", THP: "Unknown", MHz: "Unknown"}
	memory := fields("/proc/meminfo", ":")
	m.Memory, m.Free = gib(memory["MemTotal"]), gib(memory["MemFree"])
	m.HugePages = memory["HugePages_Free"] + "/" + memory["HugePages_Total"]
	if text, err := os.ReadFile("/sys/kernel/mm/transparent_hugepage/enabled"); err == nil {
		_, chosen, _ := strings.Cut(string(text), "[")
		m.THP, _, _ = strings.Cut(chosen, "]")
	}
	if mhz := fields("/proc/cpuinfo", ":")["cpu MHz"]; mhz != "" {
		m.MHz = mhz
	}
	return m
}

// fields reads a file of lines "name: value"; of several the last counts.
func fields(path, separator string) map[string]string {
	text, _ := os.ReadFile(path)
	found := make(map[string]string)
	for lines := bufio.NewScanner(bytes.NewReader(text)); lines.Scan(); {
		name, value, _ := strings.Cut(lines.Text(), separator)
		found[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	return found
}

// gib turns "1234 kB" into whole gibibytes.
func gib(text string) string {
	var kib uint64
	_, _ = fmt.Sscanf(text, "%d kB", &kib)
	return fmt.Sprintf("%dGi", kib>>20)
}

func (m Machine) row() []string {
	return []string{m.IP, m.Version, m.Commit, m.Memory, m.Free, m.THP, m.HugePages, m.MHz}
}

var machineHeader = []string{"IP", "Version", "Commit ID", "Total Memory", "Free Memory", "THP", "HugePages", "CPU MHz"}

// Text is what `dsbench show` prints.
func (m Machine) Text() string {
	var b strings.Builder
	for i, value := range m.row() {
		fmt.Fprintf(&b, "%s: %s\n", machineHeader[i], value)
	}
	return b.String()
}

// Worker is the node that is measured.
type Worker struct {
	Address, Node, Version string
	Memory                 uint64 // bytes that it may use for values
	CPUs                   int
}

var workerHeader = []string{"Worker address", "Node", "Version", "Shared Memory", "CPUs"}

func (w Worker) row() []string {
	return []string{w.Address, w.Node, w.Version, fmt.Sprintf("%dMB", w.Memory>>20), fmt.Sprint(w.CPUs)}
}

// AskWorker asks the daemon at an address of this machine what it has.
func AskWorker(ctx context.Context, address string) (w Worker, err error) {
	c, err := datasystem.Dial(ctx, datasystem.Options{Address: address, Edition: string(edition.Oldest)})
	if err != nil {
		return w, err
	}
	defer func() { _ = c.Close() }()
	n := c.Node()
	w = Worker{Address: address, Node: n.Name, Version: n.Version, Memory: n.Memory, CPUs: runtime.NumCPU()}
	var set unix.CPUSet
	if unix.SchedGetaffinity(0, &set) == nil {
		w.CPUs = set.Count()
	}
	return w, nil
}
