//go:build linux && !client

package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/config"
	"yr/pkg/datadir"
	"yr/pkg/descriptors"
	"yr/pkg/discovery"
	"yr/pkg/kernel"
	"yr/pkg/retry"
	"yr/pkg/session"
	"yr/pkg/space"
	"yr/pkg/yr"
)

// readyTimeout is how long a daemon may take to be ready, or to say what it waits for.
const readyTimeout = 120 * time.Second

// signalDelay is how long a signal may take to end a context, on a busy machine.
const signalDelay = 500 * time.Millisecond

// StartOptions say what to start.
type StartOptions struct {
	Master    bool
	Temporary bool
	OwnerPID  int    // the cluster ends with this process; 0: none
	Prefix    string // of sessions; empty: this user's
	StateDir  string // for the data, unless values.data_dir is set
	FixPorts  bool
	InfoFile  string // also write the master info line here
	MasterURL string // ask here where to join
	Config    *config.Config

	// LogCopy gets the daemon's log from its first line on; nil: nobody does.
	LogCopy *LogCopy

	// DataService: be what [ds_worker.args] says, a worker or a coordinator of the data system.
	DataService bool

	Version string
	Begun   time.Time
}

// Started is a running session; Stop ends it.
type Started struct {
	Session *session.File
	Timing  []session.Step
	parent  *os.Process
	ended   chan struct{} // closed when the parent has
	status  int           // of the parent, once it has ended

	madeToken bool // the token was neither given nor stored, and the output is not a batch job's readable file
	tlsJoin   tlsJoin
}

// Start starts a daemon and waits until it is ready. If it fails or ctx ends
// first, nothing of it is left but, after a failure, its logs.
func Start(ctx context.Context, opt StartOptions, out *Output) (*Started, error) {
	s, err := startOnce(ctx, opt, out)
	if errors.Is(err, errMastersUseTLS) {
		opt.Config = opt.Config.With(true, "values", "fs", "tls", "from_token")
		return startOnce(ctx, opt, out)
	}
	return s, err
}

func startOnce(ctx context.Context, opt StartOptions, out *Output) (*Started, error) {
	if err := loopbackIsUp(); err != nil {
		return nil, err
	}
	if err := descriptors.CheckStart(); err != nil {
		return nil, err
	}
	defer opt.separateBatchJob()()
	plan, undo, lock, err := opt.draft(ctx, out)
	if err != nil {
		return nil, err
	}
	defer func() { _ = lock.Close() }()
	dir, settings := plan.Dir, &plan.Settings
	if !opt.DataService { // its arguments were checked as such
		for _, key := range opt.Config.Misspelled() {
			out.Warnf("%s", key)
		}
	}
	s, starter, err := launch(plan, lock)
	if err != nil {
		undo()
		return nil, err
	}
	opt.LogCopy.begin(dir)
	if others := others(settings.Masters, settings.MasterIndex); len(others) > 0 {
		out.Printf("Waiting for the other masters; run the same command on %s\n", strings.Join(others, ", "))
	}
	greeting, err := s.await(ctx, starter, out)
	if err != nil {
		s.Stop()
		if ctx.Err() != nil {
			undo()
			return nil, yr.E("start", yr.Interrupted, "interrupted; nothing was left running")
		}
		if yr.CodeOf(err) == yr.InitConnection && mastersStartedWithTLS(ctx, settings) {
			return nil, errMastersUseTLS
		}
		return nil, fmt.Errorf("%w\nThe log is %s", err, dir.DaemonLog())
	}
	warnOfDroppedTLS(settings, out)
	for _, w := range greeting.Warnings {
		out.Warnf("%s", w)
	}
	s.Timing, s.madeToken = greeting.Timing, settings.TokenIsNew && discovery.BatchJob() == ""
	s.tlsJoin = tlsJoinOf(settings)
	if err := keepIdentity(settings); err != nil {
		out.Warnf("the name and the token were not kept, so give them to the next start again: %v", err)
	}
	if s.Session, err = session.Load(dir.File()); err != nil {
		s.Stop()
		return nil, err
	}
	if opt.InfoFile != "" && s.Session.MasterInfo != "" {
		if err := os.WriteFile(opt.InfoFile, []byte(s.Session.MasterInfo), 0o600); err != nil {
			out.Warnf("the master info was not written: %v", err)
		}
	}
	return s, nil
}

// loopbackIsUp fails where a machine cannot reach itself, by whatever address: a new
// network namespace is like that.
func loopbackIsUp() error {
	links, err := net.Interfaces()
	if err != nil {
		return nil //nolint:nilerr // nobody can tell, and a daemon that cannot listen will say so
	}
	if slices.ContainsFunc(links, func(l net.Interface) bool {
		return l.Flags&(net.FlagLoopback|net.FlagUp) == net.FlagLoopback|net.FlagUp
	}) {
		return nil
	}
	return yr.E("start", yr.ParamInvalid, "the loopback interface is down, so this machine cannot reach itself; as root: ip link set lo up")
}

