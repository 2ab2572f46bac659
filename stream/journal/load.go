package journal

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"yr/pkg/disk"
	"yr/pkg/yr"
	"yr/stream"
)

// Load reads every stream from disk. known says whose a state is; each is
// then given its elements in order; a record that is broken has no body. Called before Open.
func (j *Journal) Load(known func(state []byte) (stream.Key, bool), each func(k stream.Key, r stream.Record)) error {
	dirs, err := os.ReadDir(j.opt.Dir)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, d := range dirs {
		if strings.HasPrefix(d.Name(), removedPrefix) {
			_ = os.RemoveAll(filepath.Join(j.opt.Dir, d.Name()))
			continue
		}
		if err := j.load(filepath.Join(j.opt.Dir, d.Name()), known, each); err != nil {
			return err
		}
	}
	return nil
}

// Directories returns the directories of the streams in a journal's directory, by tenant.
func Directories(dir string) (map[yr.Tenant][]string, error) {
	entries, err := os.ReadDir(dir)
	if os.IsNotExist(err) {
		return nil, nil
	}
	all := map[yr.Tenant][]string{}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), removedPrefix) {
			continue
		}
		l, _, err := readState(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		if k, ok := stream.Known(l.state); ok {
			all[k.Tenant] = append(all[k.Tenant], l.dir)
		}
	}
	return all, err
}

// RemoveDirectory deletes the directory of a stream that no journal writes. A crash leaves all of it or nothing.
func RemoveDirectory(dir string) error {
	gone := filepath.Join(filepath.Dir(dir), removedPrefix+filepath.Base(dir))
	return errors.Join(os.RemoveAll(gone), os.Rename(dir, gone), os.RemoveAll(gone))
}

// readState returns a log with its files and its newest state, and the last element that its mark names.
func readState(dir string) (_ *log, marked uint64, _ error) {
	entries, err := os.ReadDir(dir) // in the order of their names, which is that of time
	if err != nil {
		return nil, 0, err
	}
	l := &log{dir: dir}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".log") {
			l.files = append(l.files, file{name: filepath.Join(dir, e.Name())})
		}
	}
	// The newest state says what of the elements is still needed, so it is looked for first.
	for i := range slices.Backward(l.files) {
		err := l.scan(i, func(r stream.Record, whole bool) {
			if r.First == 0 && whole {
				l.state = slices.Clone(r.Body)
			}
		})
		if err != nil {
			return nil, 0, err
		}
		if l.state != nil {
			break
		}
	}
	marked, markedState := l.readMark()
	if l.state == nil {
		l.state = markedState
	}
	return l, marked, nil
}

func (j *Journal) load(dir string, known func([]byte) (stream.Key, bool), each func(stream.Key, stream.Record)) error {
	l, marked, err := readState(dir)
	if err != nil {
		return err
	}
	k, ok := known(l.state)
	if !ok {
		return l.checkEmpty()
	}
	l.key = k
	j.logs[k] = l
	for i := range l.files {
		err := l.scan(i, func(r stream.Record, whole bool) {
			if r.First == 0 || r.First <= l.last {
				return // written again after the disk had refused it
			}
			if !whole {
				r.Body = nil
			}
			l.last = r.First + uint64(r.Count) - 1
			l.files[i].last = l.last
			each(k, r)
		})
		if err != nil {
			return err
		}
	}
	if marked > l.last { // these elements were acknowledged, so this is no torn write
		count := min(marked-l.last, math.MaxUint32)
		each(k, stream.Record{First: marked - count + 1, Count: uint32(count)})
		l.last = marked
	}
	l.upTo = l.last
	j.bill(l)
	return nil
}

// checkEmpty fails if a log without a state has elements. A first write that was torn leaves none.
func (l *log) checkEmpty() error {
	for i := range l.files {
		found := false
		if err := l.scan(i, func(r stream.Record, _ bool) { found = found || r.First != 0 }); err != nil {
			return err
		}
		if found {
			return disk.Damaged(l.dir, "it has elements but not the name of their stream; move it away to start without that stream")
		}
	}
	return nil
}

// scan reads the records of one file.
func (l *log) scan(i int, f func(r stream.Record, whole bool)) error {
	b, err := os.ReadFile(l.files[i].name)
	if err != nil {
		return err
	}
	l.files[i].size = int64(len(b))
	for {
		r, whole, rest, _, ok := next(b)
		if !ok {
			return nil
		}
		f(r, whole)
		b = rest
	}
}
