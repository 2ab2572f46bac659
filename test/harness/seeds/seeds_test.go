package seeds

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestANewSeedThatFailsJoinsTheFixedOnes(t *testing.T) {
	if outcome := os.Getenv("TEST_OUTCOME"); outcome != "" { // in the processes that this test starts
		Run(t, 2, func(t *testing.T, seed uint64) {
			fmt.Printf("<%d>\n", seed)
			if outcome == "panic" {
				panic(outcome)
			}
			require.Equal(t, "pass", outcome)
		})
		return
	}
	dir := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(dir, "test"), 0o700))
	for _, name := range []string{"go.mod", file} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("TestOther 7 a remark\n"), 0o600))
	}
	run := func(outcome string, variables ...string) []string {
		process := exec.Command("/proc/self/exe", "-test.run="+t.Name())
		process.Dir, process.Env = dir, append(variables, "TEST_OUTCOME="+outcome)
		output, err := process.Output()
		require.Equal(t, outcome == "pass", err == nil, "%s", output)
		return regexp.MustCompile(`<\d+>`).FindAllString(string(output), -1)
	}
	require.Equal(t, []string{"<5>", "<6>"}, run("pass", "YR_SEED=5", "YR_SEEDS=2"))
	require.NotEqual(t, run("pass", "YR_SEED=new"), run("pass", "YR_SEED=new"))
	require.Empty(t, run("fail", "YR_SEED=five"))
	failed := append(run("fail", "YR_SEED=new", "YR_SEEDS=2"), run("panic", "YR_SEED=new")...)
	require.Len(t, failed, 3)
	require.ElementsMatch(t, append(failed, "<1>", "<2>"), run("pass"))
}

// The seeds of a test that was renamed would never run again.
func TestEveryFailedSeedHasItsTest(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root(t), file))
	require.NoError(t, err)
	search := exec.Command("grep", "-rh", "--include=*_test.go", "--include=test_*.py", "-E", "^(func Test|def test_)", "agent", "pkg", "test")
	search.Dir = root(t)
	tests, err := search.Output()
	require.NoError(t, err)
	for _, name := range regexp.MustCompile(`(?m)^\w+`).FindAllString(string(text), -1) {
		require.True(t, strings.Contains(string(tests), " "+name+"("), "there is no test %s", name)
	}
}
