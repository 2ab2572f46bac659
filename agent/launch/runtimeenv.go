package launch

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"sync"

	"yr/agent/launch/language"
	"yr/pkg/code"
	"yr/pkg/packages"
	"yr/pkg/pyversion"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// RuntimeEnv is what users want around their code. It travels as JSON, in Options.runtime_env.
type RuntimeEnv struct {
	language.Packages
	WorkingDir string            `json:"working_dir,omitempty"` // a directory with code on every node, or the URI of a package
	CopyFor    string            `json:"copy_for,omitempty"`    // the submitted job whose workers have a copy of the package to themselves
	EnvVars    map[string]string `json:"env_vars,omitempty"`
	SharedDir  *SharedDir        `json:"shared_dir,omitempty"`
	OwnDir     *OwnDir           `json:"own_dir,omitempty"`

	PyModules []string          `json:"py_modules,omitempty"` // paths of modules on the program's machine, or URIs of packages
	Uploads   map[string]string `json:"uploads,omitempty"`    // the packages for paths in the other fields
	Snapshot  bool              `json:"snapshot,omitempty"`   // the upload of WorkingDir is used even where its path exists
	Program   *Program          `json:"program,omitempty"`
	Code      []code.Part       `json:"code,omitempty"` // the uploads of the code that a program names by its paths

	CPULimit    float64       `json:"cpu_limit,omitempty"` // millicores
	MemoryLimit float64       `json:"mem_limit,omitempty"` // MB
	Image       string        `json:"image,omitempty"`
	Container   *yr.Container `json:"container,omitempty"`
	// RejectedByOldNodes is set in the JSON of a contained worker. A release without containers would ignore the image
	// and run a plain process. It takes this key for "conda" instead, and fails on the value's type.
	RejectedByOldNodes bool `json:"CONDA,omitempty"`
}

// Contained reports whether the worker runs in a container.
func (e RuntimeEnv) Contained() bool { return e.Image != "" || e.Container != nil }

// ParseRuntimeEnv reads the JSON; an empty text asks for nothing.
func ParseRuntimeEnv(text string) (e RuntimeEnv, err error) {
	if text == "" {
		return e, nil
	}
	if err := json.Unmarshal([]byte(text), &e); err != nil {
		return e, yr.E("runtime_env", yr.ParamInvalid, "%v", err)
	}
	if e.Contained() {
		e.Pip = yr.WithoutImageGuard(e.Pip)
	}
	return e, nil
}

// String is the JSON of e, empty if it asks for nothing.
func (e RuntimeEnv) String() string {
	e.RejectedByOldNodes = e.Contained()
	text, err := json.Marshal(e)
	if err != nil || string(text) == "{}" {
		return ""
	}
	return string(text)
}

// Over is e where it says something, and base elsewhere. Packages are one thing, whoever installs them.
func (e RuntimeEnv) Over(base RuntimeEnv) RuntimeEnv {
	if e.None() {
		e.Packages = base.Packages
	}
	if e.WorkingDir == "" {
		e.WorkingDir, e.Snapshot = base.WorkingDir, base.Snapshot || e.Snapshot
	}
	if e.PyModules == nil {
		e.PyModules = base.PyModules
	}
	if e.CopyFor == "" {
		e.CopyFor = base.CopyFor
	}
	if e.SharedDir == nil {
		e.SharedDir = base.SharedDir
	}
	if e.OwnDir == nil {
		e.OwnDir = base.OwnDir
	}
	e.Image, e.Container = cmp.Or(e.Image, base.Image), cmp.Or(e.Container, base.Container)
	e.EnvVars = language.Overlay(base.EnvVars, e.EnvVars)
	return e
}

// prepare makes what a worker is to find around it, which may take minutes, and has it
// started then. OnWaiting tells how far that is.
func (l *Launcher) prepare(ctx context.Context, w *worker) {
	packages, err := l.environment(ctx, w)
	l.mu.Lock()
	w.cancel = nil
	if err == nil && (w.killed || l.closed) {
		err = yr.E("start worker", yr.ScheduleCancelled, "worker %s was killed before it started", w.spec.Worker)
	}
	if err == nil {
		err = l.make(w, packages)
	}
	if err == nil {
		l.mu.Unlock()
		return
	}
	delete(l.workers, w.spec.Worker)
	l.mu.Unlock()
	if packages != nil {
		_ = packages.Close()
	}
	l.removeRunFile(w.spec.Worker)
	l.dirs.release(w.spec.Worker)
	l.opt.OnStarted(w.spec.Worker, 0, w.onNode(err))
}

