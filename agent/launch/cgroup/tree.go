// Package cgroup gives each worker a cgroup, v1 or v2, directly below the node's cgroup.
//
// The kernel holds all state: a group's name is made of the node's and the worker's, so a restarted daemon finds it.
package cgroup

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/cgroups"
	"golang.org/x/sys/unix"
)

const (
	mountPoint = "/sys/fs/cgroup"
	// nodeLeaf holds the node's own processes on v2, where a group with controllers for its children has no processes.
	nodeLeaf = "yr-node"
	// staleAge is the age from which an empty group must be one that a killed node has left behind.
	staleAge = 10 * time.Minute
	// enableAttempts allows for processes that fork while they are moved into nodeLeaf.
	enableAttempts = 10
)

var (
	controllers = []string{"memory", "cpu", "pids"}
	groupName   = regexp.MustCompile(`^yr-[0-9a-f]{12}-[\w-]{20}$`)
)

// Tree is the node's cgroup. It is immutable.
type Tree struct {
	v2     bool
	prefix string            // of the names of this node's groups
	dirs   map[string]string // by controller
	all    []string          // the directory in every hierarchy, since OCI runtimes use them all
}

// Claim returns the tree of this process, or why it cannot be managed. On v2 it may move the process into a new scope.
// The data directory distinguishes the nodes of a machine. Its path alone would not, across mount namespaces.
func Claim(dataDir string) (*Tree, error) {
	var stat unix.Stat_t
	_ = unix.Stat(dataDir, &stat) // it need not exist unless the tree is opened
	node := fmt.Sprintf("%s %d %d", dataDir, stat.Dev, stat.Ino)
	if _, err := os.Stat(mountPoint); err != nil {
		return nil, err
	}
	own, err := cgroups.ParseCgroupFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	t := &Tree{v2: cgroups.IsCgroup2UnifiedMode(), prefix: fmt.Sprintf("yr-%.6x-", sha256.Sum256([]byte(node))), dirs: map[string]string{}}
	if t.v2 {
		err = t.findV2()
	} else {
		err = t.findV1(own)
	}
	if err != nil {
		return nil, err
	}
	for _, name := range controllers {
		if t.dirs[name] == "" {
			return nil, fmt.Errorf("the node's cgroup has no %s controller; %s", name, t.controllerAdvice(name))
		}
		if err := unix.Access(t.dirs[name], unix.W_OK); err != nil {
			return nil, fmt.Errorf("cannot write to the node's %s cgroup: %w; %s", name, err, t.accessAdvice(err))
		}
	}
	return t, nil
}

func (t *Tree) controllerAdvice(name string) string {
	if t.v2 && strings.Contains(t.all[0], "/user@") { // systemd before 252 gives users no cpu controller
		return "run `sudo systemctl edit user@.service`, add `Delegate=cpu memory pids` below [Service], and reboot"
	}
	return "enable it in the parent's cgroup.subtree_control, or boot with cgroup_enable=" + name
}

func (t *Tree) accessAdvice(err error) string {
	switch {
	case errors.Is(err, unix.EROFS):
		return "use `docker run --privileged --user 0`, or the chart's agents.containers=true"
	case t.v2:
		return "run `sudo yr start`"
	}
	return "run `sudo yr start`, or boot with systemd.unified_cgroup_hierarchy=1"
}

func (t *Tree) findV1(own map[string]string) error {
	mounts, err := cgroups.GetCgroupMounts(false)
	for _, m := range mounts {
		path, err := m.GetOwnCgroup(own)
		relative, _ := filepath.Rel(m.Root, path)
		if err != nil || !filepath.IsLocal(relative) {
			continue
		}
		dir := filepath.Join(m.Mountpoint, relative)
		t.all = append(t.all, dir)
		for _, name := range m.Subsystems {
			t.dirs[name] = dir
		}
	}
	if cgroups.IsCgroup2HybridMode() {
		t.all = append(t.all, filepath.Join(mountPoint, "unified", own[""]))
	}
	return err
}