// draft says what the daemon will be, and puts everything in place for it: its
// directories, its plan, and the lock that its parent must hold. undo removes them.
func (opt *StartOptions) draft(ctx context.Context, out *Output) (plan *session.Plan, undo func(), lock *os.File, err error) {
	settings, err := opt.settings(ctx)
	if err != nil {
		return nil, nil, nil, err
	}
	dir, undo, lock, err := prepare(opt, &settings, out)
	if err != nil {
		return nil, nil, nil, err
	}
	if err = resolveIdentity(ctx, &settings); err == nil {
		err = opt.issueCertificate(&settings)
	}
	if err == nil {
		plan = &session.Plan{
			Dir: dir, Master: opt.Master, Temporary: opt.Temporary, OwnerPID: opt.OwnerPID,
			FixPorts: opt.FixPorts, Version: opt.Version, Begun: opt.Begun, Settings: settings,
		}
		err = errors.Join(opt.Config.Save(dir.Config()), plan.Write(), noteBatchJob(dir))
	}
	if err != nil {
		undo()
		_ = lock.Close()
		return nil, nil, nil, err
	}
	return plan, undo, lock, nil
}

// prepare makes the directories and takes the data directory's lock. undo removes what it made.
func prepare(opt *StartOptions, settings *config.Settings, out *Output) (dir session.Dir, undo func(), lock *os.File, err error) {
	chosen := opt.Prefix
	if err := choosePrefix(opt); err != nil {
		return dir, nil, nil, err
	}
	prefixIsNew := !exists(opt.Prefix)
	ClearStale(opt.Prefix)
	session.Prune(opt.Prefix, settings.Log.MaxSessions)
	if err := refuseSecond(opt); err != nil {
		return dir, nil, nil, err
	}
	if settings.DataDir == "" && !opt.Temporary {
		if settings.DataDir, err = resolveDataDir(chosen, opt.StateDir, out); err != nil {
			return dir, nil, nil, err
		}
	}
	deploy := opt.Config.DeployPath()
	if opt.Temporary {
		deploy = "" // its directory is removed with it
	}
	deployIsNew := deploy == "" || !exists(deploy)
	if settings.DataDir != "" {
		space.ReleaseForStart(settings.DataDir)
	}
	dir, err = session.Create(opt.Prefix, deploy, opt.Begun)
	if err != nil {
		return dir, nil, nil, err
	}
	if opt.Temporary {
		settings.HostIP, settings.LocalIP = "127.0.0.1", "127.0.0.1"
		settings.DataDir = dir.TemporaryData()
	}
	// The daemon runs in the session's directory, where early 0.1.0 kept data with a relative path.
	if abs, err := filepath.Abs(settings.DataDir); err == nil && !exists(filepath.Join(dir.Path, settings.DataDir)) {
		settings.DataDir = abs
	}
	opt.Config = opt.Config.
		With(settings.DataDir, "values", "data_dir").
		With(dir.Path, "values", "deploy_path").
		With(settings.HostIP, "values", "host_ip").
		With(settings.LocalIP, "values", "local_ip")
	dataIsNew := !exists(settings.DataDir)
	removeDeploy := func() {
		dir.Clean(nil)
		if deployIsNew {
			dir.Remove()
		}
	}
	undo = func() {
		removeDeploy()
		if dataIsNew {
			_ = os.RemoveAll(settings.DataDir)
		}
		if prefixIsNew {
			_ = os.Remove(opt.Prefix)
		}
	}
	lock, err = datadir.Lock(settings.DataDir)
	if err != nil {
		removeDeploy() // the data directory is another's
		return dir, nil, nil, err
	}
	if d := settings.Data; d != nil {
		dir.LogDir, dir.Sockets = d.LogDir, d.SocketDir
	}
	return dir, undo, lock, nil
}

// choosePrefix gives a temporary cluster a directory of its own, so that it
// never takes the place of the machine's cluster.
func choosePrefix(opt *StartOptions) error {
	if opt.Prefix == "" && opt.Temporary {
		opt.Prefix = filepath.Join("/tmp", fmt.Sprintf("yr_temporary_%d", os.Getuid()))
		if err := os.MkdirAll(opt.Prefix, 0o700); err != nil {
			return err
		}
		if err := session.OwnDir(opt.Prefix); err != nil {
			return err
		}
		pruneTemporary(opt.Prefix)
	}
	if opt.Prefix == "" {
		opt.Prefix = discovery.ClaimPrefix()
	}
	abs, err := filepath.Abs(opt.Prefix)
	opt.Prefix = abs
	return err
}

// keepTemporary bounds how many ended temporary sessions keep their logs.
const keepTemporary = 10

