// Package pyenv keeps Python environments with the packages that users ask for.
//
// An environment is found by its content: the interpreter, what is to be installed, and
// the files which that names. It is made once on a machine, however many ask for it and
// from however many daemons. It exists for others from the moment when a link names it,
// which is after its last file was written; what a killed daemon left half-made has no
// link and is swept away.
//
// Whoever uses an environment holds its file "use" locked. The lock passes on to
// workers, so that it lasts as long as one of them does, whatever becomes of the daemon.
package pyenv

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"yr/agent/launch/language"
	"yr/pkg/pins"
	"yr/pkg/retry"
	"yr/pkg/share"
	"yr/pkg/space"
	"yr/pkg/userns"
	"yr/pkg/yr"
)

// Defaults of Options.
const (
	DefaultMaxBytes = 20 << 30
	DefaultMaxIdle  = 30 * 24 * time.Hour
)

const (
	// failureStands is how long the failure to make an environment answers for it:
	// workers of one pool are started several times.
	failureStands = 10 * time.Second
	lockAgain     = 50 * time.Millisecond // between two looks at a lock that another process has
)

// Options configure a Store. They are immutable after New.
type Options struct {
	Dir      string        // where environments are kept; may be shared by daemons of one machine
	MaxBytes int64         // unused environments go, the longest unused first, above this; 0: DefaultMaxBytes
	MaxIdle  time.Duration // unused ones go after this; 0: DefaultMaxIdle
	Env      []string      // for pip and conda, as in os.Environ
	Space    *space.Disk   // the disk of Dir; may be nil

	Tenant yr.Tenant    // pays for the environments in Shares
	Shares *share.Meter // of the disk; may be nil

	SDKVersion string // of the SDK that the node gives to its workers

	// Run starts a command in a session of its own, waits for its end, and kills
	// its process group when ctx ends.
	Run func(ctx context.Context, cmd *exec.Cmd) error
	// Do runs f with the rights to files that those commands have; nil: they have the daemon's.
	Do func(f func() error) error
}

// Want describes an environment. It has one of Pip, Conda and UV.
type Want struct {
	Interpreter string            // path or name; what it can import, the environment can too
	Pip         []string          // requirements and options: arguments of `pip install`, or lines of its files
	Conda       *Conda            //
	UV          string            // the path of a pyproject.toml, which may have a uv.lock beside it
	Dir         string            // relative paths in Pip begin here
	Env         map[string]string // variables for pip and conda, beside Options.Env

	LacksSDKDependencies bool // Interpreter cannot run workers, so these packages are installed after Pip

	// Builder installs Pip in an image. Interpreter, Dir and Options.Env are unused then.
	Builder *language.Builder

	pins []string // of a release; Get takes them out of Pip
}

// Conda names an environment of a conda installation, or says what a new one has.
type Conda struct {
	Home string // the installation, or an environment of it
	Name string // of an existing environment; empty: see File
	File string // the text of an environment.yml
}

// Environment is one that is there. Close it when it is not used any more.
type Environment struct {
	Interpreter string            // its Python
	Vars        map[string]string // for its processes; a PATH here goes before theirs
	Use         *os.File          // held open, it keeps the environment; nil: it is not ours to remove

	pins []string
}

// Close lets the environment go.
func (e *Environment) Close() {
	if e.Use != nil {
		_ = e.Use.Close()
	}
}

// Store is the environments of a machine. Its methods are safe for concurrent use.
type Store struct {
	opt Options

	counting sync.Mutex // keeps an older count from replacing a newer one

	mu     sync.Mutex
	making map[string]*making // by key
	failed map[string]failure // by key
}

// making is an environment that this process makes, or waits for another one to make.
type making struct {
	key     string
	waiting map[*func(string)]struct{} // guarded by Store.mu; when it is empty, nobody wants it any more
	last    string                     // line that was told; guarded likewise
	cancel  context.CancelFunc
	done    chan struct{}
	err     error // readable once done is closed
}

type failure struct {
	err error
	at  time.Time
}

// New returns a store that has done nothing yet.
func New(opt Options) *Store {
	if opt.MaxBytes == 0 {
		opt.MaxBytes = DefaultMaxBytes
	}
	if opt.MaxIdle == 0 {
		opt.MaxIdle = DefaultMaxIdle
	}
	if opt.Do == nil {
		opt.Do = func(f func() error) error { return f() }
	}
	return &Store{opt: opt, making: map[string]*making{}, failed: map[string]failure{}}
}

