// Package packages brings code to the nodes that run it. A package is a zip: it is kept in the
// records, and unpacked once on every node where a worker has it as its working directory.
//
// The records of a package are under one lease, which is renewed while something needs it. So a
// package that nobody uses goes by itself, and so does an upload that broke off.
package packages

import (
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strings"

	"yr/pkg/yr"
)

// Limits of one package.
const (
	MaxBytes    = 256 << 20 // of the zip
	MaxUnpacked = 1 << 30   // of its files together
	MaxFiles    = 100_000   // and folders
)

const fileScheme = "file://"

var (
	storedURI = regexp.MustCompile(`^(ds|gcs)://[A-Za-z0-9_][A-Za-z0-9._+-]*$`)

	// These are made of the content, by URIOf and by Ray's client: what they mean never changes.
	digestURI = regexp.MustCompile(`^ds://code-[0-9a-f]{32}\.zip$`)
	rayURI    = regexp.MustCompile(`^gcs://_ray_pkg_[0-9a-f]+\.zip$`)
)

// IsURI tells a working directory that names a package from one that is a path.
func IsURI(workingDir string) bool {
	scheme, _, ok := strings.Cut(workingDir, "://")
	return ok && !strings.Contains(scheme, "/")
}

// IsStored reports whether uri can name a package in the records.
func IsStored(uri string) bool {
	_, name, _ := strings.Cut(uri, "://")
	return len(name) <= 200 && storedURI.MatchString(uri)
}

// URIOf names a zip by its content.
func URIOf(zip []byte) string {
	sum := sha256.Sum256(zip)
	return uriOfDigest(hex.EncodeToString(sum[:]))
}

func uriOfDigest(digest string) string { return "ds://code-" + digest[:32] + ".zip" }

// CheckURI says why uri names no package, neither in the records nor on a node's disk.
func CheckURI(uri string) error {
	if strings.HasPrefix(uri, fileScheme+"/") {
		return nil
	}
	return checkStored(uri)
}

func checkStored(uri string) error {
	if IsStored(uri) {
		return nil
	}
	return yr.E("package", yr.ParamInvalid, "%.250q names none: an uploaded one is ds://NAME or gcs://NAME, with up to 200 letters, "+
		"digits and ._+- in NAME; one that every node has is file:///path/code.zip", uri)
}
