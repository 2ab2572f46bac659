package config

import (
	"bufio"
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
)

// Host is what can be found out about this machine.
type Host struct {
	Name      string // host name
	PID       int    // makes the default node_id unique
	IP        string
	Addresses []string // all that this machine has
	CPUs      int
	CPUQuota  int64 // of its cgroup, in millicores; 0: none
	MemoryMB  int64 // what this process may use: the cgroup's limit, else the machine's memory
	Limited   bool  // MemoryMB is a cgroup's limit
}

// Detect looks at this machine.
func Detect() Host {
	name, err := os.Hostname()
	if err != nil || name == "" {
		name = "node"
	}
	memory := memoryMB("/")
	return Host{
		Name: name, PID: os.Getpid(), IP: outboundIP(), Addresses: interfaceIPs(),
		CPUs: runtime.NumCPU(), CPUQuota: cpuQuota("/"), MemoryMB: memory, Limited: memory < memTotal("/")>>20,
	}
}

// Millicores is the CPU that a node offers by default. Under a quota of less than one core it offers one,
// or no call with the default options could ever run.
func (h Host) Millicores() int64 {
	cores := int64(h.CPUs) * 1000
	if h.CPUQuota == 0 {
		return cores
	}
	return min(cores, max(h.CPUQuota, 1000))
}

// maxDaemonReserveMB bounds the eighth of a cgroup's limit that is left to the daemon and its templates.
const maxDaemonReserveMB = 512

// FittingMB is the most that a node can offer so that full workers, a full store and the daemon fit into MemoryMB together.
// sharedMB is the size of the store; 0 means the default, a third of the offer.
// The default offer is all of MemoryMB, because a program may reserve that much.
func (h Host) FittingMB(sharedMB int64) int64 {
	rest := h.MemoryMB - min(h.MemoryMB/8, maxDaemonReserveMB)
	return max(rest-cmp.Or(sharedMB, rest/4), 0)
}

// tree is the layer of found-out values; an unknown one is absent.
func (h Host) tree() map[string]any {
	values := map[string]any{}
	if h.Name != "" {
		values["node_id"] = fmt.Sprintf("%s-%d", h.Name, h.PID)
	}
	if h.IP != "" {
		values["host_ip"] = h.IP
	}
	if h.CPUs > 0 {
		values["cpu_num"] = h.Millicores()
	}
	if h.MemoryMB > 0 {
		values["memory_num"] = h.MemoryMB
	}
	return map[string]any{"values": values}
}

// memoryMB is the smallest memory limit that holds for this process, in MB:
// every cgroup (v2 or v1) from its own up to the root, and the machine itself.
// root is "/" but in tests.
func memoryMB(root string) int64 {
	limit := int64(math.MaxInt64)
	for _, file := range limitFiles(root, "memory", "memory.max", "memory.limit_in_bytes") {
		text, err := os.ReadFile(file)
		if err != nil {
			continue
		}
		// v2 says "max" for no limit, v1 a number near 2^63: neither survives the minimum.
		if n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil && n > 0 {
			limit = min(limit, n)
		}
	}
	if total := memTotal(root); total > 0 {
		limit = min(limit, total)
	}
	if limit == math.MaxInt64 {
		return 0
	}
	return limit >> 20
}

// cpuQuota is the smallest CPU quota of this process's cgroups in millicores; 0 if there is none.
func cpuQuota(root string) (least int64) {
	for _, file := range limitFiles(root, "cpu", "cpu.max", "cpu.cfs_quota_us") {
		// v2 has both numbers in one file. No quota is "max" there, and -1 in v1.
		first, _ := os.ReadFile(file)
		second, _ := os.ReadFile(filepath.Join(filepath.Dir(file), "cpu.cfs_period_us"))
		var quota, period int64
		if _, err := fmt.Sscan(string(first)+" "+string(second), &quota, &period); err != nil || quota <= 0 || period <= 0 {
			continue
		}
		if n := quota * 1000 / period; least == 0 || n < least {
			least = n
		}
	}
	return least
}

// limitFiles lists a controller's file, by its names in v2 and v1, in every cgroup from this process's up.
func limitFiles(root, controller, v2, v1 string) []string {
	f, err := os.Open(filepath.Join(root, "proc/self/cgroup"))
	if err != nil {
		return nil
	}
	defer func() { _ = f.Close() }()
	var files []string
	for lines := bufio.NewScanner(f); lines.Scan(); {
		parts := strings.SplitN(lines.Text(), ":", 3)
		if len(parts) != 3 {
			continue
		}
		var base, file string
		switch {
		case parts[0] == "0" && parts[1] == "":
			base, file = "sys/fs/cgroup", v2
		case hasController(parts[1], controller):
			base, file = "sys/fs/cgroup/"+controller, v1
		default:
			continue
		}
		// A container sees its own cgroup at the mount's root whatever path it is told.
		for dir := filepath.Clean("/" + parts[2]); ; dir = filepath.Dir(dir) {
			files = append(files, filepath.Join(root, base, dir, file))
			if dir == "/" {
				break
			}
		}
	}
	return files
}

func hasController(list, name string) bool {
	for _, c := range strings.Split(list, ",") {
		if c == name {
			return true
		}
	}
	return false
}

func memTotal(root string) int64 {
	f, err := os.Open(filepath.Join(root, "proc/meminfo"))
	if err != nil {
		return 0
	}
	defer func() { _ = f.Close() }()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		fields := strings.Fields(lines.Text())
		if len(fields) >= 2 && fields[0] == "MemTotal:" {
			kb, _ := strconv.ParseInt(fields[1], 10, 64)
			return kb << 10
		}
	}
	return 0
}
