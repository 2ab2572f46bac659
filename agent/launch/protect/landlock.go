package protect

// The method Landlock. Its rules can only allow, so a tenant reads the system's folders and what Rules name.

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The first version of Landlock's ABI with each feature.
const (
	abiRename   = 2 // before it, no file could be moved to another folder, which pip does
	abiTruncate = 3
	abiScopes   = 6 // signals
	abiSockets  = 9 // Unix sockets with a path
)

// Sets of Landlock's rights.
const (
	readFiles = unix.LANDLOCK_ACCESS_FS_EXECUTE | unix.LANDLOCK_ACCESS_FS_READ_FILE | unix.LANDLOCK_ACCESS_FS_READ_DIR |
		unix.LANDLOCK_ACCESS_FS_RESOLVE_UNIX
	useFiles  = readFiles | unix.LANDLOCK_ACCESS_FS_WRITE_FILE | unix.LANDLOCK_ACCESS_FS_TRUNCATE
	allRights = useFiles | (unix.LANDLOCK_ACCESS_FS_REFER<<1 - 1)
)

// systemPaths have programs, libraries and their settings, and the sockets for name lookups and GPUs.
var systemPaths = []string{
	"/bin", "/etc", "/lib", "/lib32", "/lib64", "/nix/store", "/opt", "/sbin", "/snap", "/sys", "/usr",
	"/etc/resolv.conf", "/run/NetworkManager", "/run/connman", "/run/netconfig", "/run/resolvconf", "/run/systemd/resolve",
	"/run/nscd", "/var/lib/sss",
	"/var/cache/fontconfig", "/var/lib/ca-certificates", "/run/nvidia", "/run/nvidia-persistenced", "/tmp/nvidia-mps",
}

// landlockABI returns the kernel's version of Landlock, or 0.
var landlockABI = sync.OnceValue(func() uintptr {
	version, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, 0, 0, unix.LANDLOCK_CREATE_RULESET_VERSION)
	if errno != 0 {
		return 0
	}
	return version
})

func checkLandlock() error {
	if landlockABI() < abiRename {
		return errors.New("the kernel lacks the Landlock of Linux 5.19 or has it turned off")
	}
	return nil
}

func (v *View) makeRuleset() error {
	handled := unix.LandlockRulesetAttr{Handled_access_fs: allRights}
	if landlockABI() < abiTruncate {
		handled.Handled_access_fs &^= unix.LANDLOCK_ACCESS_FS_TRUNCATE
	}
	if landlockABI() < abiSockets {
		handled.Handled_access_fs &^= unix.LANDLOCK_ACCESS_FS_RESOLVE_UNIX
	}
	if landlockABI() >= abiScopes {
		// Each start makes a domain of its own, so a scope for abstract sockets would part the ranks of one NCCL group.
		handled.Scoped = unix.LANDLOCK_SCOPE_SIGNAL
	}
	fd, _, errno := unix.Syscall(unix.SYS_LANDLOCK_CREATE_RULESET, uintptr(unsafe.Pointer(&handled)), unsafe.Sizeof(handled), 0)
	if errno != 0 {
		return os.NewSyscallError("landlock_create_ruleset", errno)
	}
	v.handle = os.NewFile(fd, "ruleset")
	for _, g := range v.grants {
		if err := v.addRule(g, handled.Handled_access_fs); err != nil {
			return fmt.Errorf("allow %s: %w", g.path, err)
		}
	}
	return nil
}

func (v *View) addRule(g grant, handled uint64) error {
	fd, err := openExact(g.path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errReplaced) {
		return nil
	}
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	rule := unix.LandlockPathBeneathAttr{Allowed_access: g.rights & handled, Parent_fd: int32(fd)} //nolint:gosec // a descriptor
	if !g.kind.IsDir() {
		rule.Allowed_access &= useFiles &^ unix.LANDLOCK_ACCESS_FS_READ_DIR
	}
	_, _, errno := unix.Syscall6(unix.SYS_LANDLOCK_ADD_RULE, v.handle.Fd(), unix.LANDLOCK_RULE_PATH_BENEATH,
		uintptr(unsafe.Pointer(&rule)), 0, 0, 0)
	if errno != 0 {
		return errno
	}
	return nil
}

// enterRuleset restricts the calling thread. Root also loses its capabilities, and does not regain them by exec.
func (v *View) enterRuleset() error {
	var none [2]unix.CapUserData
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	if err := errors.Join(forbidNewPrivileges(), unix.Capset(&header, &none[0])); err != nil {
		return err
	}
	if _, _, errno := unix.Syscall(unix.SYS_LANDLOCK_RESTRICT_SELF, v.handle.Fd(), 0, 0); errno != 0 {
		return errno
	}
	return nil
}

// parents counts the daemon's threads that share a Landlock domain with a process.
var parents struct {
	sync.Mutex
	count int
}

// forbidTracing keeps the children of the calling thread out of the daemon's memory: Landlock lets them trace a thread
// of their own domain. The result permits tracing again once the thread has ended.
func forbidTracing() (permit func()) {
	add := func(n int) {
		parents.Lock()
		defer parents.Unlock()
		parents.count += n
		var dumpable uintptr
		if parents.count == 0 {
			dumpable = 1
		}
		_ = unix.Prctl(unix.PR_SET_DUMPABLE, dumpable, 0, 0, 0) // it fails only for other values
	}
	add(1)
	thread := unix.Gettid()
	return func() {
		go func() {
			for unix.Tgkill(os.Getpid(), thread, 0) == nil {
				time.Sleep(time.Millisecond)
			}
			add(-1)
		}()
	}
}
