// Package packages distributes code to the nodes that run it. A package is a zip that is stored in the
// records, and unpacked once on every node where a worker uses it as its working directory.
//
// The records of a package share one lease, which is renewed while the package is in use. Unused
// packages and interrupted uploads therefore expire.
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
	MaxBytes    = 256 << 20 // size of the zip
	MaxUnpacked = 1 << 30   // total size of the unpacked files
	MaxFiles    = 100_000   // number of files and folders
)

const fileScheme = "file://"

var (
	storedURI = regexp.MustCompile(`^(ds|gcs)://[A-Za-z0-9_][A-Za-z0-9._+-]*$`)

	// URIOf and Ray's client derive these URIs from the content, so each always names the same zip.
	digestURI    = regexp.MustCompile(`^ds://code-[0-9a-f]{32}\.zip$`)
	digestInText = regexp.MustCompile(`ds://code-[0-9a-f]{32}\.zip`)
	rayURI       = regexp.MustCompile(`^gcs://_ray_pkg_[0-9a-f]+\.zip$`)
)

// IsURI reports whether a working directory names a package instead of a path.
func IsURI(workingDir string) bool {
	scheme, _, ok := strings.Cut(workingDir, "://")
	return ok && !strings.Contains(scheme, "/")
}

// IsStored reports whether uri can name a package in the records.
func IsStored(uri string) bool {
	_, name, _ := strings.Cut(uri, "://")
	return len(name) <= 200 && storedURI.MatchString(uri)
}

// contentAddressed reports whether uri always names the same zip.
func contentAddressed(uri string) bool { return digestURI.MatchString(uri) || rayURI.MatchString(uri) }

// NamedIn returns the content-addressed URIs in a text, such as a stored runtime_env.
func NamedIn(text string) []string { return digestInText.FindAllString(text, -1) }

// URIOf returns the content-addressed URI of a zip.
func URIOf(zip []byte) string {
	sum := sha256.Sum256(zip)
	return uriOfDigest(hex.EncodeToString(sum[:]))
}

func uriOfDigest(digest string) string { return "ds://code-" + digest[:32] + ".zip" }

// CheckURI fails unless uri can name a package in the records or on a node's disk.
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

// NamedByDigest reports whether a URI has the form that URIOf gives. The store verifies the content of such a package.
func NamedByDigest(uri string) bool { return digestURI.MatchString(uri) }
