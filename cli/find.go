package cli

import (
	"cmp"
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"yr/gateway/client"
	"yr/pkg/config"
	"yr/pkg/datadir"
	"yr/pkg/discovery"
	"yr/pkg/session"
	"yr/pkg/supervise"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

// Where says which daemon a command is about: that of a session on this machine,
// or one at an address.
type Where struct {
	Prefix string // --log-dir-prefix
	File   string // -f: a session.json; wins over Prefix

	Address   string         // host:port of any node; wins over both
	Token     string         // of the cluster, for Address; empty: of TokenFile, or of Config
	TokenFile string         // holds it
	CA        string         // a file with an authority to trust; an address without a scheme then uses TLS
	Config    *config.Config // the token and the certificates of this machine
	Warnings  *Output        // is told when the token is sent unencrypted; may be nil

	Own bool // the command ends the session, so it must be this user's
}

// Ask returns a client of the daemon. The caller closes it.
func (w Where) Ask() (*client.Client, error) {
	if w.Address == "" {
		f, err := w.FindAlive()
		if err != nil {
			return nil, err
		}
		if token := cmp.Or(w.Token, os.Getenv("YR_TOKEN")); tokens.Is(token) { // it reduces the local user's rights
			return client.Unix(f.APISocket).As(token), nil
		}
		return client.Unix(f.APISocket), nil
	}
	address, err := nodeAddress(w.Address)
	if err != nil {
		return nil, err
	}
	token := w.Token
	if token == "" && w.TokenFile != "" {
		if token, err = ReadToken(w.TokenFile); err != nil {
			return nil, err
		}
	}
	var s config.Settings
	if w.Config != nil {
		if s, err = w.Config.Settings(); err != nil {
			return nil, err
		}
	}
	token = cmp.Or(token, s.Token)
	secure, err := w.chooseTLS(address, token, s.TLS)
	if err != nil {
		return nil, err
	}
	if secure == nil {
		WarnOfPlainToken(w.Warnings, address, token)
		return client.TCP(address, token), nil
	}
	return client.TLS(address, token, secure), nil
}

// ClusterToken is the token of the cluster that is asked, or a word in its place
// where this user may not read it.
func (w Where) ClusterToken() string {
	if w.Address != "" {
		return cmp.Or(w.Token, "TOKEN")
	}
	f, err := w.Find()
	if err != nil {
		return "TOKEN"
	}
	return readToken(f)
}

// nodeAddress reads --address, [SCHEME://]HOST[:PORT]. Every node answers on its bus port.
func nodeAddress(text string) (string, error) {
	_, text = discovery.SplitScheme(text)
	if _, port, err := net.SplitHostPort(text); err == nil {
		if _, err := strconv.ParseUint(port, 10, 16); err == nil {
			return text, nil
		}
	}
	host := strings.Trim(text, "[]")
	if host == "" || strings.ContainsAny(host, "/ ") || (strings.Contains(host, ":") && net.ParseIP(host) == nil) {
		return "", yr.E("ask a node", yr.ParamInvalid, "--address %.80q is not HOST or HOST:PORT", text)
	}
	return net.JoinHostPort(host, strconv.Itoa(defaultBusPort)), nil
}

// defaultBusPort is where a node answers unless it was told otherwise.
const defaultBusPort = 22773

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
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return err == unix.ESRCH
	}
	defer func() { _ = unix.Close(fd) }()
	return pollReadable(fd, timeout)
}

func pollReadable(fd int, timeout time.Duration) bool {
	deadline := time.Now().Add(timeout)
	for {
		left := time.Until(deadline)
		if left < 0 {
			return false
		}
		n, err := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}, int(left.Milliseconds())+1) //nolint:gosec // a descriptor
		if n > 0 {
			return true
		}
		if err != nil && err != unix.EINTR {
			return false
		}
	}
}
