package test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	core "yr/pkg/yr"
	"yr/sdk/go/yr"
	"yr/test/harness"
	"yr/workloads/jobs"
)

// family starts an instance, and a process that leaves its session and ignores SIGTERM.
const family = `
import signal, subprocess, sys, time, yr

@yr.instance
class Child:
    def ping(self):
        return "pong"

yr.init()
child = Child.invoke()
subprocess.run("trap '' TERM; setsid sleep 86399 &", shell=True)
signal.signal(signal.SIGTERM, lambda *_: (print("tidied"), sys.exit(0)))
print(yr.get(child.ping.invoke()))
while "stay" in sys.argv:
    time.sleep(0.1)
`

func TestJobsFromTheCommandLine(t *testing.T) {
	t.Parallel()
	cluster := harness.Start(t)
	files := map[string]string{"main.py": "import os, sys\nprint(os.environ['WORD'], sys.argv[1:], open('data/x').read())", "data/x": "read"}
	zips := harness.Folder(t, map[string]string{"good.zip": harness.Zip(files), "bad.zip": "no zip"})
	run := func(dir string) []string {
		return []string{"--working-dir", dir, "-e", "WORD=a,b", "python", "main.py", "--id", "it's $HOME"}
	}
	const said = `a,b ['--id', "it's $HOME"] read` + "\n"
	for name, row := range map[string]struct {
		args     []string
		status   int
		out, err string
	}{
		"a folder":                 {run(harness.Folder(t, files)), 0, said, "SUCCEEDED"},
		"a zip":                    {run(zips + "/good.zip"), 0, said, "SUCCEEDED"},
		"a zip of the node":        {run("file://" + zips + "/good.zip"), 0, said, "SUCCEEDED"},
		"a line that fails":        {[]string{"echo one; echo two >/dev/stderr; exit 7"}, 7, "one\ntwo\n", "FAILED: its command ended with exit code 7"},
		"a signal":                 {[]string{"kill -9 $$"}, 137, "", "exit code 137"},
		"another tenant":           {[]string{"--tenant", "shop", "--id", "mine", "echo $YR_TENANT_ID $YR_SUBMISSION_ID"}, 0, "shop mine\n", ""},
		"a bad zip":                {run(zips + "/bad.zip"), 1, "", "it is no zip"},
		"a bad zip of the node":    {run("file://" + zips + "/bad.zip"), 1, "", "it is no zip"},
		"an unknown package":       {run("ds://none.zip"), 1, "", "never uploaded"},
		"more than any node has":   {[]string{"--cpu", "16000", "true"}, 1, "", "no node can ever"},
		"a label that no node has": {[]string{"--label", "none", "true"}, 1, "", "no node can ever"},
		"a bad id":                 {[]string{"--id", "a/b", "true"}, 1, "", "is no id"},
		"no command":               {nil, 2, "", "wants a command"},
	} {
		t.Run(name, func(t *testing.T) {
			r := cluster.For(t).Yr(append([]string{"job", "submit"}, row.args...)...)
			require.Equal(t, row.status, r.Code, "%s", r)
			require.Equal(t, row.out, r.Out)
			require.Contains(t, r.Err, row.err)
			require.NotContains(t, r.Err, "_job_driver", "the class of the driver is internal")
		})
	}

	t.Run("a job does not see what another wrote", func(t *testing.T) {
		code := harness.Folder(t, map[string]string{"seen": "", "main.py": `
import yr

def note(who):
    with open("seen", "a") as seen:
        seen.write(who)
    return open("seen").read()

yr.init()
note("command ")
print(yr.get(yr.invoke(note).invoke("function")))
`})
		for range 2 {
			require.Equal(t, "command function\n", cluster.For(t).MustYr("job", "submit", "--working-dir", code, "python main.py"))
		}
	})

	t.Run("an id is taken until its job is deleted", func(t *testing.T) {
		c := cluster.For(t)
		c.JobSays(c.Submit("--id", "nightly", "echo first; sleep 86399 # \x1b[2J"), "first")
		require.Contains(t, c.Yr("job", "submit", "--id", "nightly", "true").Err, "there is a job nightly already")
		require.Contains(t, c.Yr("job", "delete", "nightly").Err, "stop it first")
		for _, shown := range []string{c.MustYr("list", "jobs", "--state", "running"), c.MustYr("job", "list"), c.MustYr("job", "status", "nightly")} {
			require.Regexp(t, "nightly .*RUNNING", shown)
			require.NotContains(t, shown, "\x1b")
		}
		require.Contains(t, c.MustYr("job", "stop", "nightly"), "STOPPED")
		c.MustYr("job", "delete", "nightly")
		require.Contains(t, c.Yr("job", "logs", "nightly").Err, "there is none")
		require.Equal(t, "second\n", c.MustYr("job", "submit", "--id", "nightly", "echo second"))
	})

	t.Run("jobs wait for room", func(t *testing.T) {
		c := cluster.For(t)
		first := c.Submit("--cpu", "4000", "sleep 86399")
		c.JobIs(first, core.SubmissionRunning)
		never, later := c.Submit("echo never"), c.Submit("echo later")
		advice := strings.Fields(strings.Split(c.JobIs(never, core.SubmissionPending).Reason, "`")[1])
		harness.Eventually(t, "the advice helps", func() (bool, string) {
			r := c.Yr(advice[1:]...)
			return strings.Contains(r.Out, "CPU"), r.String()
		})
		c.MustYr("job", "stop", never)
		c.MustYr("job", "stop", first)
		require.Equal(t, "later\n", c.MustYr("job", "logs", "-f", later))
		require.Empty(t, c.MustYr("job", "logs", never))
		c.RunsNothing("86399")
	})

	t.Run("the end of a long log is kept", func(t *testing.T) {
		c := cluster.For(t)
		v := c.JobIs(c.Submit("seq 2000000"), core.SubmissionSucceeded)
		log := c.JobSays(v.ID, "`yr logs "+v.Instance+"`")
		require.InDelta(t, jobs.MaxLog, len(log), 32<<10)
		c.RunsNothing("seq")
		all := c.MustYr("logs", v.Instance)
		require.True(t, strings.HasPrefix(all, "1\n2\n") && strings.HasSuffix(all, log[len(log)-jobs.MaxLog:]))
	})

	t.Run("any function may have a package", func(t *testing.T) {
		api := cluster.API()
		defer api.Close()
		uri, err := api.Upload(t.Context(), "", []byte(harness.Zip(map[string]string{"m.py": "def f(): return open('x').read()", "x": "here"})))
		require.NoError(t, err)
		client, err := yr.Open(t.Context(), yr.Options{Socket: cluster.Session.Socket})
		require.NoError(t, err)
		defer client.Close()
		f := client.Function("m", "f").With(yr.InvokeOptions{RuntimeEnv: map[string]any{"working_dir": uri}})
		got, err := yr.Get[string](t.Context(), f.Call(t.Context()))
		require.NoError(t, err)
		require.Equal(t, "here", got)
	})
}

