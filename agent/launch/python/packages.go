package python

import (
	"context"
	"os"
	"strings"

	"yr/agent/launch/language"
	"yr/agent/launch/pyenv"
)

// Install implements language.Installer: an environment with packages is another interpreter.
func (p *Python) Install(ctx context.Context, spec *language.Spec, want language.Packages, tell func(line string)) (*os.File, error) {
	w := pyenv.Want{Interpreter: spec.Interpreter, Pip: want.Pip, UV: want.UV, Dir: spec.Dir, Env: installerEnv(want.Pip, spec.Env)}
	if c := want.Conda; c != nil {
		w.Conda = &pyenv.Conda{Home: c.Home, Name: c.Name, File: c.File}
	}
	if w.Interpreter == "" && len(p.fallback) > 0 {
		w.Interpreter = p.fallback[0]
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

// Tidy implements language.Installer.
func (p *Python) Tidy() { p.packages.Tidy() }

// installerEnv selects the variables of a worker that affect an installation.
func installerEnv(pip []string, env map[string]string) map[string]string {
	selected := map[string]string{}
	lines := strings.Join(pip, "\n")
	for name, value := range env { // a private index, say
		if strings.Contains(lines, "${"+name+"}") ||
			strings.HasPrefix(name, "PIP_") || strings.HasPrefix(name, "UV_") || strings.HasPrefix(name, "CONDA_") || strings.HasSuffix(strings.ToLower(name), "_proxy") {
			selected[name] = value
		}
	}
	return selected
}
