package python

import (
	"context"
	"os"
	"strings"

	"yr/agent/launch/language"
	"yr/agent/launch/pyenv"
	"yr/pkg/pins"
	"yr/pkg/pyversion"
)

// Install implements language.Installer: an environment with packages is another interpreter. It also chooses the
// interpreter of a release without packages.
func (p *Python) Install(ctx context.Context, spec *language.Spec, want language.Packages, tell func(line string)) (*os.File, error) {
	w := pyenv.Want{Interpreter: spec.Interpreter, Pip: want.Pip, UV: want.UV, Dir: spec.Dir, Env: installerEnv(want.Pip, spec.Env)}
	if c := want.Conda; c != nil {
		w.Conda = &pyenv.Conda{Home: c.Home, Name: c.Name, File: c.File}
	}
	if requirement := spec.Env[pyversion.Variable]; requirement != "" && w.Interpreter == "" && w.Conda == nil {
		found, err := p.required(ctx, requirement)
		if err != nil {
			return nil, err
		}
		w.Interpreter, w.LacksSDKDependencies = found.Path, !found.RunsWorkers
	}
	if want.None() && !w.LacksSDKDependencies {
		isUsual := p.named(spec.Runtime) == "" && w.Interpreter == p.usual(ctx).Path
		if !isUsual { // the usual interpreter has a warm template
			spec.Interpreter = w.Interpreter
		}
		return nil, nil //nolint:nilnil // there is no environment to hold
	}
	if w.Interpreter == "" {
		w.Interpreter = p.baseFor(ctx, spec.Runtime)
	}
	found, err := p.packages.Get(ctx, w, tell)
	if err != nil {
		return nil, err
	}
	spec.Interpreter = found.Interpreter
	for name, value := range found.Vars {
		if name == "PATH" {
			value = language.JoinPaths(value, language.Overlay(p.env, spec.Env)["PATH"])
		}
		spec.Env[name] = value
	}
	return found.Use, nil
}

// baseFor returns the interpreter from which an environment is made for a runtime such as python3.12.
func (p *Python) baseFor(ctx context.Context, runtime string) string {
	if named := p.named(runtime); named != "" && p.versionOf(ctx, named) != "" {
		if found := p.describe(ctx, named); found.Path != "" && found.Version[1] != p.usual(ctx).Version[1] {
			return found.Path
		}
	}
	if len(p.fallback) == 0 {
		return ""
	}
	return p.fallback[0]
}

// Tidy implements language.Installer.
func (p *Python) Tidy() { p.packages.Tidy() }

// installerEnv selects the variables of a worker that affect an installation.
func installerEnv(pip []string, env map[string]string) map[string]string {
	selected := map[string]string{}
	lines := strings.Join(pip, "\n")
	for name, value := range env { // a private index, say
		if strings.Contains(lines, "${"+name+"}") || name == pins.InstallerVariable ||
			strings.HasPrefix(name, "PIP_") || strings.HasPrefix(name, "UV_") || strings.HasPrefix(name, "CONDA_") || strings.HasSuffix(strings.ToLower(name), "_proxy") {
			selected[name] = value
		}
	}
	return selected
}
