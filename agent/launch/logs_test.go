package launch

import (
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/config"
	"yr/pkg/session"
	"yr/pkg/space"
	"yr/pkg/yr"
)

func TestTheLogsOfEndedWorkersExpire(t *testing.T) {
	const day = 24 * time.Hour
	for _, row := range []struct {
		name   string
		limits config.WorkerLogs
		after  time.Duration // since the last worker has ended
		left   []string
	}{
		{"within all limits", config.WorkerLogs{MaxAge: day}, time.Hour, []string{"live", "new", "old"}},
		{"too old", config.WorkerLogs{MaxAge: 90 * time.Minute}, time.Hour, []string{"live", "new"}},
		{"too many files", config.WorkerLogs{MaxAge: day, MaxFiles: 3}, time.Hour, []string{"live", "new"}},
		{"too many bytes", config.WorkerLogs{MaxAge: day, MaxBytes: 1}, time.Hour, []string{"live"}},
		{"a driver may still read", config.WorkerLogs{MaxAge: day, MaxBytes: 1}, time.Second, []string{"live", "new"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			c := &logCleaner{tenants: &sync.Map{}, dir: t.TempDir(), runDir: t.TempDir(), limits: row.limits}
			write := func(dir, name string) {
				require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte("text"), 0o600))
			}
			start := func(worker string) {
				write(c.dir, "runtime-"+worker+".out")
				write(c.dir, "runtime-"+worker+".out.1")
				require.NoError(t, session.AddToRoll(c.dir, "job-"+worker, session.RollEntry{Worker: worker}))
				require.NoError(t, session.AddToRoll(c.dir, "all", session.RollEntry{Worker: worker}))
			}
			write(c.dir, "node-function_proxy.log")
			write(c.runDir, "live.json")
			start("live")
			start("old")
			now := time.Now()
			c.expire(now)
			start("new")
			c.expire(now.Add(time.Hour))
			c.expire(now.Add(time.Hour + row.after))

			listed, _, err := session.ReadRoll(c.dir, "all", 0)
			require.NoError(t, err)
			require.Len(t, listed, len(row.left))
			want := []string{filepath.Join(c.dir, "node-function_proxy.log"), session.Roll(c.dir, "all")}
			for _, worker := range row.left {
				log := filepath.Join(c.dir, "runtime-"+worker+".out")
				want = append(want, log, log+".1", session.Roll(c.dir, "job-"+worker))
			}
			left, _ := filepath.Glob(filepath.Join(c.dir, "*"))
			require.ElementsMatch(t, want, left)
		})
	}
}

func TestALogIsRotatedOnceMoreAfterItsWorkerHasEnded(t *testing.T) {
	c := &logCleaner{tenants: &sync.Map{}, dir: t.TempDir(), runDir: t.TempDir(), limits: config.WorkerLogs{FileBytes: 64 << 10, Files: 2}}
	runFile, log := filepath.Join(c.runDir, "w.json"), filepath.Join(c.dir, "runtime-w.err")
	require.NoError(t, os.WriteFile(runFile, nil, 0o600))
	c.rotate()
	require.NoError(t, os.WriteFile(log, make([]byte, 1<<20), 0o600))
	require.NoError(t, os.Remove(runFile))
	c.rotate()
	info, err := os.Stat(log)
	require.NoError(t, err)
	require.LessOrEqual(t, info.Size(), c.limits.FileBytes)
	require.FileExists(t, log+".1")
}

func TestLogsAreCutOnALowDisk(t *testing.T) {
	dir := t.TempDir()
	disk := space.New(space.Options{Dir: dir, Reserve: 1 << 20, Measure: func() (int64, int64) { return 1 << 20, 1 << 30 }})
	disk.Measure()
	l := &Launcher{opt: Options{LogDir: dir, Space: disk}}
	require.NoError(t, os.WriteFile(filepath.Join(dir, "runtime-a.out"), make([]byte, 3*lowLogBytes+1), 0o600))
	c := &logCleaner{tenants: &sync.Map{}, dir: dir, limits: l.logLimits()}
	c.rotateWorker("a")
	require.Less(t, space.SizeOf(t.Context(), dir), int64(lowLogBytes))
}

func TestTheTenantWithTheMostLogsLosesThemFirst(t *testing.T) {
	limits := config.WorkerLogs{MaxAge: 24 * time.Hour, MaxFiles: 3}
	c, now := &logCleaner{tenants: &sync.Map{}, dir: t.TempDir(), runDir: t.TempDir(), limits: limits}, time.Now()
	for _, worker := range []string{"shop1", "lab1", "lab2", "lab3", "lab4"} {
		c.tenants.Store(worker, yr.Tenant(worker[:len(worker)-1]))
		require.NoError(t, os.WriteFile(filepath.Join(c.dir, "runtime-"+worker+".out"), nil, 0o600))
		now = now.Add(time.Hour)
		c.expire(now)
	}
	left, _ := fs.Glob(os.DirFS(c.dir), "*")
	require.Equal(t, []string{"runtime-lab3.out", "runtime-lab4.out", "runtime-shop1.out"}, left)
}
