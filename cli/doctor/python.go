package doctor

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

//go:embed probe.py
var probe string

// interpreter is the output of probe.py.
type interpreter struct {
	Path      string
	Version   string
	TooOld    bool     `json:"too_old"`
	Missing   []string // packages that workers need
	Imported  string   // the file that `import yr` reads
	Installed string   // the file that our package installed for that import
	Changed   []string // files of our package that changed after installation
	Rivals    []string // other packages that installed some of the same files
}

// startTimeout is how long a node waits for an interpreter. With a shorter timeout, the doctor could reject an interpreter that the node
// uses.
const startTimeout = 30 * time.Second

func ask(ctx context.Context, program, modules string) (i interpreter, err error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, "-B", "-c", probe)
	cmd.Dir, cmd.Env, cmd.WaitDelay = "/", append(os.Environ(), "PYTHONPATH="+modules), requestTimeout
	output, err := cmd.CombinedOutput()
	last := strings.TrimSpace(string(output))
	last = last[strings.LastIndexByte(last, '\n')+1:]
	if err == nil {
		err = json.Unmarshal([]byte(last), &i)
	}
	if err != nil {
		return i, fmt.Errorf("%s does not run: %w %.200s", program, err, last)
	}
	return i, nil
}

// python checks the interpreter that the node uses for services and jobs, and our package in the user's interpreter.
func python(ctx context.Context, r *report, n node) {
	self, _ := os.Executable()
	switch c, chosen := r.on("python"), n.getenv("YR_PYTHON"); {
	case n.foreign: // root must not run a program that another user has chosen
		c.add(warning, "the node is another user's, so its interpreter was not tried", "run `yr doctor` as the node's user to check it")
	case chosen != "":
		workers(ctx, c, []string{chosen}, n.getenv("PYTHONPATH"))
	default:
		workers(ctx, c, onPath(n.getenv("PATH")+":"+filepath.Dir(self)), n.getenv("PYTHONPATH"))
	}
	if users := onPath(filepath.Dir(self) + ":" + os.Getenv("PATH")); len(users) > 0 {
		if i, err := ask(ctx, users[0], os.Getenv("PYTHONPATH")); err == nil && !i.TooOld {
			installation(r.on("package"), i)
		}
	}
}

func onPath(path string) (found []string) {
	for _, dir := range filepath.SplitList(path) {
		if program, err := exec.LookPath(filepath.Join(dir, "python3")); err == nil && filepath.IsAbs(dir) {
			found = append(found, program)
		}
	}
	return found
}

// workers looks for the first usable interpreter, as the node does. If there is none, it reports the first candidate's problem.
func workers(ctx context.Context, c check, programs []string, modules string) {
	const another = "install Python 3.9 or newer, and put it on PATH or into YR_PYTHON before `yr start`"
	var failures [][2]string
	for _, program := range programs {
		i, err := ask(ctx, program, modules)
		missing := strings.Join(i.Missing, " ")
		lacks := [2]string{program + " lacks " + missing, program + " -m pip install " + missing}
		switch {
		case err != nil:
			failures = append(failures, [2]string{err.Error(), another})
		case i.TooOld:
			failures = append(failures, [2]string{program + " is Python " + i.Version, another})
		case slices.Contains(i.Missing, "cloudpickle"):
			failures = append(failures, lacks)
		case missing != "":
			c.add(problem, lacks[0], lacks[1])
			return
		default:
			c.ok("services and jobs run on %s (%s)", program, i.Version)
			return
		}
	}
	failures = append(failures, [2]string{"there is no python3 on PATH", another})
	c.add(problem, failures[0][0], failures[0][1])
}

func installation(c check, i interpreter) {
	again := "install yr's wheel again with `pip install --force-reinstall`"
	rivals := strings.Join(i.Rivals, " ")
	if rivals != "" {
		again = "run `pip uninstall " + rivals + "`, then " + again
	}
	switch {
	case len(i.Changed) > 0:
		c.add(problem, fmt.Sprintf("files of yr were overwritten or removed: %s (%d in all)", i.Changed[0], len(i.Changed)), again)
	case rivals != "":
		c.add(warning, "files of yr also belong to "+rivals+", whose upgrade or removal would break it", again)
	case i.Imported == "":
		c.add(warning, i.Path+" cannot import yr", "install yr's wheel there, or activate the environment that has it")
	case i.Installed != "" && i.Installed != i.Imported:
		c.add(warning, i.Imported+" hides the installed "+i.Installed, "take it out of PYTHONPATH, or rename it")
	default:
		c.ok("%s imports %s", i.Path, filepath.Dir(i.Imported))
	}
}
