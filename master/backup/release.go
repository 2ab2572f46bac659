package backup

// Keeps releases from restoring a backup that they would misread. From 0.6.0 on, a release compares Manifest.Needs with
// its own version. Earlier ones are stopped by an entry on which they fail. A new name for the first entry would stop
// them too, but `yr backup FOLDER/` of 0.5.0 would then delete the chunks of such a backup as unused.

import (
	"fmt"

	"yr/pkg/backupset"
	"yr/pkg/edition"
	"yr/pkg/skew"
	"yr/pkg/yr"
)

// lastingRelease is the first release that restores lasting folders and editions.
const lastingRelease = "0.5.0"

// firstRelease returns the oldest release that restores the backup of a cluster with an edition.
func firstRelease(e edition.Edition) string {
	if skew.Compare(string(e), lastingRelease) <= 0 {
		return lastingRelease
	}
	return string(e) + ".0"
}

func (m *Manifest) checkRelease() error {
	if skew.Compare(m.Needs, firstRelease(edition.Newest)) > 0 {
		return yr.E("read the backup", yr.VersionMismatch, "it needs yr %s or later; use that, or a backup from before "+
			"the cluster's edition was raised to %s", m.Needs, m.Edition)
	}
	return nil
}

// stopOlderReleases adds the entry on which the releases before needs fail.
func (a *archiveWriter) stopOlderReleases(needs string) error {
	if needs == lastingRelease {
		return a.addChunk(backupset.GuardChunk()) // earlier releases count chunks in the archive's checksum
	}
	// Releases 0.2.0 to 0.5.0 decode a second manifest too, and their error quotes the text that is no time.
	return a.addText(manifestEntry, fmt.Sprintf(`{"taken":"this backup needs yr %s or later"}`, needs))
}
