package doctor

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"yr/pkg/config"
	"yr/pkg/datadir"
	"yr/pkg/descriptors"
	"yr/pkg/disk"
	"yr/pkg/kernel"
	"yr/pkg/yr"
)

// A large node needs at least these limits.
const (
	minFiles     = 8192
	minProcesses = 4096
	minDisk      = 1 << 30
)

// systemCalls tries the system calls instead of trusting the version: vendors add them to old kernels,
// and sandboxes forbid them.
func systemCalls(c check) {
	var name unix.Utsname
	_ = unix.Uname(&name)
	release := "Linux " + unix.ByteSliceToString(name.Release[:])
	fd, err := unix.MemfdCreate("yr", unix.MFD_ALLOW_SEALING)
	if err != nil {
		c.add(problem, fmt.Sprintf("%s: memfd_create: %v", release, err),
			"use Linux 4.18 or newer; in a container, allow this call in the seccomp profile")
		return
	}
	_ = unix.Close(fd)
	if err := kernel.MemoryBarrier(); err != nil {
		c.add(warning, fmt.Sprintf("%s: %v, so calls can wait behind a Python worker that runs native code", release, err),
			"boot without nohz_full; in a container, allow this call in the seccomp profile")
		return
	}
	c.ok("%s", release)
}

// openFiles checks the limits of the daemon with that pid. With pid 0, it checks the limits that a new daemon would get.
func openFiles(c check, pid int) {
	const raise = "start the node with a higher hard limit: ulimit -Hn 65536 as root, or LimitNOFILE in its unit"
	var files, processes unix.Rlimit
	if err := cmp.Or(unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &files), unix.Prlimit(pid, unix.RLIMIT_NPROC, nil, &processes)); err != nil {
		c.add(warning, "the node's limits cannot be read: "+err.Error(), "run `yr doctor` as its user")
		return
	}
	open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	found := fmt.Sprintf("%d of %d open files are in use", len(open), files.Max)
	switch used := uint64(len(open)); {
	case used+descriptors.ForWorker >= files.Max:
		c.add(problem, found, raise)
	case files.Max < minFiles || used > files.Max/5*4:
		c.add(warning, found+", and each worker takes about three", raise)
	default:
		c.ok("%s", found)
	}
	if processes.Cur < minProcesses {
		c.add(warning, fmt.Sprintf("only %d processes and threads are allowed", processes.Cur), "raise ulimit -u, or LimitNPROC in the node's unit")
	}
}

func resources(c check, s *config.Settings, pid int) {
	cpu, memory := int64(s.Resources[yr.CPU].Float()), int64(s.Resources[yr.Memory].Float())
	found := fmt.Sprintf("%d millicores and %d MB are offered", cpu, memory)
	ours, _ := os.ReadFile("/proc/self/cgroup")
	theirs, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cgroup", pid))
	host := config.Detect()
	inOwnScope := strings.Contains(string(theirs), "-node.scope/") // which has the limits of a login
	known := pid == 0 || string(ours) == string(theirs) || inOwnScope
	if known && (cpu > host.Millicores() || memory > host.MemoryMB) {
		c.add(warning, fmt.Sprintf("%s, but there are %d and %d", found, host.Millicores(), host.MemoryMB),
			"lower values.cpu_num and values.memory_num, or leave them out")
		return
	}
	if fitting := host.FittingMB(int64(s.StoreCapacity >> 20)); known && host.Limited && memory > fitting {
		c.add(warning, fmt.Sprintf("%s, and shared memory and the daemon count against the same limit of %d MB", found, host.MemoryMB),
			fmt.Sprintf("if workers use all that they reserve, set values.memory_num=%d or raise the limit, so that the kernel kills none", fitting))
		return
	}
	c.ok("%s", found)
}

func data(c check, dir string, running bool) {
	const move = "stop the node, move the directory to a disk that lasts, and name it with " + datadir.Option
	free, err := disk.Free(dir)
	switch risk := datadir.Risk(dir); {
	case err != nil:
		c.add(problem, fmt.Sprintf("%s: %v", dir, err), "choose another with "+datadir.Option)
	case !running && !writable(dir):
		c.add(warning, dir+" cannot be written by this user", "give it to this user, or choose another with "+datadir.Option)
	case risk != "":
		c.add(warning, dir+" may not last: "+risk, move)
	case free < minDisk:
		c.add(warning, fmt.Sprintf("%s has only %d MiB free", dir, free>>20), "free some space, or "+move)
	default:
		c.ok("%s, %d GiB free", dir, free>>30)
	}
}

// writable reports whether this user can write in a directory, or make it.
func writable(dir string) bool {
	err := unix.Access(dir, unix.W_OK|unix.X_OK)
	if errors.Is(err, unix.ENOENT) && dir != filepath.Dir(dir) {
		return writable(filepath.Dir(dir))
	}
	return err == nil
}
