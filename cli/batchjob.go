//go:build linux && !client

package cli

import (
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"yr/pkg/discovery"
	"yr/pkg/session"
)

// separateBatchJob gives a batch job its own directory of sessions and data if the user's has another node. Jobs that
// begin together take turns, until they call unlock.
func (opt *StartOptions) separateBatchJob() (unlock func()) {
	unlock = func() {}
	if opt.Prefix != "" || opt.Temporary || discovery.BatchJob() == "" {
		return unlock
	}
	usual := discovery.ClaimPrefix()
	if lock, err := os.OpenFile(filepath.Join(usual, "batch.lock"), os.O_CREATE|os.O_RDWR|unix.O_NOFOLLOW, 0o600); err == nil {
		_ = unix.Flock(int(lock.Fd()), unix.LOCK_EX) // without it, the lock of the data directory fails one of the starts
		unlock = func() { _ = lock.Close() }
	}
	f, err := session.Load(filepath.Join(usual, session.LatestLink, "session.json"))
	isTaken := err == nil && f.Alive() && discovery.BatchJobOf(usual) != discovery.BatchJob()
	if own, used := discovery.BatchPrefix(); used || isTaken {
		opt.Prefix = own
		unlock()
	}
	return unlock
}

// noteBatchJob hides a session from the user's other batch jobs.
func noteBatchJob(dir session.Dir) error {
	if discovery.BatchJob() == "" {
		return nil
	}
	return os.WriteFile(filepath.Join(dir.Path, discovery.BatchJobFile), []byte(discovery.BatchJob()), 0o600)
}
