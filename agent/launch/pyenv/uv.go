package pyenv

import (
	"context"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"yr/pkg/packages"
	"yr/pkg/yr"
)

// Builds an environment from a project's pyproject.toml and uv.lock.

// FindUV returns the uv on the PATH of env, or else the uv beside an interpreter. It returns "" if there is none.
func FindUV(env []string, interpreter string) string {
	var dirs []string
	for _, pair := range env {
		if path, ok := strings.CutPrefix(pair, "PATH="); ok {
			dirs = filepath.SplitList(path)
		}
	}
	for _, dir := range append(dirs, filepath.Dir(interpreter)) {
		if uv, err := exec.LookPath(filepath.Join(dir, "uv")); err == nil && filepath.IsAbs(dir) {
			return uv
		}
	}
	return ""
}

func (w *Want) lockFile() string { return filepath.Join(filepath.Dir(w.UV), "uv.lock") }

// makeUV installs a project's dependencies in dir. Its local packages are left out: they arrive as the program's own modules.
// The interpreter may be only a name such as "python3.12", which uv then finds or downloads.
func (s *Store) makeUV(ctx context.Context, dir string, want Want, tell func(string)) (a about, err error) {
	uv := FindUV(s.opt.Env, want.Interpreter)
	if uv == "" {
		return a, yr.E("runtime_env", yr.UserCodeLoad, "there is no uv on this node's PATH; install it there, or name the packages with pip")
	}
	env := map[string]string{}
	maps.Copy(env, want.Env)
	env["UV_PROJECT_ENVIRONMENT"], want.Env, want.Dir = dir, env, filepath.Dir(want.UV)
	python := filepath.Join(dir, "bin", "python")
	steps := [][]string{{"sync", "--frozen", "--no-install-local", "--no-install-package", packages.SDKName, "--python", want.Interpreter}}
	if _, err := os.Stat(want.lockFile()); err != nil { // sync would write one, and so change the environment's key
		overrides := dir + ".overrides.txt"
		if err := want.writeFile(overrides, []byte(neverSDK)); err != nil {
			return a, err
		}
		steps = [][]string{{"venv", "--python", want.Interpreter, dir}, {"pip", "install", "--python", python, "-r", want.UV, "--overrides", overrides}}
	}
	c := command{s: s, want: want, tell: tell}
	for _, args := range steps {
		c.what = "uv " + args[0]
		tell(c.what)
		if err := c.run(ctx, uv, args...); err != nil {
			return a, c.explainOldUV(ctx, uv, err)
		}
	}
	if filepath.IsAbs(want.Interpreter) { // it has the SDK's dependencies, which the project may not list
		err = c.inherit(ctx, python)
	} else if project, _ := os.ReadFile(want.UV); strings.Contains(strings.ToLower(string(project)), packages.SDKName) {
		err = c.run(ctx, uv, append([]string{"pip", "install", "--python", python}, sdkDependencies...)...)
	}
	return about{What: c.what, Interpreter: python, Vars: map[string]string{"VIRTUAL_ENV": dir, "PATH": filepath.Join(dir, "bin")}}, err
}

// minUV is the first version of uv that has --no-install-local.
const minUV = "0.8.14"

// explainOldUV replaces the error of a uv that does not know one of the options.
func (c *command) explainOldUV(ctx context.Context, uv string, err error) error {
	if !strings.Contains(err.Error(), "unexpected argument '--no-install-") {
		return err
	}
	version, _ := c.ask(ctx, uv, "--version")
	return yr.E("runtime_env", yr.UserCodeLoad, "%s on this node is %s, and yr needs uv %s or newer; upgrade it there",
		uv, strings.TrimSpace(version), minUV)
}
