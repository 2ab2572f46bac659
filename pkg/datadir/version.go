package datadir

// The version of a data directory as a whole. It is checked before anything else is opened, because opening the
// registry or the records already changes their files.

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"yr/pkg/disk"
	"yr/pkg/edition"
	"yr/pkg/session"
	"yr/pkg/yr"
)

// VersionFile is absent in the directories of releases before 0.3.0.
const VersionFile = "version"

type version struct {
	Format int    `json:"format"`
	Since  string `json:"since"` // the first release that reads this format
}

// current gets the next number with each release that stores something which the release before it would misread.
var current = version{Format: 2, Since: "0.4.0"}

// withEdition has the formats of masters by their cluster's edition. An earlier release would ignore the edition.
var withEdition = map[edition.Edition]version{
	"0.5": {Format: 3, Since: "0.5.0"},
	"0.6": {Format: 4, Since: "0.6.0"},
}

// newestFormat is the highest format that this release reads.
var newestFormat = max(current.Format, withEdition[edition.Newest].Format)

// readVersion fails with the code VersionMismatch if dir belongs to a newer release. It changes nothing.
func readVersion(dir string) (v version, err error) {
	path := filepath.Join(dir, VersionFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return v, nil
	}
	if err != nil {
		return v, yr.Wrap(op, yr.DiskFailed, err)
	}
	if text, err = disk.VerifyChecksum(path, text); err == nil {
		err = json.Unmarshal(text, &v)
	}
	switch {
	case err != nil:
		return v, yr.E(op, yr.DiskFailed, "%v; remove the file, and start the newest release that has run on this directory", err)
	case v.Format > newestFormat:
		return v, yr.E(op, yr.VersionMismatch, "%s has data of format %d, and this release reads formats up to %d. Nothing was "+
			"changed. Run yr %s or later, or restore an earlier backup into an empty directory", dir, v.Format, newestFormat, v.Since)
	}
	return v, nil
}

// CheckVersion fails if this release cannot open dir. It changes nothing.
func CheckVersion(dir string) error {
	_, err := readVersion(dir)
	if errors.Is(err, yr.DiskFailed) && exists(filepath.Join(dir, copyingFile)) {
		return nil // a power loss has interrupted a move, which copies the file again
	}
	return err
}

// MarkVersion records in a locked directory that this release is about to write to it.
func MarkVersion(dir string) error { return mark(dir, current) }

// MarkEdition keeps releases that do not know an edition from opening the locked directory of a master that has it.
func MarkEdition(dir string, e edition.Edition) error {
	if !edition.Oldest.Before(e) {
		return nil
	}
	return mark(dir, withEdition[e])
}

func mark(dir string, least version) error {
	if v, err := readVersion(dir); err != nil || v.Format >= least.Format {
		return err
	}
	text, err := json.Marshal(least)
	if err == nil {
		err = session.WriteAtomic(filepath.Join(dir, VersionFile), disk.WithChecksum(text), 0o600)
	}
	return yr.Wrap(op, yr.DiskFailed, err)
}
