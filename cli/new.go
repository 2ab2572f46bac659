package cli

import (
	"embed"
	"errors"
	"html"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"yr/agent/launch/cpp"
	"yr/agent/launch/java"
	"yr/pkg/yr"
)

//go:embed projects
var projectFiles embed.FS

// project is a folder of projectFiles.
type project struct {
	sdk       func() (string, error)
	buildFile string              // has @SDK@ and @VERSION@ for the SDK's path and version
	escape    func(string) string // that path for that file
	commands  []string            // build and run it
}

var projects = map[string]project{
	"cpp":  {cpp.InstalledSDK, "CMakeLists.txt", filepath.ToSlash, []string{"cmake -B build", "cmake --build build", "build/app"}},
	"java": {java.InstalledSDK, "pom.xml", html.EscapeString, []string{"mvn -q install:install-file", "mvn -q package", "java -cp 'target/*' app.Main"}},
}

// NewProject writes a small program and its build file into a folder that is new or empty.
func NewProject(language, dir, version string, out *Output) error {
	const op = "new project"
	p, ok := projects[language]
	if !ok {
		return yr.E(op, yr.ParamInvalid, "there is none for %q; cpp and java are possible", language)
	}
	switch entries, err := os.ReadDir(dir); {
	case len(entries) > 0:
		return yr.E(op, yr.ParamInvalid, "%s is not empty; name a new folder", dir)
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return yr.Wrap(op, yr.ParamInvalid, err)
	}
	sdk, err := p.sdk()
	if err != nil {
		return err
	}
	if err := p.write(language, dir, sdk, version); err != nil {
		return yr.Wrap(op, yr.ParamInvalid, err)
	}
	out.Printf("Build and run it in %s:\n  %s\n", dir, strings.Join(p.commands, "\n  "))
	return nil
}

func (p project) write(language, dir, sdk, version string) error {
	files, err := fs.Sub(projectFiles, "projects/"+language)
	if err != nil {
		return err
	}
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
