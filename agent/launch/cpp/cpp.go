// Package cpp makes C++ workers. They are forked from bin/runtime of the C++ SDK, which has loaded
// libyr-api and no user code, and load users' libraries after the fork. A registered function
// may have a worker binary of its own instead.
package cpp

import (
	"cmp"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

// Where a worker looks for libraries, as lists like $PATH. It loads those of the first list that has any.
const (
	loadPaths     = "YR_CPP_LOAD_PATHS"     // Config::loadPaths and --codePath; a C++ driver sets it for its job
	functionPaths = "YR_CPP_FUNCTION_PATHS" // of the registered function that the call names
	jobPaths      = "YR_CPP_JOB_PATHS"      // of the calling program, in whatever language
)

// titleRoom is the length of a template's last argument, which its workers overwrite with their titles.
const titleRoom = 96

// Options say where the SDK is. They are immutable after New.
type Options struct {
	Binary string // the SDK is looked for beside it; empty: the running program
}

// Cpp is a language.Forked.
type Cpp struct {
	opt  Options
	env  map[string]string // what templates inherit
	sdks []string          // folders where the SDK may be, best first
}

// New returns C++ as those options have it.
func New(opt Options) *Cpp { return &Cpp{opt: opt} }

// Name implements language.Language.
func (c *Cpp) Name() string { return "cpp" }

// Open implements language.Language.
func (c *Cpp) Open(h language.Host) {
	c.env = h.Env
	c.sdks = sdkFolders(c.opt.Binary, h.Env)
}

// Order implements language.Language.
func (c *Cpp) Order(spec *language.Spec, o *language.Order) error {
	o.QuoteOutput = true
	o.Title = "cppruntime " + o.Title // scripts find C++ workers by this word
	setCodePaths(spec, o)
	o.Env["FUNCTION_LIB_PATH"] = o.Env["YR_FUNCTION_LIB_PATH"]
	o.Env["GLOG_log_dir"] = cmp.Or(o.Env["GLOG_log_dir"], o.OtherLogs, filepath.Dir(o.Out))
	o.Env["YR_SERVER_ADDRESS"], o.Env["YR_DS_ADDRESS"] = c.env["POSIX_LISTEN_ADDR"], c.env["DATASYSTEM_ADDR"]
	o.Env["LD_LIBRARY_PATH"] = c.libraryPath(spec, c.runtime(spec))
	asked := spec.Env["INSTANCE_WORK_DIR"] != "" || spec.Env["ENV_DELEGATE_DOWNLOAD"] != "" // for a working directory
	if dirs := codeDirs(spec); !asked && len(dirs) > 0 {
		o.Dir = dirs[0]
	}
	o.Command = ownBinary(spec.Handler, o.Paths)
	switch {
	case o.Command != nil:
		o.Command = append(o.Command, "-runtimeId=runtime-"+o.Worker, "-jobId="+string(spec.Job))
	case spec.Handler != "" && spec.Runtime == "posix-custom-runtime":
		return yr.E("start C++ worker", yr.UserCodeLoad, "the handler %q is no executable file in the code paths (%s); "+
			"put it there, with permission to execute it", spec.Handler, strings.Join(o.Paths, ", "))
	}
	return nil
}

// setCodePaths sets the variables that say where a worker looks for libraries.
func setCodePaths(spec *language.Spec, o *language.Order) {
	o.Env[loadPaths] = joinList(spec.Replacements.Apply(filepath.SplitList(spec.Env[loadPaths])...))
	o.Env[functionPaths], o.Env[jobPaths] = joinList(spec.CodePaths), joinList(spec.Replacements.Apply(spec.JobPaths...))
}

// ownBinary is the command line that a handler stands for, or nil if it names no program.
func ownBinary(handler string, paths []string) []string {
	words := strings.Fields(handler)
	if len(words) == 0 {
		return nil
	}
	if filepath.IsAbs(words[0]) {
		return words
	}
	for _, dir := range paths {
		if path, err := exec.LookPath(filepath.Join(dir, words[0])); err == nil {
			words[0] = path
			return words
		}
	}
	return nil
}

// Template implements language.Forked. The loader reads its variables when a program starts, so
// there is a template for each code directory.
func (c *Cpp) Template(spec *language.Spec) language.Template {
	runtime := c.runtime(spec)
	special := map[string]string{}
	for name, value := range spec.Env {
		if isExecVariable(name) {
			special[name] = value
		}
	}
	special["LD_LIBRARY_PATH"] = c.libraryPath(spec, runtime)
	t := language.Template{
		Key: strings.Join(append(language.FormatEnv(special), runtime, buildOf(runtime)), "\x00"),
		Env: language.FormatEnv(language.Overlay(c.env, special)),
		Args: func(control int, _ bool) []string {
			return []string{"--template", strconv.Itoa(control), strings.Repeat(" ", titleRoom)}
		},
	}
	if runtime != "" {
		t.Programs = []string{runtime}
	}
	return t
}

// isExecVariable reports whether the loader, the allocator or a sanitizer reads the variable before main.
func isExecVariable(name string) bool {
	return strings.HasPrefix(name, "LD_") || strings.HasPrefix(name, "MALLOC_") || strings.HasPrefix(name, "GLIBC") ||
		strings.HasSuffix(name, "SAN_OPTIONS")
}

// libraryPath is where the loader finds what users' libraries need: in the uploads, where the user said,
// beside the code, in the SDK, and where the node finds its own.
func (c *Cpp) libraryPath(spec *language.Spec, runtime string) string {
	dirs := slices.Concat(spec.Replacements.LibraryDirs, filepath.SplitList(spec.Env["LD_LIBRARY_PATH"]))
	for _, dir := range codeDirs(spec) {
		dirs = append(dirs, dir, filepath.Join(dir, "lib"))
	}
	if runtime != "" {
		dirs = append(dirs, libraryDir(runtime))
	}
	return joinList(append(dirs, filepath.SplitList(c.env["LD_LIBRARY_PATH"])...))
}

// codeDirs are the directories with users' libraries.
func codeDirs(spec *language.Spec) (dirs []string) {
	for _, path := range slices.Concat(filepath.SplitList(spec.Env[loadPaths]), spec.CodePaths, []string{spec.Env["YR_FUNCTION_LIB_PATH"]}) {
		switch {
		case filepath.Ext(path) == ".so":
			dirs = append(dirs, filepath.Dir(path))
		case path != "":
			dirs = append(dirs, path)
		}
	}
	return dirs
}

// joinList makes a list like $PATH without repetitions and empty entries, which the loader would
// take for the working directory.
func joinList(paths []string) string {
	var unique []string
	for _, path := range paths {
		if path != "" && !slices.Contains(unique, path) {
			unique = append(unique, path)
		}
	}
	return strings.Join(unique, string(filepath.ListSeparator))
}

// Explain implements language.Forked.
func (c *Cpp) Explain(f language.Failure) error {
	const op = "start C++ worker"
	switch {
	case f.Program == "":
		return yr.E(op, yr.UserCodeLoad, "this node has no C++ SDK (bin/runtime is in none of %s); "+
			"%s, or set %s to its folder before yr start", strings.Join(c.sdks, ", "), language.InstallNativeSDKs, sdkVariable)
	case f.Killed > 0:
		return yr.E(op, yr.WorkerLost, "%s was %s while it started, %d times in a row. %s", f.Program, f.Why, f.Killed, f.Words)
	default:
		return yr.E(op, yr.UserCodeLoad, "%s cannot run workers (%s); install the C++ SDK that was built for this system. %s",
			f.Program, f.Why, f.Words)
	}
}
