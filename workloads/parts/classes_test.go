package parts

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestChangesOfAClass(t *testing.T) {
	optional, required := Field{Types: []string{"int"}, Default: true}, Field{Types: []string{"int"}}
	for want, c := range map[string]struct{ was, is Fields }{
		"the new field a has no default":     {Fields{}, Fields{"a": required}},
		"the removed field a had no default": {Fields{"a": required}, Fields{}},
		"field a has lost its default":       {Fields{"a": optional}, Fields{"a": required}},
		"field a may have been renamed to b": {Fields{"a": optional}, Fields{"b": optional}},
		"field a was int, and is None | str": {Fields{"a": required}, Fields{"a": {Types: []string{"None", "str"}}}},
	} {
		require.Equal(t, []string{"class m:C: " + want}, Classes{"m:C": c.was}.UnsafeChanges(Classes{"m:C": c.is}))
	}

	small, large := Classes{"m:C": {"a": required}}, Classes{"m:C": {"a": required, "b": optional}}
	require.Empty(t, small.UnsafeChanges(large))
	require.Empty(t, large.UnsafeChanges(small))
	require.Empty(t, large.Renamed(small))

	other := Classes{"m:D": {"a": required, "c": optional}}
	require.Equal(t, []string{"class m:C was removed, renamed or moved"}, large.UnsafeChanges(other))
	require.Equal(t, []string{"b", "c"}, large.Renamed(other))
}
