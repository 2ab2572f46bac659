package cgroup

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/opencontainers/cgroups"
	"github.com/opencontainers/cgroups/fscommon"
	"golang.org/x/sys/unix"
)

const (
	dirMode          = 0o755   // programs such as the JVM read their own limits
	period           = 100_000 // of CPU quotas, in microseconds; the kernel's default
	minMillicores    = 100     // the weight of a worker that reserves less
	normalMillicores = 500     // the default reservation, which has the weight of an ordinary process
	maxShares        = 1 << 18
	killTimeout      = 10 * time.Second
)

// Limits bound the processes of a group together. Zero means no limit.
type Limits struct {
	Weight    int64 `json:"weight,omitempty"` // reserved millicores, which decide the share of a busy CPU
	CPU       int64 `json:"cpu,omitempty"`    // millicores
	MemoryMB  int64 `json:"memory_mb,omitempty"`
	Processes int64 `json:"processes,omitempty"` // threads count too
	// Unweighted leaves Weight out for now. CPU and MemoryMB are 0 then.
	Unweighted bool `json:"-"`
}

// Group is the cgroup of one worker.
type Group struct {
	tree *Tree
	name string
	dirs []string
}

func (g *Group) dir(controller string) string { return filepath.Join(g.tree.dirs[controller], g.name) }

// encodedGroup is a Group on its way to the helper of a node without root.
type encodedGroup struct {
	V2        bool
	TreeDirs  map[string]string
	Name      string
	All, Dirs []string
}

// MarshalJSON implements json.Marshaler.
func (g *Group) MarshalJSON() ([]byte, error) {
	return json.Marshal(encodedGroup{g.tree.v2, g.tree.dirs, g.name, g.tree.all, g.dirs})
}

// UnmarshalJSON implements json.Unmarshaler.
func (g *Group) UnmarshalJSON(text []byte) error {
	var e encodedGroup
	err := json.Unmarshal(text, &e)
	*g = Group{tree: &Tree{v2: e.V2, dirs: e.TreeDirs, all: e.All}, name: e.Name, dirs: e.Dirs}
	return err
}

// IsV2 reports whether the machine uses cgroup v2.
func (g *Group) IsV2() bool { return g.tree.v2 }

// Command returns a command that enters a v2 group before its program starts.
func (g *Group) Command(args []string) *exec.Cmd {
	enter := []string{"-c", `echo 0 >"$0/cgroup.procs" && exec "$@"`, g.dirs[0]}
	return exec.Command("sh", append(enter, args...)...)
}

// RuntimePath is the group's cgroupsPath in the configuration of an OCI runtime.
func (g *Group) RuntimePath() string {
	if g.tree.v2 {
		return strings.TrimPrefix(g.dirs[0], mountPoint)
	}
	return g.name // relative to the runtime's own group in each hierarchy
}

// Narrow leaves out the v1 hierarchies that have nothing to enforce for a plain worker. Each costs time at its start
// and end, and the kernel keeps a memory cgroup until the last page that the worker has touched is freed.
func (g *Group) Narrow(l Limits) {
	g.dirs = []string{g.dir("pids")}
	if !l.Unweighted {
		g.dirs = append(g.dirs, g.dir("cpu"))
	}
	if l.MemoryMB > 0 {
		g.dirs = append(g.dirs, g.dir("memory"))
	}
	g.dirs = slices.Compact(g.dirs)
}

// Create makes the group.
func (g *Group) Create(l Limits) (err error) {
	for _, dir := range g.dirs {
		if err := os.Mkdir(dir, dirMode); err != nil && !errors.Is(err, fs.ErrExist) { //nolint:gosec // see dirMode
			return err
		}
	}
	set := func(file string, value any) {
		controller, _, _ := strings.Cut(file, ".")
		failure := cgroups.WriteFile(g.dir(controller), file, fmt.Sprint(value))
		switch {
		case strings.Contains(file, "sw") && errors.Is(failure, fs.ErrNotExist): // the kernel does not account for swap
		case file == "cpu.cfs_quota_us" && errors.Is(failure, unix.EINVAL): // the node's own quota is lower
		default:
			err = errors.Join(err, failure)
		}
	}
	shares, quota := uint64(min(max(l.Weight, minMillicores)*1024/normalMillicores, maxShares)), max(l.CPU*period/1000, 1000) //nolint:gosec,nolintlint // positive
	if l.Processes > 0 {
		set("pids.max", l.Processes)
	}
	if l.Unweighted {
		return err
	}
	if g.tree.v2 {
		set("cpu.weight", min(shares*100/1024, 10_000))
		if l.CPU > 0 {
			set("cpu.max", quota)
		}
		if l.MemoryMB > 0 {
			set("memory.max", l.MemoryMB<<20)
			set("memory.swap.max", 0)
		}
		return err
	}
	set("cpu.shares", shares)
	if l.CPU > 0 {
		set("cpu.cfs_quota_us", quota)
	}
	if l.MemoryMB > 0 {
		set("memory.limit_in_bytes", l.MemoryMB<<20)
		set("memory.memsw.limit_in_bytes", l.MemoryMB<<20)
	}
	return err
}

// Add moves a process and its descendants into the group. The kernel may take tens of milliseconds for that.
func (g *Group) Add(pid int) error {
	for _, dir := range g.dirs {
		if err := move(dir, pid); err != nil {
			return err
		}
	}
	// A glob would also list the folder of each thread, which costs more than the move.
	threads, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/children", pid, thread.Name()))
		for field := range strings.FieldsSeq(string(children)) {
			if child, err := strconv.Atoi(field); err == nil {
				_ = g.Add(child) // a setuid program may not be moved
			}
		}
	}
	return nil
}

func move(dir string, pid int) error {
	if err := cgroups.WriteFile(dir, cgroups.CgroupProcesses, strconv.Itoa(pid)); !errors.Is(err, unix.ESRCH) {
		return err
	}
	return nil
}

// OOMKilled reports whether the kernel has killed a process of the group for lack of memory.
func (g *Group) OOMKilled() bool {
	file := "memory.oom_control"
	if g.tree.v2 {
		file = "memory.events"
	}
	kills, _ := fscommon.GetValueByKey(g.dir("memory"), file, "oom_kill")
	return kills > 0
}

// HitProcessLimit reports whether the group was refused a process or a thread.
func (g *Group) HitProcessLimit() bool {
	refusals, _ := fscommon.GetValueByKey(g.dir("pids"), "pids.events", "max")
	return refusals > 0
}

// Processes lists the processes of the group and of the groups below it.
func (g *Group) Processes() []int {
	pids, _ := cgroups.GetAllPids(g.dir("pids"))
	return pids
}

// Remove kills the group's processes and removes it. A group that does not exist is no error.
func (g *Group) Remove() (err error) {
	deadline := time.Now().Add(killTimeout)
	for pids := g.Processes(); len(pids) > 0 && time.Now().Before(deadline); pids = g.Processes() {
		_ = cgroups.WriteFile(g.dir("pids"), "pids.max", "0") // or a fork bomb would replace its processes
		for _, pid := range pids {
			if pid > 0 { // 0 stands for a process of another pid namespace
				_ = unix.Kill(pid, unix.SIGKILL)
			}
		}
		time.Sleep(time.Millisecond)
	}
	for _, dir := range g.tree.all {
		err = errors.Join(err, cgroups.RemovePath(filepath.Join(dir, g.name)))
	}
	return err
}
