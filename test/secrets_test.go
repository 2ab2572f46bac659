package test

import (
	"bytes"
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
	"yr/workloads/actors"
)

func TestABackupHasNoSecretsAndNeedsItsToken(t *testing.T) {
	t.Parallel()
	c, secret, control := harness.Start(t), rand.Text(), rand.Text()
	code := harness.Folder(t, map[string]string{ //nolint:gosec // no credential
		"app.py": "import os\ndef handler(event, context):\n    return [os.environ['WORD'], os.path.exists('a.key'), os.path.exists('.env')]\n",
		".env":   "", "a.key": "", ".gitignore": ".env\n*.key", ".yrignore": "**/*.key",
		secret: "a zip does not compress names",
	})
	yr := commandLine(t, c.Yr)
	yr("deploy "+code+"/app.py --public -e WORD="+secret, 0, `(?s)lists them: \.env;.*public_port.*enable_function_token_auth`)
	yr("job submit -e WORD="+secret+" -- true", 0, "")
	wrong := c.Yr("deploy", code+"/app.py", "-e", "WORD:"+secret)
	require.Equal(t, 2, wrong.Code)
	require.NotContains(t, wrong.Err, secret)
	c.Run(`
env = {"env_vars": {"WORD": sys.argv[1]}}
yr.init(yr.Config(runtime_env=env))
yr.kv_write("control", sys.argv[2].encode(), write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)

@yr.instance
class Kept:
    pass
options = yr.InvokeOptions(name="kept", recover_retry_times=3, custom_extensions={"lifecycle": "detached"}, **env)
Kept.options(options).invoke().snapshot(leave_running=True)

@yr.task
def word():
    return os.environ["WORD"]
word.deploy()

from yr import actors
class Teller(actors.Actor[dict]):
    def tell(self):
        return "WORD" in os.environ
actors.register(Teller, runtime_env=env)
`, secret, control)
	backup := filepath.Join(t.TempDir(), "backup")
	c.MustYr("backup", backup)
	c.Stop()
	content, err := os.ReadFile(backup)
	require.NoError(t, err)
	require.True(t, showsPartOf(content, control), "what is not encrypted can be found")
	require.False(t, showsPartOf(content, secret))

	successor := harness.New(t)
	successor.MustYr("restore", backup)
	yr = commandLine(t, successor.Yr)
	yr("start --master", 1, "another token.*--token-file")
	successor.MustStart("--token-file", filepath.Join(c.Prefix, "data", "token"))
	successor.Stop()
	successor.MustStart("--token", rand.Text())
	yr("invoke app", 0, secret+`",\s*false,\s*true`)
}

func TestNoWorkerInheritsACredentialOfItsNode(t *testing.T) {
	t.Parallel()
	c, token, key := harness.New(t), rand.Text(), strings.Repeat("B", 42)+"A="
	c.Env = []string{"YR_TOKEN=" + token, "YR_START=--token " + token, actors.KeyVariable + "=" + key, "COLOR=inherited"}
	c.MustStart()
	// The first environment of a process stays in /proc, whatever the process deletes later.
	const variables = "str(os.environ) + open('/proc/self/environ').read()"
	code := harness.Folder(t, map[string]string{"app.py": "import os\ndef handler(event, context): return " + variables})
	c.MustYr("deploy", code+"/app.py")
	const program = "yr.init()\ndef show(): return " + variables + "\n"
	for kind, printed := range map[string]string{
		"job":      c.MustYr("job", "submit", "--", "env"),
		"service":  c.MustYr("invoke", "app"),
		"function": c.Run(program + "print(yr.get(yr.invoke(show).invoke()))"),
		"task":     c.Run(program + "print(yr.task(show).start().result())"),
	} {
		require.Contains(t, printed, "inherited", kind)
		require.NotContains(t, printed, token, kind)
		require.NotContains(t, printed, key, kind)
	}
}

// showsPartOf looks for either half of a random text, since compression may break it up.
func showsPartOf(content []byte, text string) bool {
	return bytes.Contains(content, []byte(text[2:12])) || bytes.Contains(content, []byte(text[14:24]))
}
