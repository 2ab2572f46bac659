package secondlevel

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestListAndStat(t *testing.T) {
	long := strings.Repeat("x:", 200)
	names := []string{"a", "a:1", "a:2", "ab", ".a", long + "1", long + "2"}
	everywhere(t, func(t *testing.T, _ place, l Level) {
		for _, name := range names {
			require.NoError(t, l.Put(t.Context(), Key{7, name}, Meta{Version: 3, Expires: 9, Size: 1}, strings.NewReader("v")))
		}
		require.NoError(t, l.Put(t.Context(), Key{8, "a:3"}, Meta{Version: 1}, strings.NewReader("")))
		for _, prefix := range []string{"", "a", "a:", ".", "b", long[:90], long, long + "2"} {
			var found []string
			require.NoError(t, l.List(t.Context(), 7, prefix, func(k Key, _ Meta) error {
				found = append(found, k.Name)
				return nil
			}))
			lacksPrefix := func(name string) bool { return !strings.HasPrefix(name, prefix) }
			require.ElementsMatch(t, slices.DeleteFunc(slices.Clone(names), lacksPrefix), found, prefix)
		}
		m, err := l.Stat(t.Context(), Key{7, long + "1"})
		require.NoError(t, err)
		require.Equal(t, []any{uint64(3), int64(9), uint64(1)}, []any{m.Version, m.Expires, m.Size})
		_, err = l.Stat(t.Context(), Key{7, "b"})
		require.ErrorIs(t, err, yr.ObjectNotFound)
	})
}