// Get finds an environment or has it made. tell is given what pip or conda write, line
// by line, perhaps by two goroutines at once. What nobody waits for any more is not made any further.
func (s *Store) Get(ctx context.Context, want Want, tell func(line string)) (*Environment, error) {
	if want.Conda != nil && want.Conda.Name != "" {
		return namedConda(want.Conda)
	}
	want.separatePins()
	if e := s.findUnpinned(want); e != nil {
		return e, nil
	}
	key, err := want.key()
	if err != nil {
		return nil, err
	}
	for ctx.Err() == nil {
		if e := s.find(key); e != nil {
			return e, nil
		}
		m, last, err := s.join(key, want, &tell)
		if err != nil {
			return nil, err
		}
		if last != "" {
			tell(last)
		}
		select {
		case <-m.done:
		case <-ctx.Done():
		}
		s.leave(m, &tell)
		if ctx.Err() == nil && m.err != nil {
			return nil, m.err
		}
	}
	return nil, yr.Wrap("make an environment", yr.ScheduleCancelled, context.Cause(ctx))
}

// join waits with others for an environment; the first one has it made. last is what those were told last.
func (s *Store) join(key string, want Want, tell *func(string)) (m *making, last string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f, ok := s.failed[key]; ok {
		if time.Since(f.at) < failureStands {
			return nil, "", f.err
		}
		delete(s.failed, key)
	}
	m = s.making[key]
	if m == nil {
		ctx, cancel := context.WithCancel(context.Background())
		m = &making{key: key, waiting: map[*func(string)]struct{}{}, cancel: cancel, done: make(chan struct{})}
		s.making[key] = m
		go func() {
			m.err = s.opt.Space.Guard(ctx, func(ctx context.Context) error {
				return s.opt.Do(func() error { return s.make(ctx, key, want, func(line string) { s.tell(m, line) }) })
			})
			s.mu.Lock()
			s.forget(m)
			if m.err != nil && ctx.Err() == nil {
				s.failed[key] = failure{m.err, time.Now()}
			}
			s.mu.Unlock()
			cancel()
			close(m.done)
		}()
	}
	m.waiting[tell] = struct{}{}
	return m, m.last, nil
}

// leave stops waiting. The last one to leave waits for the end of what it stopped.
func (s *Store) leave(m *making, tell *func(string)) {
	s.mu.Lock()
	delete(m.waiting, tell)
	last := len(m.waiting) == 0
	if last {
		s.forget(m) // who comes now begins anew
		m.cancel()
	}
	s.mu.Unlock()
	if last {
		<-m.done
	}
}

// forget takes m off the table. s.mu is held.
func (s *Store) forget(m *making) {
	if s.making[m.key] == m {
		delete(s.making, m.key)
	}
}

func (s *Store) tell(m *making, line string) {
	s.mu.Lock()
	m.last = line
	list := make([]*func(string), 0, len(m.waiting))
	for t := range m.waiting {
		list = append(list, t)
	}
	s.mu.Unlock()
	for _, t := range list {
		(*t)(line)
	}
}

// make makes the environment of this key, unless another process does meanwhile.
func (s *Store) make(ctx context.Context, key string, want Want, tell func(string)) error {
	if err := os.MkdirAll(s.opt.Dir, 0o755); err != nil { //nolint:gosec // workers may run as other users
		return yr.Wrap("make an environment", yr.DiskFailed, err)
	}
	lock, err := s.lock(ctx, key, tell)
	if err != nil {
		return err
	}
	defer lock.Close()
	if e := s.find(key); e != nil {
		e.Close()
		return nil
	}
	if err := s.admit(); err != nil {
		return err
	}
	defer s.Count()
	return s.create(ctx, key, want, tell)
}

// link is what makes an environment exist: it points to the directory where it was made.
func (s *Store) link(key string) string { return filepath.Join(s.opt.Dir, key) }

// The files beside the environment itself, which is in "env": conda wants an empty directory.
const (
	envDir    = "env"
	aboutFile = "about.json"
	useFile   = "use"
)

// about is what must be known of an environment to use it.
type about struct {
	What        string            `json:"what"` // for people
	Interpreter string            `json:"interpreter"`
	Vars        map[string]string `json:"vars"`
	Bytes       int64             `json:"bytes"`
	pins.Record
}

