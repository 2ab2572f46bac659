package python

import (
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"yr/agent/launch/language"
)

// matchTimeout bounds how long an interpreter may take to say which one it is.
const matchTimeout = 10 * time.Second

// whoAmI prints a Python's version if workers can run in it.
const whoAmI = `import sys, importlib.util as u; print("%d.%d" % sys.version_info[:2] if u.find_spec("cloudpickle") else "")`

// Match implements language.Matcher: it finds the interpreter for the workers of a program that runs on another machine. Code
// travels between equal minor versions only, and a path of that machine may be missing here or be another Python. So:
// the same path if it is such a version, else one of this node's own. If there is none it returns
// the name of what is missing ("python3.11"), and starting a worker with it says so.
func (p *Python) Match(ctx context.Context, interpreter, version string) string {
	want := minorVersion(version)
	name := "python" + want
	var candidates []string
	if filepath.IsAbs(interpreter) {
		candidates = append(candidates, interpreter)
	}
	candidates = append(candidates, p.fallback...)
	candidates = append(candidates, p.onPath(name)...)
	i := slices.IndexFunc(candidates, func(path string) bool { return p.versionOf(ctx, path) == want })
	if i < 0 {
		return name
	}
	return candidates[i]
}

// minorVersion turns "3.12.1" into "3.12".
func minorVersion(version string) string {
	major, rest, _ := strings.Cut(version, ".")
	minor, _, _ := strings.Cut(rest, ".")
	return major + "." + minor
}

// versionOf asks an interpreter once; "" is no answer, and asked for again.
func (p *Python) versionOf(ctx context.Context, path string) string {
	key := [2]string{path, resolved(path)} // a virtual environment may be deleted, or made again with another Python
	if known, ok := p.versions.Load(key); ok {
		return known.(string)
	}
	ctx, cancel := context.WithTimeout(ctx, matchTimeout)
	defer cancel()
	cmd := exec.Command(path, "-c", whoAmI)
	cmd.Env = language.FormatEnv(p.env) // a program may have named the interpreter
	var out strings.Builder
	cmd.Dir, cmd.Stdout = "/", &out
	err := p.opt.Packages.Run(ctx, cmd)
	version := strings.TrimSpace(out.String())
	if err == nil && version != "" {
		p.versions.Store(key, version)
	}
	return version
}
