package backup

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	"yr/pkg/backupset"
	"yr/pkg/yr"
)

const (
	checkEvery = time.Second // how often to check whether this master leads and a backup is due
	retryAfter = time.Minute // the delay after a failed backup, unless the interval is shorter
	// attemptTimeout ends a backup to a storage that hangs, unless the interval is longer.
	attemptTimeout = time.Hour
)

// Schedule takes backups while its master leads. It keeps no state of its own: the names in the storage tell a new
// leader when the next backup is due. The names have the cluster's ID, so clusters may share a storage.
type Schedule struct {
	Storage  backupset.Storage
	Interval time.Duration
	Keep     int // how many backups to retain; the last complete one stays in any case
	Leads    func() bool
	Token    func() string // the fingerprint of the cluster's token; after a change, a backup is due at once
	Write    backupset.Write
	Now      func() time.Time
	Failed   func(error) // is called for each failure

	set backupset.Set // set by Run

	mu      sync.Mutex
	active  bool             // this master leads, and has listed the storage
	stored  backupset.Survey // as of the last attempt
	failure error            // of the last attempt
}

// Status describes the scheduled backups, as the leader knows them.
type Status struct {
	AgeSeconds float64  // of the newest complete backup; +Inf if there is none
	Failure    error    // of the last attempt
	Incomplete int      // how many applications' present files the last backup lacks
	Warnings   []string // name those applications, and single files
}

// Status returns the state of the backups. ok is false on a master that does not lead.
func (s *Schedule) Status() (status Status, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	status = Status{AgeSeconds: math.Inf(1), Failure: s.failure}
	if status.Incomplete = s.stored.Newest.Incomplete(); status.Incomplete > 0 {
		status.Warnings = s.stored.Newest.Warnings()
	}
	if !s.stored.LastComplete.IsZero() {
		status.AgeSeconds = max(0, s.Now().Sub(s.stored.LastComplete).Seconds())
	}
	return status, s.active
}

// Run returns when ctx ends.
func (s *Schedule) Run(ctx context.Context, cluster yr.ClusterID) {
	s.set = backupset.Set{Storage: s.Storage, Name: string(cluster), IsWriter: s.Leads}
	tick := time.NewTicker(checkEvery)
	defer tick.Stop()
	var token string // at the last attempt
	for next := time.Now(); ctx.Err() == nil; {
		switch {
		case !s.Leads():
			next = time.Now()
			s.update(func() { s.active = false })
		case !time.Now().Before(next) || token != s.Token():
			token = s.Token()
			wait, err := s.attempt(ctx)
			if err != nil && ctx.Err() == nil {
				wait = min(retryAfter, s.Interval)
				s.Failed(err)
			}
			next = time.Now().Add(wait)
			s.update(func() { s.active, s.failure = true, err })
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
		}
	}
}

func (s *Schedule) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

// attempt takes a backup if one is due, and returns how long it is until the next one.
func (s *Schedule) attempt(ctx context.Context) (wait time.Duration, err error) {
	ctx, cancel := context.WithTimeout(ctx, max(attemptTimeout, s.Interval))
	defer cancel()
	now := s.Now().UTC().Truncate(time.Second)
	taken, err := s.set.Times(ctx, now)
	if err != nil {
		return 0, err
	}
	var newest time.Time
	if len(taken) > 0 {
		newest = taken[len(taken)-1]
	}
	stored, unread := s.set.Survey(ctx, taken)
	s.update(func() { s.active, s.stored = true, stored })
	switch age := now.Sub(newest); {
	case age < s.Interval && !s.needsOtherToken(ctx, newest):
		return s.Interval - age, nil
	case age == 0: // names count in seconds
		return time.Second, nil
	}
	added, err := s.set.Add(ctx, now, s.Write)
	if err != nil {
		return 0, err
	}
	stored.Newest = added.Index
	if added.Index.Incomplete() == 0 {
		stored.LastComplete, unread = now, nil
	}
	s.update(func() { s.stored = stored })
	if unread != nil {
		return 0, fmt.Errorf("no old backup is removed, because the last complete one is not known: %w", unread)
	}
	for _, old := range taken[:max(0, len(taken)+1-s.Keep)] {
		if !old.Equal(stored.LastComplete) {
			err = errors.Join(err, s.Storage.Remove(ctx, s.set.Archive(old)))
		}
	}
	err = errors.Join(err, s.set.Prune(ctx))
	return s.Interval - s.Now().Sub(now), err
}

// needsOtherToken reports whether a stored backup is not known to open with the present token.
func (s *Schedule) needsOtherToken(ctx context.Context, taken time.Time) bool {
	archive, err := s.Storage.Open(ctx, s.set.Archive(taken))
	if err != nil {
		return true
	}
	defer archive.Close()
	m, _ := readManifest(archive) // without a manifest, the token is unknown
	return m.Token != s.Token()
}
