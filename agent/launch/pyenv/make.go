package pyenv

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"yr/pkg/yr"
)

// parentFile lets an environment import what the interpreter that it was made from can
// import, after its own packages. venv's --system-site-packages would skip the packages of
// an interpreter that is a virtual environment itself.
const parentFile = "yr-parent.pth"

// siteDirs prints where an interpreter finds packages, for parentFile.
const siteDirs = `import site
for d in site.getsitepackages() + ([site.getusersitepackages()] if site.ENABLE_USER_SITE else []):
    print("import site; site.addsitedir(%r)" % d)`

// createVenv runs venv through the interpreter's real path. An environment looks for the standard library beside the
// path that has made it, and a relocated Python, such as one of uv, has no other way to find it.
const createVenv = `import os, sys
real = os.path.realpath(sys.executable)
os.execv(real, [real, "-I", "-m", "venv", "--without-pip", sys.argv[1]])`

// makeVenv makes a virtual environment in dir and has pip install what is wanted.
func (s *Store) makeVenv(ctx context.Context, dir string, want Want, tell func(string)) (a about, err error) {
	c := command{s: s, want: want, what: "pip install " + hashes.ReplaceAllString(strings.Join(want.Pip, " "), ""), tell: tell}
	tell(c.what)
	if err := c.run(ctx, want.Interpreter, "-c", createVenv, dir); err != nil {
		return a, err
	}
	python := filepath.Join(dir, "bin", "python")
	if err := c.inherit(ctx, python); err != nil {
		return a, err
	}
	if _, err := c.ask(ctx, python, "-c", "import pip"); err != nil { // the interpreter came without
		if err := c.run(ctx, python, "-m", "ensurepip"); err != nil {
			return a, err
		}
	}
	version := s.placeholderVersion(want)
	install := []string{"-m", "pip", "install", "--disable-pip-version-check", "--no-input", "--no-warn-script-location", "--progress-bar", "off"}
	install = append(install, "--no-user", "--target=") // a pip.conf may set either
	steps, err := want.steps(dir, dir, version, install)
	if err != nil {
		return a, err
	}
	placeholder, err := writePlaceholder(dir, version)
	if err != nil {
		return a, err
	}
	defer os.RemoveAll(placeholder)
	for _, args := range steps {
		if err := c.run(ctx, python, args...); err != nil {
			return a, err
		}
	}
	return about{What: c.what, Interpreter: python, Vars: map[string]string{"VIRTUAL_ENV": dir, "PATH": filepath.Join(dir, "bin")}}, nil
}

// inherit writes parentFile into the environment of python.
func (c *command) inherit(ctx context.Context, python string) error {
	parent, err := c.ask(ctx, c.want.Interpreter, "-c", siteDirs)
	if err != nil {
		return err
	}
	own, err := c.ask(ctx, python, "-c", `import sysconfig; print(sysconfig.get_path("purelib"))`)
	if err != nil {
		return err
	}
	err = os.WriteFile(filepath.Join(strings.TrimSpace(own), parentFile), []byte(parent), 0o644) //nolint:gosec // workers read it
	return yr.Wrap("make an environment", yr.DiskFailed, err)
}

// makeConda has conda make an environment in dir.
func (s *Store) makeConda(ctx context.Context, dir string, want Want, tell func(string)) (a about, err error) {
	const op = "make a conda environment"
	var file struct {
		Name string `yaml:"name"`
	}
	if err := yaml.Unmarshal([]byte(want.Conda.File), &file); err != nil {
		return a, yr.E(op, yr.ParamInvalid, "runtime_env['conda'] is no environment file: %v", err)
	}
	home, conda, err := installation(want.Conda.Home)
	if err != nil {
		return a, err
	}
	path := dir + ".yml"
	if err := os.WriteFile(path, []byte(condaWithoutSDK(want.Conda.File)), 0o600); err != nil {
		return a, yr.Wrap(op, yr.DiskFailed, err)
	}
	c := command{s: s, want: want, what: "conda env create", tell: tell}
	if file.Name != "" {
		c.what += " (" + file.Name + ")"
	}
	tell(c.what)
	if err := c.run(ctx, conda, "env", "create", "--prefix", dir, "--file", path); err != nil {
		return a, err
	}
	e, err := condaEnvironment(dir, file.Name, home)
	if err != nil {
		return a, err
	}
	return about{What: c.what, Interpreter: e.Interpreter, Vars: e.Vars}, nil
}

// namedConda is an environment that somebody has made.
func namedConda(c *Conda) (*Environment, error) {
	home, _, err := installation(c.Home)
	if err != nil {
		return nil, err
	}
	dir := findCondaEnvironment(home, c.Name)
	switch {
	case c.Name == "base":
		dir = home
	case filepath.IsAbs(c.Name):
		dir = c.Name
	}
	return condaEnvironment(dir, c.Name, home)
}

