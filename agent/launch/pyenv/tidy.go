package pyenv

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/userns"
	"yr/pkg/yr"
)

// Tidy removes what was left half-made, what was not used for long, and, the longest
// unused first, what is more than there may be. It never waits for a lock.
func (s *Store) Tidy() {
	s.tidy(0)
	s.Count()
}

// tidy also removes unused environments until it has freed wanted bytes.
func (s *Store) tidy(wanted int64) {
	entries, err := os.ReadDir(s.opt.Dir)
	if err != nil {
		return
	}
	linked := map[string]string{} // directory -> key
	for _, e := range entries {
		if e.Type()&os.ModeSymlink == 0 || strings.HasSuffix(e.Name(), ".link") {
			continue
		}
		if dir, err := os.Readlink(s.link(e.Name())); err == nil {
			linked[dir] = e.Name()
		}
	}
	var unused []resident
	var bytes int64
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		key, ok := linked[e.Name()]
		if !ok {
			s.removeHalf(e.Name())
			continue
		}
		r := s.resident(key, e.Name())
		bytes += r.bytes
		unused = append(unused, r)
	}
	slices.SortFunc(unused, func(a, b resident) int { return a.used.Compare(b.used) })
	for _, r := range unused {
		if (wanted > 0 || bytes > s.opt.MaxBytes || time.Since(r.used) > s.opt.MaxIdle) && s.remove(r) {
			bytes, wanted = bytes-r.bytes, wanted-r.bytes
		}
	}
}

// Count tells Options.Shares how large the environments are.
func (s *Store) Count() {
	if s.opt.Shares == nil {
		return
	}
	s.counting.Lock()
	defer s.counting.Unlock()
	entries, _ := os.ReadDir(s.opt.Dir)
	var bytes int64
	for _, e := range entries {
		if e.IsDir() {
			bytes += max(0, s.resident("", e.Name()).bytes)
		}
	}
	s.opt.Shares.SetMeasured(s.opt.Tenant, bytes)
}

// admit refuses a new environment while those in use and the tenant's other files fill its share. The size of an
// environment is known only afterwards, so the last one may exceed the share.
func (s *Store) admit() error {
	s.Count()
	if room := s.opt.Shares.Room(s.opt.Tenant); room <= 0 {
		s.tidy(1 - room)
		s.Count()
	}
	return yr.Wrap("make an environment", yr.DiskFull, s.opt.Shares.Admit(s.opt.Tenant, 1))
}

// resident is an environment as Tidy sees it.
type resident struct {
	key, dir string
	bytes    int64
	used     time.Time
}

func (s *Store) resident(key, name string) resident {
	r := resident{key: key, dir: filepath.Join(s.opt.Dir, name)}
	if a, err := readAbout(r.dir); err == nil {
		r.bytes = a.Bytes
	}
	if info, err := os.Stat(filepath.Join(r.dir, useFile)); err == nil {
		r.used = info.ModTime()
	}
	return r
}

// remove removes an environment unless it is in use.
func (s *Store) remove(r resident) bool {
	use, err := os.Open(filepath.Join(r.dir, useFile))
	if err != nil {
		return false
	}
	defer use.Close()
	if unix.Flock(int(use.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return false
	}
	if os.Remove(s.link(r.key)) != nil { // from here on nobody finds it
		return false
	}
	return userns.RemoveAll(r.dir) == nil
}

// removeHalf removes a directory without a link, unless somebody is making it.
func (s *Store) removeHalf(name string) {
	lock, err := os.OpenFile(s.link(keyOf(name))+".lock", os.O_RDWR|os.O_CREATE, 0o644) //nolint:gosec // nothing in it
	if err != nil {
		return
	}
	defer lock.Close()
	if unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return
	}
	if now, err := os.Readlink(s.link(keyOf(name))); err == nil && now == name {
		return // finished since the list was read
	}
	if use, err := os.Open(filepath.Join(s.opt.Dir, name, useFile)); err == nil {
		defer use.Close()
		if unix.Flock(int(use.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
			return // a newer environment has taken its link, and workers still run in this one
		}
	}
	_ = userns.RemoveAll(filepath.Join(s.opt.Dir, name))
	_ = os.Remove(filepath.Join(s.opt.Dir, name+".link"))
}
