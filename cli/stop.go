//go:build linux && !client

package cli

import (
	"os"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/session"
	"yr/pkg/supervise"
	"yr/pkg/yr"
)

const (
	// stopTimeout is how long `yr stop` waits for a daemon to end, besides the time for handing over keys.
	stopTimeout = 40 * time.Second
	// forceTimeout is the same for --force.
	forceTimeout = 90 * time.Second
)

// SkipHandover makes the next Stop end the node without giving its keys to other nodes.
func SkipHandover(f *session.File) error {
	if err := os.WriteFile(f.Dir.NoHandover(), nil, 0o600); err != nil {
		return yr.E("stop", yr.Unauthorized, "cannot tell the daemon to skip the handover: %v", err)
	}
	return nil
}

// Stop ends the session's daemon and everything it started. Without force it
// asks, and only warns if the daemon takes too long; with force it kills. The daemon
// tells the cluster that its node leaves when nothing runs there any more.
func Stop(f *session.File, force bool, out *Output) error {
	pid := f.ClusterInfo.Daemon.PID
	if !f.Alive() {
		if err := checkVisible(f); err != nil {
			return err
		}
		clearDead(f)
		out.Printf("session %s had ended already; its leftovers are cleared\n", f.SessionID)
		return nil
	}
	if force {
		supervise.KillTree(pid)
		if !waitGone(pid, forceTimeout) {
			return yr.E("stop", yr.Internal, "pid %d did not die within %v of SIGKILL; it hangs in the kernel", pid, forceTimeout)
		}
		f.Dir.Clean(f)
		out.Printf("session %s killed\n", f.SessionID)
		return nil
	}
	timeout := stopTimeout
	if plan, err := session.ReadPlan(f.Dir.Plan()); err == nil {
		timeout += plan.Settings.Handover
	}
	_ = os.Remove(f.Dir.StopWarning()) // of an earlier session in the same directory
	if err := unix.Kill(pid, unix.SIGTERM); err != nil && err != unix.ESRCH {
		return yr.E("stop", yr.Unauthorized, "cannot signal the daemon (pid %d): %v", pid, err)
	}
	if !waitGone(pid, timeout) {
		out.Warnf("the daemon (pid %d) has not ended within %v; `yr stop --force` kills it", pid, timeout)
		return nil
	}
	f.Dir.Clean(f) // the daemon did it, unless it was killed on the way
	if text, err := os.ReadFile(f.Dir.StopWarning()); err == nil {
		out.Warnf("%s", text)
	}
	out.Printf("session %s stopped\n", f.SessionID)
	return nil
}
