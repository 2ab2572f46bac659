// Package protect keeps a tenant's plain processes from the files of the node and of other tenants.
//
// A View is what one tenant can reach. It applies to a thread of the daemon that is never used again, and processes that
// this thread starts inherit it. So no code of a tenant, not even a preloaded library, ever runs with the node's rights.
package protect

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// Method is a value of values.tenants.protection.
type Method string

// The methods, the strongest first.
const (
	Users    Method = "users"    // a user ID and a mount namespace
	Landlock Method = "landlock" // the node's user, with Landlock rules
	None     Method = "none"
)

// Choose returns the method that a setting means on this machine, and why no stronger one works. For a setting that
// names a method, the error says that this method does not work.
func Choose(setting string) (Method, error) {
	switch Method(setting) {
	case Users:
		return Users, checkUsers()
	case Landlock:
		return Landlock, checkLandlock()
	case None:
		return None, nil
	}
	noUsers := checkUsers()
	if noUsers == nil {
		return Users, nil
	}
	if err := checkLandlock(); err != nil {
		return None, fmt.Errorf("%w, and %w", noUsers, err)
	}
	return Landlock, noUsers
}

// Rules say what a tenant can reach besides the system's files. Only hidden paths count if they do not exist.
type Rules struct {
	Method Method
	User   User // only for Users

	Hidden   []string // out of reach, also below a readable folder; the other lists may name paths inside them
	Readable []string
	Writable []string
	Logs     string // a folder whose files can be written, but not created or replaced
}

// View is immutable. A nil View restricts nothing.
type View struct {
	rules  Rules
	hidden []string // resolved
	unseen []string // the hidden paths that neither this view nor an earlier one has found
	grants []grant  // parents first
	handle *os.File // of the mount namespace or the ruleset
	root   *os.File // of the mount namespace
}

// NewView applies rules to the files that exist now. It returns previous if that is still right, and nil for None.
func NewView(rules Rules, previous *View) (_ *View, err error) {
	if rules.Method == None {
		return nil, nil //nolint:nilnil // a nil View is valid
	}
	v := &View{rules: rules}
	v.findHidden(previous)
	v.findGrants()
	if previous != nil && slices.Equal(v.grants, previous.grants) && slices.Equal(v.hidden, previous.hidden) {
		return previous, nil
	}
	if rules.Method == Users {
		err = onNewThread(v.makeNamespace)
	} else {
		err = v.makeRuleset()
	}
	if err != nil {
		return nil, err
	}
	return v, nil
}

// Close releases a view that starts no more processes. The garbage collector closes one that was replaced.
func (v *View) Close() {
	if v != nil {
		_, _ = v.handle.Close(), v.root.Close()
	}
}

// Do runs f with the tenant's rights to files, so that f may follow links that the tenant has made. Goroutines that f
// starts have the daemon's rights.
func (v *View) Do(f func() error) error {
	if v == nil {
		return f()
	}
	enter := v.enterRuleset
	if v.rules.Method == Users {
		enter = v.enterNamespace
	}
	return onNewThread(func() error {
		if err := enter(); err != nil {
			return fmt.Errorf("the protection %q could not be applied: %w", v.rules.Method, err)
		}
		return f()
	})
}

// Start calls start, which must start cmd, so that the process is the tenant's. cmd.SysProcAttr must be set.
func (v *View) Start(cmd *exec.Cmd, start func() error) error {
	if v == nil {
		return start()
	}
	if u := v.rules.User; v.rules.Method == Users {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: u.ID, Gid: u.ID, NoSetGroups: true} // the thread has the groups
		return v.Do(start)
	}
	return v.Do(func() error {
		defer forbidTracing()()
		return start()
	})
}

// CanRead reports whether the tenant can open a file or a folder.
func (v *View) CanRead(path string) bool {
	return path != "" && v.Do(func() error {
		fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_NOCTTY|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		return unix.Close(fd)
	}) == nil
}

// onNewThread runs f on a thread that ends afterwards.
func onNewThread(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == os.Getpid() { // the main thread cannot end, so it is kept busy while another one runs f
			defer runtime.UnlockOSThread()
			done <- onNewThread(f)
			return
		}
		done <- f()
	}()
	return <-done
}

// forbidNewPrivileges makes setuid programs such as sudo run without their privileges.
func forbidNewPrivileges() error { return unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) }

var errReplaced = errors.New("the path leads through a link")

// openExact opens a resolved path, and fails if a part of it has become a link since.
func openExact(path string) (int, error) {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return -1, err
	}
	if opened, _ := os.Readlink(descriptorPath(fd)); opened != path {
		return -1, errors.Join(errReplaced, unix.Close(fd))
	}
	return fd, nil
}

func descriptorPath(fd int) string { return fmt.Sprint("/proc/self/fd/", fd) }

// withDescriptor keeps a file open while f uses it, so that its number cannot become that of another view.
func withDescriptor(file *os.File, f func(fd int) error) error {
	conn, err := file.SyscallConn()
	if err != nil {
		return err
	}
	if closed := conn.Control(func(fd uintptr) { err = f(int(fd)) }); closed != nil {
		return closed
	}
	return err
}
