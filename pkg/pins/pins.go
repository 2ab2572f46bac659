// Package pins describes the record of the Python packages that an application's release was checked with.
//
// A pin is a constraint for pip with a comment, so a node of 0.4.0 obeys at least its version:
//
//	NAME==VERSION # pinned [sha256=HEX on=PLATFORM] [for=any|file=NAME] [tools=LIST] [commit=ID repository=PATH] [from=url|node]
//
// for=any marks a wheel without compiled code, and from=node a package of the node's or the image's own Python.
// tools has the constraints, with commas between them, under which a source archive is built again.
// agent/launch/pyenv/release.py writes and checks these lines.
package pins

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strings"
)

const (
	// Variable is the ID under which a release's pins are stored. pool.Workers.Launch adds them to the requirements.
	Variable = "YR_RELEASE_PINS"
	// InstallerVariable makes a node record what it installs. Workers with another value get another environment.
	InstallerVariable = "YR_RELEASE_INSTALLER"
	// WithServer ends InstallerVariable if the release may need a web server.
	WithServer = "+server"

	// File is the name of the Record in a virtual environment.
	File = "installed.json"
	// MaxBytes limits that file, and all pins of a release.
	MaxBytes = 512 << 10
)

// Record is what a node has installed in one environment.
type Record struct {
	Pins      []string `json:"pins,omitempty"`
	Inherited []string `json:"inherited,omitempty"` // the metadata folders of required packages outside the environment
}

// Key identifies an environment among those of a release.
func Key(image string, requirements []string) string {
	return fmt.Sprintf("%.12x", sha256.Sum256(fmt.Appendf(nil, "%q %q", image, requirements)))
}

// Is reports whether a constraint is a pin.
func Is(constraint string) bool { return strings.Contains(constraint, " # pinned") }

// IsInherited reports whether the package came with the node's Python.
func IsInherited(pin string) bool { return strings.HasSuffix(pin, " from=node") }

// Version returns the name and the version in a pin.
func Version(pin string) (name, version string) {
	requirement, _, _ := strings.Cut(pin, " ")
	name, version, _ = strings.Cut(requirement, "==")
	return name, version
}

var commitFields = regexp.MustCompile(` commit=(\w+) repository=([!-~]+)`)

// AtCommit replaces the branch in a requirement by the pin's commit, if both are for the same repository.
func AtCommit(requirement, pin string) string {
	fields := commitFields.FindStringSubmatch(pin)
	if fields == nil {
		return requirement
	}
	url := regexp.MustCompile(`(\w\+\w+://[^/\s]*` + regexp.QuoteMeta(fields[2]) + `)(?:@[^#\s]*)?([#\s]|$)`)
	return url.ReplaceAllString(requirement, "${1}@"+fields[1]+"${2}")
}
