package ds

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"yr/pkg/session"
	"yr/pkg/yr"
)

// running is a service as its command line shows it.
type running struct {
	pid     int
	started uint64 // tells a recycled PID
	flags   map[string]string
}

// alive reports whether it still runs.
func (r running) alive() bool { return session.Started(r.pid) == r.started }

// waitGone waits until the process has ended.
func (r running) waitGone(timeout time.Duration) bool {
	for deadline := time.Now().Add(timeout); r.alive(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}

// find lists the processes of this machine that are the service at an address.
func (s *Service) find(address string) []running {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	network, _ := os.Readlink("/proc/self/ns/net")
	var found []running
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			continue // it has ended
		}
		args := strings.Split(string(bytes.TrimRight(text, "\x00")), "\x00")
		program := slices.IndexFunc(args, func(arg string) bool { return filepath.Base(arg) == s.Name })
		if program != 0 {
			continue // a shell or an editor that speaks of it
		}
		r := running{flags: map[string]string{}}
		for _, arg := range args[1:] {
			name, value, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
			r.flags[name] = value
		}
		if r.flags[s.Address] != address {
			continue
		}
		if theirs, err := os.Readlink(filepath.Join(filepath.Dir(file), "ns/net")); err == nil && theirs != network {
			continue // in another network namespace, such as a container's, the address means another socket
		}
		r.pid, _ = strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if r.started = session.Started(r.pid); r.started != 0 {
			found = append(found, r)
		}
	}
	return found
}

// one finds the only service at an address.
func (s *Service) one(address string) (running, error) {
	switch found := s.find(address); len(found) {
	case 0:
		return running{}, yr.E("find the "+s.Kind, yr.InitConnection, "No matching process found for %s=%s", s.Address, address)
	case 1:
		return found[0], nil
	default:
		var pids []string
		for _, r := range found {
			pids = append(pids, strconv.Itoa(r.pid))
		}
		return running{}, yr.E("find the "+s.Kind, yr.ParamInvalid,
			"Multiple matching processes found for %s=%s: %s; end the wrong one by its PID", s.Address, address, strings.Join(pids, ", "))
	}
}
