package packages

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"yr/pkg/retry"
	"yr/pkg/yr"
)

// Garbage collection renews the packages that are in use, and removes unused copies.
const (
	day        = 24 * time.Hour
	storedTTL  = 7 * day          // in the records after the last renewal, counted while the cluster runs
	copyTTL    = day              // on a node after the last worker has used the copy
	jobCopyTTL = 10 * time.Minute // the same for a copy that is private to a job

	collectInterval = time.Hour
	sweepInterval   = time.Minute // copies only
)

// Open starts garbage collection.
func (s *Store) Open(context.Context) error {
	ctx, stop := context.WithCancel(context.Background())
	s.stop = stop
	s.running.Go(func() {
		var collected time.Time
		for retry.Sleep(ctx, sweepInterval) {
			if now := s.opt.Now(); now.Sub(collected).Abs() >= collectInterval {
				collected = now
				s.collect(ctx)
			} else {
				s.collectCopies()
			}
		}
	})
	return nil
}

// Close stops garbage collection.
func (s *Store) Close(ctx context.Context) error {
	if s.stop != nil {
		s.stop()
	}
	stopped := make(chan struct{})
	go func() {
		s.running.Wait()
		close(stopped)
	}()
	select {
	case <-stopped:
	case <-ctx.Done(): // Options.Needed waits for the masters
	}
	return nil
}

// collect removes expired copies, and renews the packages of the remaining copies, of programs and of functions.
func (s *Store) collect(ctx context.Context) {
	uris := s.collectCopies()
	if s.opt.OfPrograms != nil {
		uris = append(uris, s.opt.OfPrograms()...)
	}
	if s.opt.RenewNeeded {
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

// collectCopies removes expired copies, and returns the URIs of the remaining copies.
func (s *Store) collectCopies() (uris []string) {
	inUse := s.opt.InUse()
	entries, _ := os.ReadDir(s.opt.Dir)
	for _, e := range entries {
		if e.Name() == TenantsFolder {
			continue
		}
		folder := filepath.Join(s.opt.Dir, e.Name())
		if slices.Contains(inUse, filepath.Join(filesParent(folder), codeFolder)) {
			_ = s.touch(folder)
		}
		s.removeIfUnused(folder)
		if uri, err := os.ReadFile(filepath.Join(folder, uriFile)); err == nil {
			uris = append(uris, string(uri))
		}
	}
	return uris
}

func (s *Store) removeIfUnused(folder string) {
	keep := copyTTL
	if strings.HasPrefix(filepath.Base(folder), jobPrefix) {
		keep = jobCopyTTL
	}
	_ = s.removeIf(folder, func() bool {
		info, err := os.Stat(folder)
		return err == nil && s.opt.Now().Sub(info.ModTime()) > keep
	})
}

// removeIf removes a copy if a condition holds, which is checked while no worker can find the copy.
func (s *Store) removeIf(folder string, condition func() bool) error {
	trash := filepath.Join(s.opt.Dir, tempPrefix+filepath.Base(folder))
	s.mu.Lock()
	if !condition() {
		s.mu.Unlock()
		return nil
	}
	files := filesParent(folder)
	err := os.Rename(folder, trash)
	if err == nil && files != folder && !strings.HasPrefix(filepath.Base(folder), tempPrefix) {
		_ = os.Rename(files, filepath.Join(trash, codeFolder)) // their tenant may have deleted them
	}
	s.mu.Unlock()
	return errors.Join(err, os.RemoveAll(trash))
}
