package agent

import (
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"yr/agent/route"
	"yr/pkg/kernel"
	"yr/pkg/yr"
)

// watch ends a session when its process dies, even if a child that the process
// forked keeps the connection open. The returned function undoes that, and removes the session's file.
func (a *Agent) watch(s *route.Session, pid int) (forget func()) {
	if pid == 0 { // on another machine: its line tells
		return func() { a.sessions.remove(s.ID(), pid) }
	}
	process, err := kernel.OpenProcess(pid)
	if err != nil { // another pid namespace: the connection alone tells
		return func() { a.sessions.remove(s.ID(), pid) }
	}
	a.wg.Go(func() {
		if process.Wait() == nil { // not closed by forget: the process is gone
			a.router.Leave(s, errors.New("its process died"))
		}
	})
	return func() {
		a.sessions.remove(s.ID(), pid)
		_ = process.Close()
	}
}

// sessionFiles remembers which drivers are connected, so that a restarted daemon
// knows whom to wait for: one empty file for each, "<session>.<pid>".
type sessionFiles struct{ dir string }

func (f *sessionFiles) open(runDir string) error {
	f.dir = filepath.Join(runDir, "sessions")
	if err := os.MkdirAll(f.dir, 0o700); err != nil {
		return yr.Wrap("open agent", yr.DiskFailed, err)
	}
	return nil
}

func (f *sessionFiles) add(id yr.ID, pid int) {
	_ = os.WriteFile(f.path(id, pid), nil, 0o600) // without it, a restarted daemon may not wait for the session
}

func (f *sessionFiles) path(id yr.ID, pid int) string {
	return filepath.Join(f.dir, id.String()+"."+strconv.Itoa(pid))
}

func (f *sessionFiles) remove(id yr.ID, pid int) { _ = os.Remove(f.path(id, pid)) }

// alive returns the sessions whose processes still run with their pids, and forgets the others.
func (f *sessionFiles) alive() map[yr.ID]int {
	entries, err := os.ReadDir(f.dir)
	if err != nil {
		return nil
	}
	pids := make(map[yr.ID]int)
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), nodePrefix) || strings.HasPrefix(e.Name(), workerPrefix) {
			continue
		}
		name, num, _ := strings.Cut(e.Name(), ".")
		id, err := yr.ParseID(name)
		pid, perr := strconv.Atoi(num)
		if err != nil || perr != nil || pid != 0 && errors.Is(unix.Kill(pid, 0), unix.ESRCH) { // 0: on another machine, and may live
			_ = os.Remove(filepath.Join(f.dir, e.Name()))
			continue
		}
		pids[id] = pid
	}
	return pids
}

// remember marks that this node has to do with another one, and nodes lists those.
func (f *sessionFiles) remember(node yr.Node) {
	_ = os.WriteFile(f.nodePath(node), nil, 0o600) // best effort, as add
}

func (f *sessionFiles) forget(node yr.Node) { _ = os.Remove(f.nodePath(node)) }

func (f *sessionFiles) nodePath(node yr.Node) string {
	return filepath.Join(f.dir, nodePrefix+url.PathEscape(string(node)))
}

func (f *sessionFiles) nodes() []yr.Node {
	paths, _ := filepath.Glob(filepath.Join(f.dir, nodePrefix+"*")) // the pattern is good
	var list []yr.Node
	for _, p := range paths {
		if name, err := url.PathUnescape(strings.TrimPrefix(filepath.Base(p), nodePrefix)); err == nil {
			list = append(list, yr.Node(name))
		}
	}
	return list
}

// nodePrefix begins the names of files about nodes; no session's begins so.
const nodePrefix = "node~"

func (f *sessionFiles) close() { _ = os.RemoveAll(f.dir) }

func closeFD(fd int) {
	if fd >= 0 {
		_ = unix.Close(fd)
	}
}
