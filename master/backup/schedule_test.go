package backup

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/backupset"
)

func TestScheduleTakesBackupsAndKeepsTheNewest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		foreign := []string{"notes", "yr-c-20300101T000000Z.tar", "yr-other-19990101T000000Z.tar"} // the second by a wrong clock
		for _, name := range append([]string{".yr-c-19990101T000000Z.tar.123"}, foreign...) {
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
		}
		var leads, broken atomic.Bool
		var failures atomic.Int32
		s := &Schedule{
			Storage: backupset.Directory(dir), Interval: time.Hour, Keep: 2, Leads: leads.Load, Now: time.Now, Failed: func(error) { failures.Add(1) },
			Write: func(_ context.Context, w io.Writer, _ backupset.Base) error {
				if err := tar.NewWriter(w).Close(); err != nil || !broken.Load() {
					return err
				}
				return errors.New("no majority")
			},
		}
		broken.Store(true)
		leads.Store(true)
		go s.Run(t.Context(), "c")
		after := func(d time.Duration, times ...string) Status {
			t.Helper()
			time.Sleep(d)
			synctest.Wait()
			want := foreign
			for _, at := range times {
				want = append(want, "yr-c-20000101T"+at+"Z.tar")
			}
			names, err := backupset.Directory(dir).List(t.Context(), "")
			require.NoError(t, err)
			require.ElementsMatch(t, want, names)
			status, ok := s.Status()
			require.Equal(t, leads.Load(), ok)
			return status
		}

		status := after(90 * time.Second)
		require.True(t, math.IsInf(status.AgeSeconds, 1))
		require.ErrorContains(t, status.Failure, "no majority")
		require.EqualValues(t, 2, failures.Load(), "once a minute")

		broken.Store(false)
		status = after(90*time.Second, "000200")
		require.Equal(t, Status{AgeSeconds: 60}, status)
		after(2*time.Hour, "010200", "020200")

		leads.Store(false)
		after(10*time.Minute, "010200", "020200")
		leads.Store(true)
		require.Equal(t, Status{AgeSeconds: 21 * 60}, after(10*time.Minute, "010200", "020200"), "a new leader goes on with the schedule")

		broken.Store(true)
		after(3*time.Hour, "010200", "020200")
	})
}
