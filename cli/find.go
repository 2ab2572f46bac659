//go:build linux && !client

package cli

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/datadir"
	"yr/pkg/discovery"
	"yr/pkg/kernel"
	"yr/pkg/session"
	"yr/pkg/supervise"
	"yr/pkg/yr"
)

// Find reads the session, whether its daemon lives or not.
func (w Where) Find() (*session.File, error) {
	f, err := w.load()
	if errors.Is(err, fs.ErrNotExist) {
		return nil, yr.E("find the session", yr.InitConnection,
			"no session under %s; start one with `yr start --master`, or name another place with --log-dir-prefix", w.Prefix)
	}
	if err == nil && errors.Is(unix.Access(f.APISocket, unix.W_OK), fs.ErrPermission) {
		return nil, yr.E("find the session", yr.Unauthorized, "the node under %s %s", f.Dir.Prefix, discovery.NotAdmitted)
	}
	return f, err
}

// FindAlive reads the session and checks that its daemon lives.
func (w Where) FindAlive() (*session.File, error) {
	f, err := w.Find()
	if err != nil {
		return nil, err
	}
	if !f.Alive() {
		if err := checkVisible(f); err != nil {
			return nil, err
		}
		return nil, yr.E("find the session", yr.InitConnection,
			"the daemon of session %s (pid %d) is gone; `yr stop` clears what it left, `yr start --master` starts another",
			f.SessionID, f.ClusterInfo.Daemon.PID)
	}
	return f, nil
}

func (w Where) load() (*session.File, error) {
	path := cmp.Or(w.File, filepath.Join(w.Prefix, session.LatestLink, "session.json"))
	if !w.Own {
		return session.Visit(path)
	}
	return session.Load(path)
}

// ClearStale removes what dead daemons left under prefix.
func ClearStale(prefix string) {
	files, _ := filepath.Glob(filepath.Join(prefix, "*", "session.json"))
	for _, path := range files {
		if st, err := os.Lstat(filepath.Dir(path)); err != nil || !st.IsDir() {
			continue // the link "latest"
		}
		if f, err := session.Load(path); err == nil && !f.Alive() && checkVisible(f) == nil {
			clearDead(f)
		}
	}
}

// checkVisible fails if a session runs in another PID namespace, as when containers share /tmp. Its PIDs mean nothing
// here, so only the lock of its data directory shows that it is alive.
func checkVisible(f *session.File) error {
	isForeign := f.PIDNamespace != "" && f.PIDNamespace != session.OwnPIDNamespace()
	if isForeign && datadir.IsLocked(f.DataDir) {
		return yr.E("find the session", yr.InitConnection,
			"session %s runs in another PID namespace, such as another container's; run this command there", f.SessionID)
	}
	return nil
}

// clearDead ends what is left of a session whose parent died: a daemon that is
// still on its way out, workers that nobody watches any more, and its files.
func clearDead(f *session.File) {
	if pid := f.ChildPID(); pid > 0 && isDaemonOf(pid, f) && !waitGone(pid, 10*time.Second) {
		supervise.KillTree(pid)
	}
	for _, pid := range f.Dir.LiveWorkers() {
		supervise.KillTree(pid)
	}
	f.Dir.Clean(f)
}

// isDaemonOf tells the daemon from a stranger that got its PID: the daemon's
// command line names its plan.
func isDaemonOf(pid int, f *session.File) bool {
	return supervise.CommandHas(pid, f.Dir.Plan())
}

// waitGone waits until a process has ended.
func waitGone(pid int, timeout time.Duration) bool {
	process, err := kernel.OpenProcess(pid)
	if err != nil {
		return errors.Is(err, unix.ESRCH)
	}
	defer func() { _ = process.Close() }()
	timer := time.AfterFunc(timeout, func() { _ = process.Close() })
	defer timer.Stop()
	return process.Wait() == nil
}
