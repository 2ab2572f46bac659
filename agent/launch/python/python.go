// Package python makes Python workers: they are forked from a template, a warm interpreter
// that has imported the SDK and no user code, one for each interpreter and exec-time environment.
package python

import (
	"cmp"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"yr/agent/launch/language"
	"yr/agent/launch/pyenv"
	"yr/pkg/yr"
)

// minPython is the oldest Python that the SDK is written for.
const minPython = "(3, 9)"

// bootstrap must parse in any Python, also one that is too old to parse the SDK.
const bootstrap = `import sys
if sys.version_info < ` + minPython + `:
    sys.exit("Python %d.%d is too old, workers need 3.9 or newer" % sys.version_info[:2])
from yr._worker.template import main
main()`

// Variables that act only when a program or its libraries are loaded: setting
// them in a forked child would come too late.
var (
	execNames    = []string{"GLIBC_TUNABLES", "LANG", "LANGUAGE", "TZ"}
	execPrefixes = []string{
		"LD_", "PYTHON", "MALLOC_", "LC_", // loader, interpreter, allocator, locale
		"OMP_", "GOMP_", "KMP_", "MKL_", "OPENBLAS_", "GOTO_", "BLIS_", "NUMEXPR_", "VECLIB_", // thread pools
	}
)

func isExecVariable(name string) bool {
	return slices.Contains(execNames, name) ||
		slices.ContainsFunc(execPrefixes, func(p string) bool { return strings.HasPrefix(name, p) })
}

// Options say what workers run. They are immutable after New.
type Options struct {
	SDKDir string // directory that holds the worker side of the SDK (the parent of "yr")

	// Interpreter runs workers for which none is named. If it is empty, $YR_PYTHON is used,
	// else the first python3 on $PATH that can import the SDK, else the one in BinaryDir.
	Interpreter string

	// BinaryDir holds the yr binary. After `pipx install` it also has the only python3 with yr's dependencies.
	BinaryDir string

	// Packages say where environments for runtime_env are kept, and how many; Open sets Env and Run.
	Packages pyenv.Options
}

// Python is a language.Forked.
type Python struct {
	opt       Options
	env       map[string]string // what templates inherit
	fallback  []string          // interpreters for workers that name none, best first
	packages  *pyenv.Store
	versions  sync.Map // of interpreters that Match has asked, by path
	described sync.Map // the results of describe, by path

	exporting sync.Mutex // held by exportSDK
}

// New returns Python as those options have it.
func New(opt Options) *Python { return &Python{opt: opt} }

// Name implements language.Language.
func (p *Python) Name() string { return "python" }

// Open implements language.Language.
func (p *Python) Open(h language.Host) {
	p.env = h.Env
	p.fallback = p.interpreters()
	p.opt.Packages.Env, p.opt.Packages.Run = language.FormatEnv(h.Env), h.Run
	p.opt.Packages.Do, p.opt.Packages.Tenant, p.opt.Packages.Shares = h.Do, h.Tenant, h.Disk
	p.packages = pyenv.New(p.opt.Packages)
	if h.Disk != nil { // nothing waits for the count, because a tenant can make a read in its folder block
		go func() { _ = h.Do(func() error { p.packages.Count(); return nil }) }()
	}
}

func (p *Python) interpreters() []string {
	if p.opt.Interpreter != "" {
		return []string{p.opt.Interpreter}
	}
	if chosen := p.env["YR_PYTHON"]; chosen != "" {
		return []string{chosen}
	}
	return p.onPath("python3", p.opt.BinaryDir)
}

// onPath lists the programs of that name on $PATH, and then those in further directories.
func (p *Python) onPath(name string, further ...string) (found []string) {
	for _, dir := range append(filepath.SplitList(p.env["PATH"]), further...) {
		path := filepath.Join(dir, name)
		if _, err := exec.LookPath(path); err == nil && filepath.IsAbs(path) && !slices.Contains(found, path) {
			found = append(found, path)
		}
	}
	return found
}