func pruneTemporary(prefix string) {
	dirs, _ := filepath.Glob(filepath.Join(prefix, "2*"))
	ended := dirs[:0]
	for _, d := range dirs {
		if !exists(filepath.Join(d, "run", "plan.json")) {
			ended = append(ended, d) // Glob sorts, and names are times
		}
	}
	for i := 0; i+keepTemporary < len(ended); i++ {
		_ = os.RemoveAll(ended[i])
	}
}

// refuseSecond fails if a session of this prefix or deploy directory lives.
// Temporary clusters live side by side.
func refuseSecond(opt *StartOptions) error {
	files := []string{filepath.Join(opt.Prefix, session.LatestLink, "session.json")}
	if deploy := opt.Config.DeployPath(); deploy != "" {
		files = append(files, filepath.Join(deploy, "session.json"))
	}
	for _, path := range files {
		f, err := session.Load(path)
		if err != nil || !f.Alive() || opt.Temporary {
			continue
		}
		return yr.E("start", yr.AlreadyRunning,
			"session %s already runs under %s (pid %d); stop it with `%s`, or start beside it with another --log-dir-prefix",
			f.SessionID, opt.Prefix, f.ClusterInfo.Daemon.PID, stopCommand(opt.Prefix))
	}
	return nil
}

func stopCommand(prefix string) string {
	if prefix == discovery.OwnPrefix() {
		return "yr stop"
	}
	return "yr stop --log-dir-prefix " + prefix
}

// sign writes into the lock who holds it.
func sign(lock *os.File, pid int, dir session.Dir) error {
	if err := lock.Truncate(0); err != nil {
		return err
	}
	_, err := lock.WriteAt(fmt.Appendf(nil, "pid %d, session %s\n", pid, dir.Path), 0)
	return err
}

// launch starts the parent, detached, with the lock and the pipe through which
// the daemon says that it is ready.
func launch(plan *session.Plan, lock *os.File) (*Started, *os.File, error) {
	log, err := os.OpenFile(plan.Dir.DaemonLog(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = log.Close() }()
	starter, theirs, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	defer func() { _ = theirs.Close() }()
	// What this command inherited from its caller (a script's pipe, say) must not
	// live on in the daemon.
	if err := kernel.CloseAllOnExec(); err != nil {
		_ = starter.Close()
		return nil, nil, fmt.Errorf("close inherited descriptors: %w", err)
	}
	cmd := exec.Command("/proc/self/exe")
	cmd.Args = []string{"yr", "supervise", "--keep", "lock=3", "--keep", "starter=4", "--handover", plan.Settings.Handover.String(),
		"--", "yr", "daemon", plan.Dir.Plan()}
	cmd.Dir = plan.Dir.Path
	cmd.Stdout, cmd.Stderr = log, log
	cmd.ExtraFiles = []*os.File{lock, theirs}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		_ = starter.Close()
		return nil, nil, fmt.Errorf("start the daemon: %w", err)
	}
	_ = sign(lock, cmd.Process.Pid, plan.Dir) // for people only
	s := &Started{parent: cmd.Process, ended: make(chan struct{})}
	go func() {
		defer close(s.ended)
		if cmd.Wait() != nil {
			s.status = 1
		}
	}()
	return s, starter, nil
}

// await reads the daemon's greeting. It owns and closes starter.
func (s *Started) await(ctx context.Context, starter *os.File, out *Output) (*session.Greeting, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	timeout := time.AfterFunc(readyTimeout, cancel)
	defer timeout.Stop()
	defer context.AfterFunc(ctx, func() { _ = starter.SetReadDeadline(time.Now()) })()
	g, err := greet(starter, func(notice string) {
		timeout.Reset(readyTimeout)
		out.Printf("%s\n", Lines(notice))
	})
	if errors.Is(err, errNeverReady) {
		// A Ctrl-C also ends a parent that has not left this process group yet, and that may be heard of first.
		retry.Sleep(ctx, signalDelay)
	}
	if err != nil && ctx.Err() != nil {
		return nil, yr.E("start", yr.Internal, "the daemon was not ready within %v", readyTimeout)
	}
	return g, err
}

// greet waits for the daemon's greeting, and passes on the notices before it. It closes starter.
func greet(starter *os.File, notify func(notice string)) (*session.Greeting, error) {
	defer func() { _ = starter.Close() }()
	for lines := json.NewDecoder(starter); ; {
		g := &session.Greeting{}
		switch err := lines.Decode(g); {
		case err != nil:
			return nil, errNeverReady
		case g.Notice != "":
			notify(g.Notice)
		case !g.Ready:
			return nil, &yr.Error{Op: "start", Code: g.Code, Msg: g.Error}
		default:
			return g, nil
		}
	}
}

// Stop ends the session and waits for it.
func (s *Started) Stop() {
	_ = s.parent.Signal(unix.SIGTERM)
	<-s.ended
}
