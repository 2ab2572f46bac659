package envfile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/textfile/textfiletest"
)

func shell(name string) (string, bool) { return map[string]string{"USER": "ada"}[name], name == "USER" }

func TestRead(t *testing.T) {
	const text = `# comment
export PLAIN = grüß dich  # comment
EMPTY= # comment

SIGNS=#a$b=c#d\n
SINGLE='${USER} # \n'
DOUBLE="a\n\"${PLAIN}\" \\n" # comment
LINES="one
two"
URL=${USER}@${HOST:-db}`
	textfiletest.EachForm(t, text, func(t *testing.T, path string) {
		got, err := Read(path, shell)
		require.NoError(t, err)
		require.Equal(t, map[string]string{
			"PLAIN": "grüß dich", "EMPTY": "", "SIGNS": `#a$b=c#d\n`, "SINGLE": `${USER} # \n`,
			"DOUBLE": "a\n\"grüß dich\" \\n", "LINES": "one\ntwo", "URL": "ada@db",
		}, got)
	})
}

func TestAnErrorNamesTheLineWithoutQuotingIt(t *testing.T) {
	for _, line := range []string{"hush", "B: hush", `B="hush`, `B='hush'x`, "B=“hush”", "B=${hush}", "B=hush\xe4"} {
		path := filepath.Join(t.TempDir(), ".env")
		require.NoError(t, os.WriteFile(path, []byte("A=1\n"+line), 0o600))
		_, err := Read(path, shell)
		require.ErrorContains(t, err, "line 2", line)
		require.NotContains(t, err.Error(), "hush")
	}
}