// Template implements language.Forked.
func (p *Python) Template(spec *language.Spec) language.Template {
	special := p.templateVariables(spec)
	env := language.Overlay(p.env, special)
	if special[preloadVariable] == "" {
		delete(env, preloadVariable) // all jobs share this template
	}
	env["PYTHONPATH"] = language.JoinPaths(p.opt.SDKDir, env["PYTHONPATH"])
	interpreter := cmp.Or(spec.Interpreter, p.named(spec.Runtime))
	t := language.Template{
		Key:      interpreter + "\x00" + strings.Join(language.FormatEnv(special), "\x00"),
		Ordinary: interpreter == "" && len(special) == 0,
		Programs: p.fallback,
		Args: func(control int, preload bool) []string {
			return []string{"-c", bootstrap, strconv.Itoa(control), map[bool]string{true: "1", false: "0"}[preload]}
		},
		Env: language.FormatEnv(env),
	}
	switch {
	case spec.Interpreter != "": // code by value runs in that version only
		t.Programs = []string{interpreter}
	case interpreter != "":
		t.Programs = append([]string{interpreter}, p.fallback...)
	}
	return t
}

// named finds the interpreter that a runtime names, "python3.9" for one. It is empty if there is
// none, if it is what runs workers anyway, or if somebody has said what does.
func (p *Python) named(runtime string) string {
	if !strings.Contains(runtime, ".") || p.opt.Interpreter != "" || p.env["YR_PYTHON"] != "" {
		return ""
	}
	found := p.onPath(runtime)
	if len(found) == 0 || len(p.fallback) > 0 && resolved(found[0]) == resolved(p.fallback[0]) {
		return ""
	}
	return found[0]
}

// resolved is the file that a path leads to.
func resolved(path string) string {
	file, _ := filepath.EvalSymlinks(path)
	return file
}

// Order implements language.Language.
func (p *Python) Order(spec *language.Spec, o *language.Order) error {
	if _, said := spec.Env["PYTHONUNBUFFERED"]; !said {
		o.Env["PYTHONUNBUFFERED"] = "1"
	}
	delete(o.Env, "PYTHONPATH") // the template's counts, which has the SDK in front
	return nil
}

// Explain implements language.Forked.
func (p *Python) Explain(f language.Failure) error {
	const op = "start python"
	switch {
	case f.Program == "":
		return yr.E(op, yr.ParamInvalid,
			"there is no python3 on PATH; install Python 3.9 or newer, or set YR_PYTHON to the path of an interpreter")
	case !strings.Contains(f.Program, "/"): // Match found none
		return yr.E(op, yr.UserCodeLoad, "Executable path of %s is not found on this node (%s); "+
			"install it with cloudpickle, or set YR_PYTHON to one before yr start. Workers need the Python version of the program that calls them", f.Program, f.Why)
	case f.Killed > 0:
		return yr.E(op, yr.WorkerLost, "interpreter %s was %s while it started, %d times in a row; try again, with more memory "+
			"if there is little. %s", f.Program, f.Why, f.Killed, f.Words)
	case f.Words == "":
		return yr.E(op, yr.UserCodeLoad, "interpreter %s: %s; "+
			"name a Python 3.9 or newer that has cloudpickle installed, or set YR_PYTHON before yr start", f.Program, f.Why)
	case strings.Contains(f.Words, "No module named 'cloudpickle'"):
		return yr.E(op, yr.UserCodeLoad, "interpreter %s has no cloudpickle, which workers need; "+
			"run %s -m pip install cloudpickle, or use another interpreter (YR_PYTHON)", f.Program, f.Program)
	default:
		return yr.E(op, yr.UserCodeLoad, "interpreter %s cannot run workers (%s); it wrote:\n%s", f.Program, f.Why, f.Words)
	}
}
