package cli

import (
	"embed"
	"errors"
	"html"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"yr/pkg/yr"
	"yr/workloads/appspec"
)

//go:embed projects projects/app/src/app/__init__.py
var projectFiles embed.FS

// project is a folder of projectFiles.
type project struct {
	sdk       func() (string, error) // nil for Python, which has no build file
	buildFile string                 // has @SDK@ and @VERSION@ for the SDK's path and version
	escape    func(string) string    // escapes the SDK's path for buildFile
	commands  []string               // build and run the project
}

var projects = map[string]project{
	"cpp":  {cppSDK, "CMakeLists.txt", filepath.ToSlash, []string{"cmake -B build", "cmake --build build", "build/app"}},
	"java": {javaSDK, "pom.xml", html.EscapeString, []string{"mvn -q install:install-file", "mvn -q package", "java -cp 'target/*' app.Main"}},

	"app": {commands: []string{
		"yr deploy .  # prints the URL; with --watch, it releases each change",
		"yr tasks start order 30 --wait", "yr schedules list", "yr apps history",
		"python -m pytest  # needs pytest, fastapi and httpx2, but no cluster",
	}},
	"service": {commands: []string{"yr deploy app.py:handler --name demo/hello", `yr invoke demo/hello '{"name": "Ada"}'`}},
	"task":    {commands: []string{"python orders.py", "yr list tasks", "python -m pytest  # needs pytest, but no cluster"}},
	"actor":   {commands: []string{"python counter.py", `yr actors call Counter/visits add '{"amount": 10}'`, "yr list actors"}},
}

// NewProject writes a small program, and its build file if it needs one, into a folder that is new or empty.
func NewProject(kind, dir, version string, out *Output) error {
	const op = "new project"
	if kind == "go-sdk" {
		return yr.Wrap("write the Go SDK", yr.ParamInvalid, newGoSDK(dir, version, out))
	}
	p, ok := projects[kind]
	if !ok && kind != "go" {
		return yr.E(op, yr.ParamInvalid,
			"there is none for %q; app, service, task, actor, go, go-sdk, cpp and java are possible", kind)
	}
	switch entries, err := os.ReadDir(dir); {
	case len(entries) > 0:
		return yr.E(op, yr.ParamInvalid, "%s is not empty; name a new folder", dir)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return yr.Wrap(op, yr.ParamInvalid, err)
	}
	if kind == "go" {
		return yr.Wrap(op, yr.ParamInvalid, newGoProject(dir, version, out))
	}
	files, err := fs.Sub(projectFiles, "projects/"+kind)
	if err != nil {
		return err
	}
	commands := Lines(strings.Join(p.commands, "\n  "))
	if p.sdk == nil {
		if err = os.CopyFS(dir, files); err == nil && kind == "app" {
			err = nameAfterFolder(dir)
		}
		if err != nil {
			return yr.Wrap(op, yr.ParamInvalid, err)
		}
		out.Printf("%s, run this in %s:\n  %s\n", clusterAdvice, dir, commands)
		return nil
	}
	sdk, err := p.sdk()
	if err != nil {
		return err
	}
	if err := p.write(files, dir, sdk, version); err != nil {
		return yr.Wrap(op, yr.ParamInvalid, err)
	}
	out.Printf("Build and run it in %s:\n  %s\n", dir, commands)
	return nil
}

func (p project) write(files fs.FS, dir, sdk, version string) error {
	text, err := fs.ReadFile(files, p.buildFile)
	if err != nil {
		return err
	}
	if err := os.CopyFS(dir, files); err != nil {
		return err
	}
	filled := strings.NewReplacer("@SDK@", p.escape(sdk), "@VERSION@", version).Replace(string(text))
	return os.WriteFile(filepath.Join(dir, p.buildFile), []byte(filled), 0) // it exists, and keeps its mode
}

// nameAfterFolder gives a new application the words of its folder as its name, if they are a valid name.
func nameAfterFolder(dir string) error {
	path, err := filepath.Abs(filepath.Join(dir, "pyproject.toml"))
	if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	words := regexp.MustCompile(`[a-z0-9]+`).FindAllString(strings.ToLower(filepath.Base(filepath.Dir(path))), -1)
	if id := (appspec.ID{Tenant: yr.DefaultTenant, Name: strings.Join(words, "-")}); id.Check() == nil {
		text = []byte(strings.Replace(string(text), "new-app", id.Name, 1))
	}
	return os.WriteFile(path, text, 0) //nolint:gosec // The user names the folder. The file exists, and keeps its mode.
}
