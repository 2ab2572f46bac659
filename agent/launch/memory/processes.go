package memory

import (
	"bytes"
	"os"
	"slices"
	"strconv"
	"strings"
)

// Reads the memory use of processes; see proc(5).

// Process is a worker, or one of its descendants.
type Process struct {
	PID      int
	Resident uint64 // bytes, shared ones too: cheap to know, and never less than what it uses

	parent, session int
}

// Family is a worker and its descendants.
type Family []Process

// Families returns the families of workers, by the workers' pids. A worker leads a session, so its orphans are found too.
func Families(workers []int) map[int]Family {
	families := make(map[int]Family, len(workers))
	for _, pid := range workers {
		families[pid] = nil
	}
	all := map[int]Process{}
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if p := read(pid); p.Resident > 0 {
				all[pid] = p
			}
		}
	}
	for _, p := range all {
		// Processes were not read at one moment, so parents may form a cycle.
		for above, steps := p, 0; above.PID != 0 && steps < len(all); above, steps = all[above.parent], steps+1 {
			if family, ok := families[above.session]; ok {
				families[above.session] = append(family, p)
				break
			}
		}
	}
	return families
}

// read returns no memory for a process that has ended.
func read(pid int) Process {
	line := file(pid, "stat")
	fields := strings.Fields(string(line[bytes.LastIndexByte(line, ')')+1:])) // from the third on
	p := Process{PID: pid}
	if len(fields) > 21 {
		p.parent, _ = strconv.Atoi(fields[1])
		p.session, _ = strconv.Atoi(fields[3])
		pages, _ := strconv.ParseUint(fields[21], 10, 64)
		p.Resident = pages * uint64(os.Getpagesize()) //nolint:gosec // it is positive
	}
	return p
}

// Resident is an upper bound of Used that costs nothing more.
func (f Family) Resident() (sum uint64) {
	for _, p := range f {
		sum += p.Resident
	}
	return sum
}

// Used is the memory that is the family's own: not files, shared memory, or what is still the template's.
// The kernel walks their page tables for it.
func (f Family) Used() (sum uint64) {
	for _, p := range f {
		rollup := file(p.PID, "smaps_rollup")
		share, ok := field(rollup, "Pss_Anon")
		switch private, _ := field(rollup, "Private_Dirty"); {
		case !ok: // the process denies access
			share, _ = field(file(p.PID, "status"), "RssAnon")
		case len(f) == 1: // so whatever it shares is the template's
			share = min(share, private)
		}
		sum += share
	}
	return sum
}

// Gone reports whether all processes have been reaped. An exiting process shows no memory long before it has freed it.
func (f Family) Gone() bool {
	return !slices.ContainsFunc(f, func(p Process) bool { return len(file(p.PID, "stat")) > 0 })
}

func file(pid int, name string) []byte {
	text, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/" + name) // it may have ended
	return text
}

// field finds a line "Name:   12 kB", and returns bytes.
func field(text []byte, name string) (uint64, bool) {
	_, rest, _ := bytes.Cut(text, []byte("\n"+name+":"))
	number, _, _ := bytes.Cut(rest, []byte("kB"))
	kib, err := strconv.ParseUint(string(bytes.TrimSpace(number)), 10, 64)
	return kib << 10, err == nil
}
