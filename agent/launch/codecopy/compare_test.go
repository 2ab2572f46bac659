package codecopy

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/code"
)

func TestAnOriginalIsUsedOnlyWithTheSameBytes(t *testing.T) {
	block := strings.Repeat("x", 32<<10)
	contents := []string{"", "a", block, block + "a", block + "b", block + block}
	var comparer Comparer
	folder := t.TempDir()
	for _, uploaded := range contents {
		copies := []Copy{{code.Part{Language: code.Python, Path: folder}, t.TempDir()}}
		require.NoError(t, os.WriteFile(filepath.Join(copies[0].Dir, "shop.py"), []byte(uploaded), 0o600))
		for _, own := range contents {
			require.NoError(t, os.WriteFile(filepath.Join(folder, "shop.py"), []byte(own), 0o600))
			require.Equal(t, own != uploaded, len(comparer.Needed(copies, true)) == 1, "%d and %d bytes", len(own), len(uploaded))
		}
		require.NoError(t, os.Remove(filepath.Join(folder, "shop.py")))
		require.Equal(t, copies, comparer.Needed(copies, true))
	}
}
