package harness

import (
	"archive/zip"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"yr/gateway/client"
	"yr/pkg/yr"
)

// Code to upload, and the jobs that run it.

func filesOf(files map[string]string) fstest.MapFS {
	all := fstest.MapFS{}
	for name, text := range files {
		all[name] = &fstest.MapFile{Data: []byte(text)}
	}
	return all
}

// Folder makes one with these files, by their paths in it.
func Folder(t testing.TB, files map[string]string) string {
	t.Helper()
	folder := filepath.Join(t.TempDir(), "code")
	if err := os.CopyFS(folder, filesOf(files)); err != nil {
		t.Fatal(err)
	}
	return folder
}

// Zip is the content of a zip with these files.
func Zip(files map[string]string) string {
	var out strings.Builder
	z := zip.NewWriter(&out)
	_ = z.AddFS(filesOf(files))
	_ = z.Close()
	return out.String()
}

// WheelName is that of the file whose content is Wheel.
const WheelName = "tiny-1.0-py3-none-any.whl"

// Wheel installs without an index; tiny.SAYS is "installed" then.
func Wheel() string {
	return Zip(map[string]string{
		"tiny.py":                     "SAYS = 'installed'\n",
		"tiny-1.0.dist-info/METADATA": "Metadata-Version: 2.1\nName: tiny\nVersion: 1.0\n",
		"tiny-1.0.dist-info/WHEEL":    "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n",
		"tiny-1.0.dist-info/RECORD":   "",
	})
}

// Submit runs `yr job submit --no-wait` and returns the job's id.
func (c *Cluster) Submit(args ...string) string {
	c.t.Helper()
	return strings.TrimSpace(c.MustYr(append([]string{"job", "submit", "--no-wait"}, args...)...))
}

// JobIs waits until a job is in a state.
func (c *Cluster) JobIs(id string, state yr.SubmissionState) (v yr.SubmissionView) {
	c.t.Helper()
	api := c.API()
	defer api.Close()
	Eventually(c.t, "job "+id+" is "+string(state), func() (bool, string) {
		var err error
		v, err = api.Job(c.t.Context(), client.JobName{ID: id})
		return err == nil && (v.State == state || v.State.Ended()), fmt.Sprint(v.State, v.Reason, err)
	})
	if v.State != state {
		c.t.Fatalf("job %s is %s, not %s: %s\n%s", id, v.State, state, v.Reason, c.JobSays(id, ""))
	}
	return v
}

// JobSays waits until the log of a job has a text, and returns the log.
func (c *Cluster) JobSays(id, text string) string {
	c.t.Helper()
	api := c.API()
	defer api.Close()
	var log strings.Builder
	Eventually(c.t, "job "+id+" says "+text, func() (bool, string) {
		log.Reset()
		err := api.JobLog(c.t.Context(), client.JobName{ID: id}, false, &log)
		return err == nil && strings.Contains(log.String(), text), fmt.Sprint(log.String(), err)
	})
	return log.String()
}

// RunsNothing waits until the node has no worker, and no process with this text in its command.
func (c *Cluster) RunsNothing(text string) {
	c.t.Helper()
	Eventually(c.t, "the end of all processes", func() (bool, string) {
		workers, all := c.Session.Dir.LiveWorkers(), fmt.Sprint(c.Processes())
		return len(workers) == 0 && !strings.Contains(all, text), fmt.Sprint(workers, all)
	})
}