// findCondaEnvironment also looks where conda puts the environments of a user who cannot write to the installation.
func findCondaEnvironment(home, name string) string {
	parents := append([]string{filepath.Join(home, "envs")}, filepath.SplitList(os.Getenv("CONDA_ENVS_PATH"))...)
	if user, err := os.UserHomeDir(); err == nil {
		parents = append(parents, filepath.Join(user, ".conda", "envs"))
	}
	for _, parent := range parents {
		if _, err := os.Stat(filepath.Join(parent, name)); err == nil { //nolint:gosec,nolintlint // the user names the environment
			return filepath.Join(parent, name)
		}
	}
	return filepath.Join(parents[0], name)
}

func condaEnvironment(dir, name, home string) (*Environment, error) {
	python := filepath.Join(dir, "bin", "python")
	if _, err := exec.LookPath(python); err != nil {
		return nil, yr.E("use a conda environment", yr.UserCodeLoad,
			"environment %q of %s has no Python: %v; `conda env list` shows what there is", name, home, err)
	}
	return &Environment{Interpreter: python, Vars: map[string]string{
		"CONDA_PREFIX": dir, "CONDA_DEFAULT_ENV": name, "PATH": filepath.Join(dir, "bin"),
	}}, nil
}

// installation finds conda from its home, or from an environment in it: CONDA_PREFIX names either.
func installation(from string) (home, program string, err error) {
	for _, home := range []string{from, filepath.Dir(filepath.Dir(from))} {
		for _, bin := range []string{"condabin", "bin"} {
			program := filepath.Join(home, bin, "conda")
			if _, err := exec.LookPath(program); err == nil {
				return home, program, nil
			}
		}
	}
	return "", "", yr.E("use a conda environment", yr.UserCodeLoad,
		"there is no conda in %s on this node; install it there, or set YR_CONDA_HOME where the program runs", from)
}

// command runs the steps of making an environment. Their errors have the programs' own words.
type command struct {
	s    *Store
	want Want
	what string // for people: what all steps are for
	tell func(string)
}

// run runs a step whose output is for people.
func (c *command) run(ctx context.Context, program string, args ...string) error {
	read, write := io.Pipe()
	words := make(chan string)
	go func() { words <- c.listen(read) }()
	err := c.start(ctx, write, write, program, args)
	_ = write.Close()
	return c.explain(ctx, err, program, <-words)
}

// ask runs a step whose output is an answer.
func (c *command) ask(ctx context.Context, program string, args ...string) (string, error) {
	var answer, words bytes.Buffer
	err := c.start(ctx, &answer, &words, program, args)
	return answer.String(), c.explain(ctx, err, program, words.String())
}

func (c *command) start(ctx context.Context, out, errs io.Writer, program string, args []string) error {
	cmd := exec.Command(program, args...)
	cmd.Env, cmd.Dir = c.environment(), "/"
	if info, err := os.Stat(c.want.Dir); err == nil && info.IsDir() {
		cmd.Dir = c.want.Dir
	}
	cmd.Stdout, cmd.Stderr = out, errs
	return c.s.opt.Run(ctx, cmd)
}

func (c *command) explain(ctx context.Context, err error, program, words string) error {
	switch exit := new(exec.ExitError); {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return yr.E("make an environment", yr.ScheduleCancelled, "nobody waits for it any more")
	case !errors.As(err, &exit):
		return yr.E("runtime_env", yr.UserCodeLoad, "%s cannot run: %v", program, err)
	}
	return yr.E("runtime_env", yr.UserCodeLoad, "%s failed (%v):\n%s", c.what, err, strings.TrimSpace(words))
}

// wordsKept bounds what a failed program's last words may be.
const wordsKept = 4000

// listen passes on lines and returns the last of them.
func (c *command) listen(from io.Reader) string {
	var last []byte
	in := bufio.NewReader(from)
	for {
		line, err := in.ReadBytes('\n')
		last = append(last, line...)
		if extra := len(last) - wordsKept; extra > 0 {
			last = append(last[:0], last[extra:]...)
		}
		if text := strings.TrimSpace(string(line)); text != "" {
			c.tell(text)
		}
		if err != nil {
			return string(last)
		}
	}
}

// environment is what pip and conda find around them: nothing that changes the search path of Python, or where pip installs.
func (c *command) environment() []string {
	env := map[string]string{}
	for _, pair := range c.s.opt.Env {
		name, value, _ := strings.Cut(pair, "=")
		env[name] = value
	}
	for _, name := range []string{"PYTHONPATH", "PYTHONHOME", "VIRTUAL_ENV", "PIP_USER", "PIP_TARGET", "PIP_PREFIX", "PIP_ROOT"} {
		delete(env, name)
	}
	env["CONDA_ALWAYS_YES"] = "true"
	maps.Copy(env, c.want.Env)
	pairs := make([]string, 0, len(env))
	for name, value := range env {
		pairs = append(pairs, name+"="+value)
	}
	return pairs
}
