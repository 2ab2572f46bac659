package backup

import (
	"archive/tar"
	"bytes"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
	"yr/pkg/yr"
)

func TestABackupNeedsTheReleaseOfItsEdition(t *testing.T) {
	for e, want := range map[edition.Edition]string{"": "0.5.0", edition.Oldest: "0.5.0", "0.5": "0.5.0", "0.6": "0.6.0"} {
		require.Equal(t, want, firstRelease(e), e)
	}
}

func TestABackupOfALaterReleaseIsRefused(t *testing.T) {
	var file bytes.Buffer
	a := &archiveWriter{tar: tar.NewWriter(&file), sum: newChecksum()}
	require.NoError(t, errors.Join(a.addText(formatEntry, ""), a.addText(manifestEntry, `{"needs":"9.0.0","edition":"9.0"}`)))
	_, err := Verify(t.Context(), &file, Lasting{})
	require.Equal(t, yr.VersionMismatch, yr.CodeOf(err))
	require.ErrorContains(t, err, "it needs yr 9.0.0 or later")
}
