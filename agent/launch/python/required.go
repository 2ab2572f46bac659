package python

// Finds the interpreter that a release requires.

import (
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"yr/agent/launch/language"
	"yr/pkg/pyversion"
	"yr/pkg/yr"
)

// installation is what describeSelf prints.
type installation struct {
	Path        string // the program itself, because a shim of pyenv would follow the upload's .python-version
	Version     pyversion.Version
	RunsWorkers bool // it has the SDK's dependencies
}

const describeSelf = `import json, sys, importlib.util as u
print(json.dumps({"Path": sys.executable, "Version": sys.version_info[:3],
    "RunsWorkers": all(map(u.find_spec, ["cloudpickle", "msgpack"]))}))`

// describe returns the zero value for a program that does not run.
func (p *Python) describe(ctx context.Context, path string) (found installation) {
	key := [2]string{path, resolved(path)}
	if known, ok := p.described.Load(key); ok && resolved(known.(installation).Path) != "" {
		return known.(installation)
	}
	ctx, cancel := context.WithTimeout(ctx, matchTimeout)
	defer cancel()
	var out strings.Builder
	cmd := exec.Command(path, "-c", describeSelf)
	cmd.Env, cmd.Dir, cmd.Stdout = language.FormatEnv(p.env), "/", &out
	if p.opt.Packages.Run(ctx, cmd) != nil {
		return found
	}
	lastLine := out.String()[strings.LastIndex(strings.TrimSpace(out.String()), "\n")+1:] // sitecustomize may print
	if json.Unmarshal([]byte(lastLine), &found) == nil {
		p.described.Store(key, found)
	}
	return found
}

// usual returns the interpreter of workers that ask for none, or the zero value.
func (p *Python) usual(ctx context.Context) installation {
	for _, path := range p.fallback {
		if found := p.describe(ctx, path); found.RunsWorkers {
			return found
		}
	}
	return installation{}
}

// required returns the usual interpreter if it meets a requirement. Otherwise it prefers the oldest version that does,
// so that installing a newer Python moves no release.
func (p *Python) required(ctx context.Context, text string) (installation, error) {
	const op = "find Python"
	requirement, err := pyversion.Parse(text)
	minors := requirement.Minors()
	if err != nil || len(minors) == 0 {
		return installation{}, yr.E(op, yr.ParamInvalid, "no Python from 3.9 on meets %.80q; correct the requirement", text)
	}
	if usual := p.usual(ctx); requirement.Allows(usual.Version) {
		return usual, nil
	}
	for _, suffix := range append(minors, "3") {
		for _, path := range p.onPath("python"+suffix, filepath.Join(p.env["HOME"], ".local", "bin")) { // uv installs there
			if found := p.describe(ctx, path); requirement.Allows(found.Version) {
				return found, nil
			}
		}
	}
	return installation{}, yr.E(op, yr.UserCodeLoad, "the project needs Python %s, which this node lacks; "+
		"put python%[2]s on the PATH of every node, for example with `uv python install %[2]s` as the node's user, "+
		"or set image in [tool.yr]. The requirement is from python in [tool.yr], .python-version or requires-python",
		text, minors[0])
}

// imageCheck returns Python code that ends a contained worker whose minor version does not meet a requirement.
func imageCheck(text string) string {
	requirement, err := pyversion.Parse(text)
	if text == "" || err != nil {
		return ""
	}
	return fmt.Sprintf(`import sys
own = "%%d.%%d" %% sys.version_info[:2]
if own not in %q.split():
    sys.exit("the project needs Python %%s, and its image has %%s; use another image" %% (%q, own))
`, strings.Join(requirement.Minors(), " "), text)
}
