package pyenv

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"yr/pkg/packages"
	"yr/pkg/yr"
)

// Workers get yr from their node. Installers must not look for it in an index, where its name belongs to another project.
//
// Requirements that name yr are dropped. For packages that depend on yr, pip finds a placeholder of the node's version
// while it runs, and a constraint keeps it from replacing the placeholder.

const (
	placeholderDir = packages.SDKName + ".dist-info"
	// neverSDK is a requirement that applies on no machine.
	neverSDK = packages.SDKName + "; sys_platform == 'none'"
)

var (
	sdkDependencies = []string{"cloudpickle>=2.2", "msgpack>=1.0.3"}

	sdkFromIndex = regexp.MustCompile(`(?i)^\s*(?:` + packages.Constraint + `)?` + packages.SDKName + `\s*(\[[^\]]*\])?\s*($|[<>=!~;(]|--hash)`)
	sdkFromFile  = regexp.MustCompile(`(?i)\b` + packages.SDKName + `(-\d|\s*(\[[^\]]*\])?\s*@)`)
	sdkInConda   = regexp.MustCompile(`(?im)^(\s*-\s*)["']?` + packages.SDKName + `([^\w.@\n-][^@\n]*)?$`)
)

// withoutSDK returns the lines that do not ask an index for yr. The extra numpy of yr becomes a requirement.
func withoutSDK(pip []string) (kept []string) {
	for _, line := range pip {
		match := sdkFromIndex.FindStringSubmatch(line)
		if match == nil {
			kept = append(kept, line)
		} else if strings.Contains(match[1], "numpy") && !hashes.MatchString(line) { // a list with hashes is complete
			kept = append(kept, "numpy")
		}
	}
	return kept
}

// condaWithoutSDK replaces yr by its dependencies in the text of an environment.yml.
func condaWithoutSDK(file string) string {
	return sdkInConda.ReplaceAllString(file, "${1}"+strings.Join(sdkDependencies, "\n${1}"))
}

// placeholderVersion returns the version of the placeholder, or "" if the user installs yr from a file or a URL.
func (s *Store) placeholderVersion(want Want) string {
	if slices.ContainsFunc(want.Pip, sdkFromFile.MatchString) {
		return ""
	}
	return cmp.Or(releaseNumber.FindString(s.opt.SDKVersion), "0")
}

var releaseNumber = regexp.MustCompile(`^\d+(\.\d+)*`)

func placeholderMetadata(version string) string {
	if version == "" {
		return ""
	}
	return "Metadata-Version: 2.1\nName: " + packages.SDKName + "\nVersion: " + version +
		"\nProvides-Extra: numpy\nRequires-Dist: numpy; extra == 'numpy'\n"
}

// writePlaceholder adds the placeholder to a virtual environment, and returns the directory to remove afterwards.
func writePlaceholder(venv, version string) (string, error) {
	sites, _ := fs.Glob(os.DirFS(venv), "lib/*/site-packages")
	if version == "" || len(sites) == 0 {
		return "", nil
	}
	dir := filepath.Join(venv, sites[0], placeholderDir)
	err := os.Mkdir(dir, 0o700)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "METADATA"), []byte(placeholderMetadata(version)), 0o600)
	}
	return dir, yr.Wrap("make an environment", yr.DiskFailed, err)
}