// find returns the environment of this key if it is there, in use from now on.
func (s *Store) find(key string) *Environment {
	name, err := os.Readlink(s.link(key))
	if err != nil {
		return nil
	}
	dir := filepath.Join(s.opt.Dir, name)
	a, err := readAbout(dir)
	if err != nil || a.isOutdated() {
		return nil
	}
	use, err := os.OpenFile(filepath.Join(dir, useFile), os.O_RDWR, 0)
	if err != nil {
		return nil
	}
	if unix.Flock(int(use.Fd()), unix.LOCK_SH|unix.LOCK_NB) != nil { // it is being removed
		_ = use.Close()
		return nil
	}
	if now, err := os.Readlink(s.link(key)); err != nil || now != name {
		_ = use.Close()
		return nil
	}
	now := time.Now()
	_ = os.Chtimes(use.Name(), now, now) // last used
	return &Environment{Interpreter: a.Interpreter, Vars: a.Vars, Use: use, pins: a.Pins}
}

func readAbout(dir string) (a about, err error) {
	text, err := os.ReadFile(filepath.Join(dir, aboutFile))
	if err == nil {
		err = json.Unmarshal(text, &a)
	}
	return a, err
}

// lock gives the right to make the environment of this key. The kernel takes it back
// from a process that dies.
func (s *Store) lock(ctx context.Context, key string, tell func(string)) (*os.File, error) {
	f, err := os.OpenFile(s.link(key)+".lock", os.O_RDWR|os.O_CREATE, 0o644) //nolint:gosec // nothing in it
	if err != nil {
		return nil, yr.Wrap("make an environment", yr.DiskFailed, err)
	}
	for told := false; ; told = true {
		err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if err == nil {
			return f, nil
		}
		if !errors.Is(err, unix.EWOULDBLOCK) && !errors.Is(err, unix.EINTR) {
			_ = f.Close()
			return nil, yr.Wrap("make an environment", yr.DiskFailed, err)
		}
		if !told {
			tell("another process of this machine makes the same environment")
		}
		if !retry.Sleep(ctx, lockAgain) {
			_ = f.Close()
			return nil, yr.Wrap("make an environment", yr.ScheduleCancelled, context.Cause(ctx))
		}
	}
}

// create makes the environment and then its link. The lock of the key is held.
func (s *Store) create(ctx context.Context, key string, want Want, tell func(string)) error {
	const op = "make an environment"
	dir, err := os.MkdirTemp(s.opt.Dir, key+"-")
	if err != nil {
		return yr.Wrap(op, yr.DiskFailed, err)
	}
	if err := s.fill(ctx, dir, want, tell); err != nil {
		_ = userns.RemoveAll(dir)
		return err
	}
	next := dir + ".link"
	err = errors.Join(os.Chmod(dir, 0o755), syncAll(dir), os.Symlink(filepath.Base(dir), next)) //nolint:gosec // as above
	if err == nil {
		err = os.Rename(next, s.link(key))
	}
	if err != nil {
		_ = userns.RemoveAll(dir)
		_ = os.Remove(next)
		return yr.Wrap(op, yr.DiskFailed, err)
	}
	return nil
}

// fill makes everything of an environment but its link.
func (s *Store) fill(ctx context.Context, dir string, want Want, tell func(string)) error {
	env := filepath.Join(dir, envDir)
	var a about
	var err error
	switch {
	case want.Builder != nil:
		a, err = s.makeContained(ctx, env, want, tell)
	case want.Conda != nil:
		a, err = s.makeConda(ctx, env, want, tell)
	case want.UV != "":
		a, err = s.makeUV(ctx, env, want, tell)
	default:
		a, err = s.makeVenv(ctx, env, want, tell)
	}
	if err == nil && want.isRelease() {
		a.Record, err = want.readRecord(env)
	}
	if err != nil {
		return err
	}
	if a.isOutdated() { // Get would otherwise make it again without end
		return yr.E("make an environment", yr.UserCodeLoad, "the packages of the node's Python have changed meanwhile; try again")
	}
	a.Bytes = SizeOf(env)
	text, err := json.Marshal(a)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, aboutFile), text, 0o644) //nolint:gosec // as above
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, useFile), nil, 0o666) //nolint:gosec // as above
	}
	return yr.Wrap("make an environment", yr.DiskFailed, err)
}

// syncAll puts the file system that has dir on the disk, so that a link never outlives what it names.
func syncAll(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	return os.NewSyscallError("syncfs", unix.Syncfs(int(f.Fd())))
}

// SizeOf is what the files of a tree have, in bytes.
func SizeOf(dir string) (bytes int64) {
	_ = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil {
			return nil //nolint:nilerr // what cannot be read is not counted
		}
		if info, err := d.Info(); err == nil {
			bytes += info.Size()
		}
		return nil
	})
	return bytes
}

// keyOf is the key of a directory or lock in the store's directory.
func keyOf(name string) string {
	key, _, _ := strings.Cut(strings.TrimSuffix(name, ".lock"), "-")
	return key
}
