package backup

import (
	"archive/tar"
	"context"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/backupset"
	"yr/pkg/filetree"
)

// writeIndex writes a backup with the copies of some applications.
func writeIndex(ctx context.Context, w io.Writer, copies ...backupset.Application) error {
	a := &archiveWriter{tar: tar.NewWriter(w), sum: newChecksum()}
	lasting := func(context.Context, backupset.PutChunk) (backupset.Index, error) {
		return backupset.Index{Applications: copies}, nil
	}
	return errors.Join(a.addText(formatEntry, ""), a.addLasting(ctx, &Source{Lasting: lasting}), a.tar.Close())
}

func noToken() string { return "" }

func TestIncompleteBackupsNeitherDisplaceNorCountAsTheLastCompleteOne(t *testing.T) {
	then := time.Unix(1, 0)
	copies := []backupset.Application{ // only the first is complete
		{Taken: then},
		{Failure: "its node is down"},
		{Taken: then, Failure: "its node is down"},
		{Taken: then, Copy: filetree.Copy{Warnings: []string{"a file is not copied"}}},
	}
	for seed := range uint64(6) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			set, keep := backupset.Set{Storage: backupset.Directory(t.TempDir()), Name: "c"}, 1+random.IntN(3)
			var all, complete []time.Time
			for range 12 { // each backup has another leader, which knows only the storage
				kind := random.IntN(len(copies))
				if all = append(all, time.Now().UTC()); kind == 0 {
					complete = all[len(all)-1:]
				}
				want := Status{AgeSeconds: math.Inf(1), Incomplete: min(kind, 1)}
				if complete != nil {
					want.AgeSeconds = time.Since(complete[0]).Seconds()
				}
				for _, leader := range []string{"the one that takes it", "the next one"} {
					s := &Schedule{
						Storage: set.Storage, Interval: time.Hour, Keep: keep, Now: time.Now, set: set, Token: noToken,
						Write: func(ctx context.Context, w io.Writer, _ backupset.Base) error {
							return writeIndex(ctx, w, copies[kind])
						},
					}
					_, err := s.attempt(t.Context())
					require.NoError(t, err)
					status, _ := s.Status()
					require.Len(t, status.Warnings, want.Incomplete, "seed %d, %s", seed, leader)
					status.Warnings = nil
					require.Equal(t, want, status, "seed %d, %s", seed, leader)
				}
				kept := slices.Concat(complete, all[max(0, len(all)-keep):])
				slices.SortFunc(kept, time.Time.Compare)
				stored, err := set.Times(t.Context(), time.Now())
				require.NoError(t, err)
				require.Equal(t, slices.Compact(kept), stored, "seed %d", seed)
				time.Sleep(time.Hour)
			}
		})
	}
}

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
			Storage: backupset.Directory(dir), Interval: time.Hour, Keep: 2, Leads: leads.Load, Now: time.Now, Token: noToken,
			Failed: func(error) { failures.Add(1) },
			Write: func(ctx context.Context, w io.Writer, _ backupset.Base) error {
				if err := writeIndex(ctx, w); err != nil || !broken.Load() {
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

func TestABackupIsDueWhenTheTokenHasChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var token atomic.Value
		var leads atomic.Bool
		s := &Schedule{
			Storage: backupset.Directory(t.TempDir()), Interval: time.Hour, Keep: 9, Leads: leads.Load, Now: time.Now,
			Token: func() string { return token.Load().(string) }, Failed: func(err error) { t.Error(err) },
			Write: func(_ context.Context, w io.Writer, _ backupset.Base) error {
				a, manifest := &archiveWriter{tar: tar.NewWriter(w), sum: newChecksum()}, `{"token_fingerprint":"`+token.Load().(string)+`"}`
				return errors.Join(a.addText(formatEntry, ""), a.addText(manifestEntry, manifest), a.addText(endEntry, ""), a.tar.Close())
			},
		}
		token.Store("")
		go s.Run(t.Context(), "c")
		for _, step := range []struct {
			token   string
			leads   bool
			backups int
		}{{"a", true, 1}, {"b", true, 2}, {"b", false, 2}, {"b", true, 2}, {"c", false, 2}, {"c", true, 3}} {
			token.Store(step.token)
			leads.Store(step.leads)
			time.Sleep(time.Minute + time.Millisecond)
			names, err := s.Storage.List(t.Context(), "yr-")
			require.NoError(t, err)
			require.Len(t, names, step.backups, step)
		}
	})
}
