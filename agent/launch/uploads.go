package launch

import (
	"cmp"
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yr/agent/launch/language"
	"yr/agent/launch/pyenv"
	"yr/pkg/packages"
	"yr/pkg/yr"
)

// Replaces the paths of a program's machine with what this node has: a matching interpreter, and the program's uploads.

// The interface to sdk/python/yr/_worker/program.py.
const (
	modulesVariable    = "YR_PROGRAM_MODULES"
	importsVariable    = "YR_PROGRAM_IMPORTS"
	exitMissingImports = 78
)

// Program describes the Python program that has defined a function or class.
type Program struct {
	Node        yr.Node         `json:"node,omitempty"` // empty if its machine has none
	Interpreter string          `json:"interpreter,omitempty"`
	Modules     string          `json:"modules,omitempty"`  // the package with the user's own modules
	UV          string          `json:"uv,omitempty"`       // under `uv run`: Packages.UV for nodes that lack Interpreter
	Imports     json.RawMessage `json:"imports,omitempty"`  // the installed packages without which the code cannot be loaded
	Versions    json.RawMessage `json:"versions,omitempty"` // for the worker's errors
}

// followProgram changes a worker's spec and want so that they name only what exists on this node.
func (l *Launcher) followProgram(ctx context.Context, w *worker, want *RuntimeEnv) error {
	s := &w.spec
	if s.DriverElsewhere && s.Interpreter != "" && strings.HasPrefix(s.Version, "3.") { // a Go driver reports its own version
		s.Interpreter = l.Match(ctx, s.Tenant, s.Language, s.Interpreter, s.Version)
	}
	if p := want.Program; p != nil && p.Node != s.Node {
		if p.UV != "" && want.None() && s.Interpreter != p.Interpreter && pyenv.FindUV(language.FormatEnv(w.account.env), s.Interpreter) != "" {
			want.UV = p.UV
		}
		s.Env[importsVariable] = string(p.Imports)
		if p.Modules != "" {
			l.provideModules(ctx, w, p.Modules)
		}
	}
	if uri := want.Uploads[want.WorkingDir]; uri != "" {
		if want.Snapshot { // the next program must not find what this one writes
			want.WorkingDir, want.CopyFor = uri, "program "+string(s.Job)
		} else if !w.account.hasFolder(want.WorkingDir) {
			want.WorkingDir = uri
		}
	}
	for _, module := range slices.Backward(want.PyModules) {
		dir, err := l.folderOf(ctx, w, want, module)
		if err != nil {
			return err
		}
		s.CodePaths = append([]string{dir}, s.CodePaths...)
	}
	if want.UV == "" {
		return nil
	}
	dir, err := l.folderOf(ctx, w, want, want.UV)
	want.UV = filepath.Join(dir, filepath.Base(want.UV))
	return err
}

// provideModules unpacks the program's own modules. A failure is only logged, because a shared folder may have them.
func (l *Launcher) provideModules(ctx context.Context, w *worker, uri string) {
	dir, err := l.unpack(ctx, w, uri)
	if err != nil {
		l.tellWaiting(w, "the program's modules cannot be fetched: "+err.Error())
		return
	}
	w.spec.Env[modulesVariable] = dir
	w.spec.JobPaths = append(slices.Clip(w.spec.JobPaths), dir)
}

// folderOf returns the folder on this node that contains a file or folder of the program.
func (l *Launcher) folderOf(ctx context.Context, w *worker, want *RuntimeEnv, path string) (string, error) {
	if uri := cmp.Or(want.Uploads[path], path); packages.IsURI(uri) {
		return l.unpack(ctx, w, uri)
	}
	if _, err := os.Stat(path); err != nil {
		return "", yr.E("runtime_env", yr.UserCodeLoad, "%s was not uploaded and is not on this node; copy it there, or name a package", path)
	}
	return filepath.Dir(path), w.account.checkReadable(path)
}

func (l *Launcher) unpack(ctx context.Context, w *worker, uri string) (string, error) {
	if l.opt.Unpack == nil {
		return "", yr.E("runtime_env", yr.UserCodeLoad, "this node has no packages, and %s is one", uri)
	}
	dir, err := l.unpackFor(ctx, w, uri, "")
	l.mu.Lock()
	defer l.mu.Unlock()
	w.uploads = append(w.uploads, dir)
	return dir, err
}

// importError returns the message of a worker that has exited because it lacks Program.Imports, or nil.
func (w *worker) importError(exitCode int) error {
	if exitCode != exitMissingImports || w.spec.Env[importsVariable] == "" {
		return nil
	}
	return yr.E("start python", yr.UserCodeLoad, "%s", strings.TrimSpace(lastLines(w.order.Err)))
}

// onNode adds the node's name to the error of a start, because the caller may be on another node.
func (w *worker) onNode(err error) error {
	if w.spec.Node == "" {
		return err
	}
	return yr.Wrap("node "+string(w.spec.Node), yr.CodeOf(err), err)
}
