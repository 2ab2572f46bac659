package pyversion

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAllows(t *testing.T) {
	for text, want := range map[string]bool{
		"": true, ">=3.11": true, ">3.11": true, ">=3.11.8": false, "<=3.11": false, "<3.12": true, "<3.11.7": false,
		"==3.11": false, "==3.11.*": true, "==3.1.*": false, "!=3.11.*": false, "!=3.11.2": true, "===3.11.7": true,
		"~=3.9": true, "~=3.9.0": false, "~=3.11.2": true, " >= 3.9 , <4,": true, ">=3.12.0rc1": false,
	} {
		r, err := Parse(text)
		require.NoError(t, err)
		require.Equal(t, want, r.Allows(Version{3, 11, 7}), text)
	}
}

func TestMinors(t *testing.T) {
	r, err := Parse(">=3.6,!=3.10.*,<=3.12")
	require.NoError(t, err)
	require.Equal(t, []string{"3.9", "3.11", "3.12"}, r.Minors())
}