func (t *Tree) findV2() error {
	if err := claimV2(t.prefix + "node.scope"); err != nil {
		return err
	}
	dir := ownDir()
	t.all = []string{dir}
	available, err := cgroups.ReadFile(dir, "cgroup.controllers")
	for name := range strings.FieldsSeq(available) {
		t.dirs[name] = dir
	}
	return err
}

// isRoot reports whether a v2 tree is the machine's root, which may have both processes and children.
func (t *Tree) isRoot() bool { return !cgroups.PathExists(filepath.Join(t.all[0], "cgroup.type")) }

// Open enables the controllers for workers, and removes the empty groups that killed nodes have left.
func (t *Tree) Open() error {
	for _, name := range t.names() {
		if info, err := os.Stat(filepath.Join(t.dirs["pids"], name)); err == nil && time.Since(info.ModTime()) > staleAge {
			for _, dir := range t.all {
				_ = unix.Rmdir(filepath.Join(dir, name)) // fails if the group has processes
			}
		}
	}
	if !t.v2 {
		return nil
	}
	err := t.enableControllers()
	for attempt := 1; attempt < enableAttempts && errors.Is(err, unix.EBUSY); attempt++ {
		err = t.enableControllers()
	}
	return err
}

// enableControllers moves all processes of a v2 tree into the leaf, where the tree's limits still apply to them.
func (t *Tree) enableControllers() error {
	dir := t.all[0]
	if leaf := filepath.Join(dir, nodeLeaf); !t.isRoot() {
		if err := errors.Join(os.MkdirAll(leaf, dirMode), moveAll(dir, leaf)); err != nil { //nolint:gosec // see dirMode
			return err
		}
	}
	return cgroups.WriteFile(dir, "cgroup.subtree_control", "+"+strings.Join(controllers, " +"))
}

// Close undoes Open, unless a group is left or other programs share the tree. Those may have started another node.
func (t *Tree) Close() error {
	if !t.v2 || t.isRoot() || len(t.names()) > 0 || !isAlone(filepath.Join(t.all[0], nodeLeaf)) {
		return nil
	}
	dir, leaf := t.all[0], filepath.Join(t.all[0], nodeLeaf)
	enabled, err := cgroups.ReadFile(dir, "cgroup.subtree_control") // an OCI runtime enables more than Open
	return errors.Join(err, cgroups.WriteFile(dir, "cgroup.subtree_control", "-"+strings.Join(strings.Fields(enabled), " -")), moveAll(leaf, dir), cgroups.RemovePath(leaf))
}

func moveAll(from, to string) error {
	pids, err := cgroups.GetPids(from)
	for _, pid := range pids {
		err = errors.Join(err, move(to, pid))
	}
	return err
}

// names lists the groups of all nodes in the tree.
func (t *Tree) names() (names []string) {
	entries, _ := os.ReadDir(t.dirs["pids"])
	for _, e := range entries {
		if groupName.MatchString(e.Name()) {
			names = append(names, e.Name())
		}
	}
	return names
}

// Workers lists the workers of this node that have a group.
func (t *Tree) Workers() (workers []string) {
	for _, name := range t.names() {
		if worker, ok := strings.CutPrefix(name, t.prefix); ok {
			workers = append(workers, worker)
		}
	}
	return workers
}

// WorkerOf returns the worker whose group has the process, or "".
func (t *Tree) WorkerOf(pid int) string {
	paths, _ := cgroups.ParseCgroupFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	path := paths["memory"]
	if t.v2 {
		path = paths[""]
	}
	_, worker, _ := strings.Cut(filepath.Base(path), t.prefix)
	return worker
}

// Group returns a worker's group, which need not exist.
func (t *Tree) Group(worker string) *Group {
	g := &Group{tree: t, name: t.prefix + worker}
	for _, name := range controllers {
		g.dirs = append(g.dirs, g.dir(name))
	}
	g.dirs = slices.Compact(g.dirs)
	return g
}
