package pyproject

// Gets the packages of poetry.lock from `poetry export`.

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"yr/pkg/packages"
)

const exportTimeout = 5 * time.Minute

// localRequirement matches the URL and the rest of a line that names a path on this machine.
var localRequirement = regexp.MustCompile(`^(?:-e|\S+ @) (file://\S+)(.*)`)

func (p *Project) addPoetryLock(extras []string) error {
	lines, err := exportPoetry(p.Tree.Folder, extras)
	if err != nil {
		return fmt.Errorf("poetry.lock is read with `poetry export`, which failed: %w\n"+
			"If Poetry or that command is missing, run `pipx install poetry` and `pipx inject poetry poetry-plugin-export`, "+
			"or name an exported file with the key requirements of [tool.yr]", err)
	}
	options, files := "", lockedFiles{}
	for _, line := range lines {
		switch local := localRequirement.FindStringSubmatch(line); {
		case nameOf(line) == packages.SDKName:
		case local != nil:
			location, err := url.Parse(local[1])
			if err != nil {
				return err
			}
			if !isDir(location.Path) {
				files.add(options, "./"+p.attachArchive(location.Path)+local[2])
			} else if err := p.addLocalProject(location.Path); err != nil {
				return err
			}
		case strings.HasPrefix(line, "-"): // the indexes precede all packages
			options += line + "\n"
		default:
			files.add(options, line)
			p.Manifest.Locked = append(p.Manifest.Locked, strings.Fields(line)[0])
		}
	}
	p.addLockedFiles(files)
	return nil
}

func exportPoetry(folder string, extras []string) ([]string, error) {
	dir, err := os.MkdirTemp("", "yr-poetry-") // standard output may also have Poetry's notices
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithTimeout(context.Background(), exportTimeout)
	defer cancel()
	file := filepath.Join(dir, "requirements.txt")
	cmd := exec.CommandContext(ctx, "poetry", "export", "--no-interaction", "--only", "main", "--output", file)
	for _, extra := range extras {
		cmd.Args = append(cmd.Args, "--extras", extra)
	}
	cmd.Dir, cmd.WaitDelay = folder, time.Second
	if output, err := cmd.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("%w\n%s", err, strings.TrimSpace(string(output)))
	}
	return packages.ReadRequirements("", file)
}