// environment changes the spec of w to what it asks for, which is there then. The packages,
// if it asks for some, are in use until they are closed.
func (l *Launcher) environment(ctx context.Context, w *worker) (packages *os.File, err error) {
	s := &w.spec
	want, err := ParseRuntimeEnv(s.RuntimeEnv)
	if err != nil {
		return nil, err
	}
	if err := l.enterAccount(w); err != nil {
		return nil, err
	}
	if w.isLimited() && l.opt.Cgroups == nil {
		l.tellWaiting(w, "cpu_limit and mem_limit have no effect on this node, which cannot manage cgroups; see `yr doctor`")
	}
	s.Env = language.Overlay(want.EnvVars, s.Env)
	l.giveLastingBefore(w)
	if err := l.followProgram(ctx, w, &want); err != nil {
		return nil, err
	}
	if err := l.followCode(ctx, w, &want); err != nil {
		return nil, err
	}
	l.isolateRelease(s, &want)
	isolateTrial(s, &want)
	dir, err := l.workingDir(ctx, w, &want)
	if err != nil {
		return nil, err
	}
	if w.unpacked != "" || s.Dir == "" {
		s.Dir = cmp.Or(w.source, dir) // where pip finds "-r requirements.txt"
	}
	given, err := l.dirs.provide(w.account, s.Worker, &want)
	if err != nil {
		return nil, err
	}
	maps.Copy(s.Env, given)
	needsPython := s.Env[pyversion.Variable] != "" && cmp.Or(s.Language, "python") == "python"
	if !want.None() || needsPython {
		speaks, err := w.account.language(s.Language)
		if err != nil {
			return nil, err
		}
		installer, ok := speaks.(language.Installer)
		if !ok {
			return nil, yr.E("runtime_env", yr.ParamInvalid, "pip and conda are for Python, and this function runs %s", speaks.Name())
		}
		if packages, err = l.install(ctx, w, installer, want.Packages); err != nil {
			return nil, err
		}
	}
	if dir != "" {
		s.Dir, s.CodePaths = dir, append([]string{dir}, s.CodePaths...)
		s.Env["ENV_DELEGATE_DOWNLOAD"] = dir
		if err := l.enterApplication(ctx, w, want.WorkingDir, dir); err != nil {
			return packages, err
		}
	}
	if own := given[ownDirVariable]; own != "" {
		s.Dir = own
	}
	return packages, nil
}

// install runs an installer with the rights of the worker's account.
func (l *Launcher) install(ctx context.Context, w *worker, with language.Installer, want language.Packages) (use *os.File, err error) {
	tell := func(line string) {
		var told sync.WaitGroup // another goroutine has the daemon's rights, which the log needs
		told.Go(func() { l.tellWaiting(w, line) })
		told.Wait()
	}
	err = w.account.do(func() (err error) {
		use, err = with.Install(ctx, &w.spec, want, tell)
		return err
	})
	return use, w.account.explain(err)
}

// workingDir is the directory of this node that a working_dir means.
func (l *Launcher) workingDir(ctx context.Context, w *worker, want *RuntimeEnv) (_ string, err error) {
	named := want.WorkingDir
	if packages.IsURI(named) && l.opt.Unpack != nil {
		w.unpacked, err = l.unpackFor(ctx, w, named, want.CopyFor)
		if err == nil && want.CopyFor != "" && !want.None() { // an environment serves every job with this package
			w.source, err = l.unpackFor(ctx, w, named, "")
		}
		return w.unpacked, err
	}
	if info, err := os.Stat(named); named != "" && (err != nil || !info.IsDir()) {
		return "", yr.E("runtime_env", yr.UserCodeLoad, "working_dir %s is no directory on this node; copy it there, or mount it", named)
	}
	return named, w.account.checkReadable(named)
}

// tellWaiting says what a worker waits for: in its log, and to whoever asked for it.
func (l *Launcher) tellWaiting(w *worker, line string) {
	id := w.spec.Worker
	w.enrol.Do(func() { // so that drivers see its log although it has no process yet
		f := runFile{Worker: id, Job: w.spec.Job, Note: w.spec.Note}
		e := session.RollEntry{Worker: id.String(), Class: w.spec.Class}
		if err := errors.Join(l.putRunFile(f), session.AddToRoll(l.opt.LogDir, string(w.spec.Job), e)); err != nil {
			l.opt.Log.Warn().Err(err).Msg("drivers will not see what this worker waits for")
		}
	})
	if f, err := os.OpenFile(l.logPath(id)+".out", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600); err == nil {
		_, _ = f.WriteString("runtime_env: " + line + "\n")
		_ = f.Close()
	}
	if l.opt.OnWaiting != nil {
		l.opt.OnWaiting(id, "its runtime_env is being made: "+line)
	}
}
