package python

import (
	"context"
	"os"
	"os/exec"
	"strings"

	"yr/agent/launch/language"
	"yr/agent/launch/pyenv"
	"yr/pkg/pyversion"
	"yr/pkg/yr"
)

// containedSDK has a name by which the SDK tells installed packages from the user's modules.
const containedSDK = language.ContainerDir + "/site-packages"

// OrderContained implements language.Contained. The image brings python3, and yr mounts its SDK.
func (p *Python) OrderContained(ctx context.Context, c *language.Container, o *language.Order) ([]yr.Mount, error) {
	dir, err := p.exportSDK(ctx)
	o.Env["PYTHONPATH"], o.Env["PYTHONUNBUFFERED"] = language.JoinPaths(containedSDK, o.Env["PYTHONPATH"]), "1"
	if class := c.Spec.QualifiedClass; class == yr.JobDriverClass || class == yr.CommandHostClass {
		return orderCommand(class, dir, o) // which also runs if the node has no Python to export the SDK
	}
	o.Env["YR_CALLER_PYTHON"] = c.Spec.Version
	script := imageCheck(o.Env[pyversion.Variable]) + strings.Replace(bootstrap, "template", "contained", 1)
	o.Command = append([]string{"python3", "-c", script}, o.Paths...)
	return []yr.Mount{{Source: dir, Target: containedSDK}}, err
}

// orderCommand has the yr binary supervise a shell command. The command may be a Python program that imports the SDK.
func orderCommand(class, sdkDir string, o *language.Order) ([]yr.Mount, error) {
	const program = language.ContainerDir + "/" + yr.CommandProgram
	o.Command = []string{program, class}
	if o.Env["YR_RAY_HOOK"] != "" { // yr job submit --ray
		o.Env["PYTHONPATH"] = language.JoinPaths(containedSDK+"/yr/ray/_path", o.Env["PYTHONPATH"])
	}
	binary, err := os.Executable()
	mounts := []yr.Mount{{Source: binary, Target: program}}
	if sdkDir != "" {
		mounts = append(mounts, yr.Mount{Source: sdkDir, Target: containedSDK})
	}
	return mounts, err
}

// InstallContained implements language.ContainedInstaller.
func (p *Python) InstallContained(ctx context.Context, b language.Builder, pip []string, o *language.Order, report func(string)) (string, *os.File, error) {
	found, err := p.packages.Get(ctx, pyenv.Want{Builder: &b, Pip: pip, Env: installerEnv(pip, o.Env)}, report)
	if err != nil {
		return "", nil, err
	}
	o.Env["VIRTUAL_ENV"], o.Env["PATH"] = language.PackagesDir, language.JoinPaths(language.PackagesDir+"/bin", o.Env["PATH"])
	return found.ContainedDir(), found.Use, nil
}

// exportSDK returns a directory with the SDK and its dependencies, which the first call copies from the node's Python.
func (p *Python) exportSDK(ctx context.Context) (string, error) {
	p.exporting.Lock()
	defer p.exporting.Unlock()
	dir := p.opt.SDKDir + "-contained"
	if _, err := os.Stat(dir); err == nil {
		return dir, nil
	}
	var failure language.Failure
	for _, program := range p.fallback {
		var output strings.Builder
		cmd := exec.Command(program, "-c", "import sys; from yr._worker.contained import export; export(sys.argv[1])", dir)
		cmd.Env = append(language.FormatEnv(p.env), "PYTHONPATH="+language.JoinPaths(p.opt.SDKDir, p.env["PYTHONPATH"]))
		cmd.Dir, cmd.Stderr = "/", &output
		err := p.opt.Packages.Run(ctx, cmd)
		if err == nil {
			return dir, nil
		}
		failure = language.Failure{Program: program, Why: err.Error(), Words: output.String()}
	}
	return "", p.Explain(failure)
}
