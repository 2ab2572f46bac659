package yr_test

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

func TestBooleanVariablesTakeTheSharedWords(t *testing.T) {
	text, err := os.ReadFile("../../testdata/values/booleans.txt")
	require.NoError(t, err)
	for line := range strings.Lines(string(text)) {
		meaning, words, _ := strings.Cut(line, " ")
		for word := range strings.FieldsSeq(words) {
			t.Setenv("SWITCH", " "+word+"\r")
			require.Equal(t, meaning == "on", yr.VariableIsOn("SWITCH"), word)
			require.Equal(t, meaning == "off", yr.IsOff(word), word)
		}
	}
}
