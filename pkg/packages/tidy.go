package packages

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"yr/pkg/yr"
)

// What is needed stays, and the rest goes.
const (
	day        = 24 * time.Hour
	keepStored = 7 * day          // in the records after the last renewal, counted while the cluster runs
	keepCopy   = day              // on a node after its last worker
	keepOfJob  = 10 * time.Minute // likewise, the copy that one job has

	firstTidy  = time.Minute // after Open
	tidyEvery  = time.Hour
	sweepEvery = keepOfJob / 4 // copies only
)

// Open begins to look after packages. Its context is not kept.
func (s *Store) Open(context.Context) error {
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.running.Go(func() {
		tidy, sweep := time.After(firstTidy), time.Tick(sweepEvery)
		for {
			select {
			case <-ctx.Done():
				return
			case <-sweep:
				s.tidyCopies()
			case <-tidy:
				s.tidy(ctx)
				tidy = time.After(tidyEvery)
			}
		}
	})
	return nil
}

// Close ends that.
func (s *Store) Close(context.Context) error {
	if s.stop != nil {
		s.stop()
	}
	s.running.Wait()
	return nil
}

// tidy removes the copies that were not used for long, and renews the packages of the others and of functions.
func (s *Store) tidy(ctx context.Context) {
	uris := s.tidyCopies()
	if s.opt.KeepsNeeded {
		uris = append(uris, s.opt.Needed()...)
	}
	uris = slices.DeleteFunc(uris, func(uri string) bool { return !IsStored(uri) })
	slices.Sort(uris)
	for _, uri := range slices.Compact(uris) {
		_, err := s.Find(ctx, uri)
		if ctx.Err() != nil {
			return
		}
		if err != nil && !errors.Is(err, yr.ObjectNotFound) {
			s.opt.Log.Warn().Err(err).Msg("a package could not be renewed; the next try is in an hour")
		}
	}
}

// tidyCopies returns the URIs of the copies that stay.
func (s *Store) tidyCopies() (uris []string) {
	inUse := s.opt.InUse()
	entries, _ := os.ReadDir(s.opt.Dir)
	for _, e := range entries {
		folder := filepath.Join(s.opt.Dir, e.Name())
		if slices.Contains(inUse, filepath.Join(folder, codeFolder)) {
			_ = touch(folder)
		}
		s.removeIfUnused(folder)
		if uri, err := os.ReadFile(filepath.Join(folder, uriFile)); err == nil {
			uris = append(uris, string(uri))
		}
	}
	return uris
}

func (s *Store) removeIfUnused(folder string) {
	doomed := filepath.Join(s.opt.Dir, unfinished+filepath.Base(folder))
	keep := keepCopy
	if strings.HasPrefix(filepath.Base(folder), ofJob) {
		keep = keepOfJob
	}
	s.mu.Lock()
	info, err := os.Stat(folder)
	gone := err == nil && time.Since(info.ModTime()) > keep && os.Rename(folder, doomed) == nil
	s.mu.Unlock()
	if gone {
		_ = os.RemoveAll(doomed)
	}
}