func TestJobsLeaveNothingHoweverTheyEnd(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	code := harness.Folder(t, map[string]string{"family.py": family})
	begin := func() core.SubmissionView {
		id := c.Submit("--working-dir", code, "python family.py stay; echo never")
		c.JobSays(id, "pong")
		require.Contains(t, fmt.Sprint(c.Processes()), "86399")
		return c.JobIs(id, core.SubmissionRunning)
	}

	require.Equal(t, "pong\n", c.MustYr("job", "submit", "--working-dir", code, "python family.py"))
	c.RunsNothing("86399")

	require.Equal(t, 137, c.Yr("job", "submit", "sleep 86399 & kill -9 $PPID; wait").Code, "its guard is killed")
	c.RunsNothing("86399")
	scratch, _ := filepath.Glob(filepath.Join(c.Prefix, "yr_job_*"))
	require.Empty(t, scratch)

	stopped := begin()
	c.MustYr("job", "stop", stopped.ID)
	c.JobIs(stopped.ID, core.SubmissionStopped)
	require.Equal(t, "pong\ntidied\n", c.JobSays(stopped.ID, ""))
	c.RunsNothing("86399")

	killed := begin()
	require.NoError(t, syscall.Kill(killed.PID, syscall.SIGKILL))
	require.Contains(t, c.JobIs(killed.ID, core.SubmissionFailed).Reason, "SIGKILL")
	c.RunsNothing("86399")

	interrupted := begin()
	c.Stop()
	c.Gone()
	c.MustStart()
	require.Contains(t, c.JobIs(interrupted.ID, core.SubmissionFailed).Reason, "submit the job again")
	require.Equal(t, "pong\n", c.JobSays(interrupted.ID, ""))
}

func TestJobsOutliveCrashesOfTheDaemon(t *testing.T) {
	t.Parallel()
	c := harness.Start(t)
	dir := t.TempDir()
	running := c.Submit("--cpu", "4000", "-e", "D="+dir, "echo once >>$D/runs; echo before; until [ -e $D/go ]; do sleep 0.05; done; echo after; exit 3")
	c.JobSays(running, "before")
	waiting := c.Submit("-e", "D="+dir, "echo later >>$D/runs")
	for range 2 {
		child := c.Child()
		require.NoError(t, syscall.Kill(child, syscall.SIGKILL))
		c.Restarted(child)
	}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go"), nil, 0o600))
	v := c.JobIs(running, core.SubmissionFailed)
	require.Equal(t, new(3), v.ExitCode, v.Reason)
	require.Equal(t, "before\nafter\n", c.JobSays(running, ""))
	c.JobIs(waiting, core.SubmissionSucceeded)
	runs, _ := os.ReadFile(filepath.Join(dir, "runs"))
	require.Equal(t, "once\nlater\n", string(runs))
	c.RunsNothing("sleep")
}
