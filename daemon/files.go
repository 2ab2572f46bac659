package daemon

import (
	"context"
	"os"

	"golang.org/x/sys/unix"

	"yr/pkg/session"
)

// openSockets opens the listeners and grants access to the admitted users.
func (b *binder) openSockets() (l listeners, err error) {
	s, dir := &b.plan.Settings, b.plan.Dir
	if _, err := os.Stat(dir.File()); err == nil && b.child.Restarts() > 0 { // the files exist and are in use
		return b.listen()
	}
	guests, err := session.FindGuests(s.AllowedUsers, s.AllowedGroups)
	if err == nil {
		err = dir.MakeSocketDir(guests)
	}
	if err == nil {
		l, err = b.listen()
	}
	if err == nil {
		err = guests.Admit(dir.Socket())
	}
	if err == nil && s.Data == nil { // guests who cannot run code here do not get to operate the node either
		err = guests.Admit(dir.APISocket())
	}
	if closed := dir.ClosedParent(guests); closed != "" {
		b.warn("allowed users may be unable to pass through %s to the node's socket; run `chmod o+x` on it, or mount %s into their containers", closed, dir.SocketDir())
	}
	return l, err
}

// holdDirectories keeps systemd-tmpfiles from deleting a living node's files for their age: it skips locked directories.
func (d *Daemon) holdDirectories() {
	for _, path := range []string{d.plan.Dir.Prefix, d.plan.Settings.DataDir} {
		if dir, err := os.Open(path); err == nil {
			_ = unix.Flock(int(dir.Fd()), unix.LOCK_SH|unix.LOCK_NB)
			d.closers = append(d.closers, closer{path, func(context.Context) error { return dir.Close() }})
		}
	}
}
