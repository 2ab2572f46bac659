package secondlevel

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"yr/pkg/yr"
)

// Versions is a Level on a shelf: something like a file for each version of a key.
// Since nothing is ever changed, nobody needs a lock, on whatever node.
type versions struct {
	shelf

	sweep errgroup.Group // removes what was outlived, behind the back of who wrote
}

func newVersions(s shelf) *versions {
	v := &versions{shelf: s}
	v.sweep.SetLimit(sweepers)
	return v
}

// shelf is a directory or a bucket. Names are folded; fs.ErrNotExist says that
// something is not there.
type shelf interface {
	// write keeps a version, all of it or nothing, durable when it returns.
	write(ctx context.Context, slot yr.Slot, name string, version uint64, from *io.SectionReader) error
	// draft writes what is to become a version; nil if the shelf cannot.
	draft(ctx context.Context, slot yr.Slot, name string, from *io.SectionReader) (*draft, error)
	// open is for reading about that many bytes, or the whole of it.
	open(ctx context.Context, slot yr.Slot, name string, version uint64, most int64) (kept, error)
	// list returns the versions of a name in ascending order.
	list(ctx context.Context, slot yr.Slot, name string) ([]uint64, error)
	// remove deletes versions. If they are all that there is, the deletion is durable.
	remove(ctx context.Context, slot yr.Slot, name string, versions []uint64, all bool) error
	// all calls f for the names of some slots, in any order and perhaps several at a time.
	all(ctx context.Context, first, last yr.Slot, f func(slot yr.Slot, name string, versions []uint64)) error
}

// kept is a version that is open for reading.
type kept interface {
	io.ReadCloser
	io.ReaderAt
}

const (
	loaders  = 16          // heads that Load reads at a time
	sweepers = 64          // keys whose earlier versions are removed at a time; then writers wait
	sweeping = time.Minute // for one of them

	whole = math.MaxInt64 // of a version
	ahead = 64 << 10      // enough for nearly every head

	mostTries = 100 // to find the latest version of a key that is being replaced
)

var errKeepsChanging = errors.New("its latest version was replaced during every attempt to find it; try again")

func (v *versions) Close(context.Context) error { return v.sweep.Wait() }

func (v *versions) Put(ctx context.Context, k Key, m Meta, value io.ReaderAt) error {
	h, err := seal(k, m, value)
	if err != nil {
		return err
	}
	return v.put(ctx, k, h, value)
}

func (v *versions) put(ctx context.Context, k Key, h *head, value io.ReaderAt) error {
	return v.written(ctx, k, v.write(ctx, k.Slot, fold(k.Name), h.Version, h.before(value)))
}

// written follows the write of a version.
func (v *versions) written(ctx context.Context, k Key, err error) error {
	if err != nil {
		return failed(ctx, "keep "+k.String(), err)
	}
	v.sweep.Go(func() error {
		ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), sweeping)
		defer stop()
		name := fold(k.Name)
		if found, err := v.list(ctx, k.Slot, name); err == nil {
			v.outlived(ctx, k.Slot, name, found)
		}
		return nil
	})
	return nil
}

func (v *versions) Stage(ctx context.Context, k Key, size uint64, value io.ReaderAt) (Staged, error) {
	h, err := seal(k, Meta{Size: size}, value)
	if err != nil {
		return nil, err
	}
	d, err := v.draft(ctx, k.Slot, fold(k.Name), h.before(value))
	if d == nil {
		return nil, failed(ctx, "keep "+k.String(), err)
	}
	return &stagedVersion{draft: d, v: v, key: k, head: h}, nil
}

// stagedVersion is a draft whose head is not filled in.
type stagedVersion struct {
	*draft
	v    *versions
	key  Key
	head *head
}

func (s *stagedVersion) Commit(ctx context.Context, m Meta) error {
	s.head.Meta = m
	return s.v.written(ctx, s.key, s.publish(m.Version, s.head.append(nil)))
}

// outlived removes all versions but the last. Those that stay, because of an error or a
// crash, go with the next write or deletion of the key, or with Load.
func (v *versions) outlived(ctx context.Context, slot yr.Slot, name string, found []uint64) {
	if len(found) > 1 {
		_ = v.remove(ctx, slot, name, found[:len(found)-1], false)
	}
}

func (v *versions) Get(ctx context.Context, k Key, version uint64, room func(uint64) ([]byte, error)) (Meta, error) {
	op := "read " + k.String()
	f, h, rest, err := v.find(ctx, k, version)
	if err != nil {
		return Meta{}, failed(ctx, op, err)
	}
	defer f.Close()
	if err := readValue(h, rest, f, room); err != nil {
		return Meta{}, failed(ctx, op, err)
	}
	return h.Meta, nil
}

// find opens a version, or the latest one if that is later.
func (v *versions) find(ctx context.Context, k Key, version uint64) (kept, *head, []byte, error) {
	name := fold(k.Name)
	for try := 0; ; try++ {
		f, err := kept(nil), fs.ErrNotExist
		if version != 0 {
			f, err = v.open(ctx, k.Slot, name, version, whole)
		}
		if errors.Is(err, fs.ErrNotExist) {
			found, err := v.list(ctx, k.Slot, name)
			if err != nil {
				return nil, nil, nil, err
			}
			if len(found) == 0 || found[len(found)-1] < version {
				return nil, nil, nil, fs.ErrNotExist
			}
			if try > mostTries {
				return nil, nil, nil, errKeepsChanging
			}
			version = found[len(found)-1] // unless it has been replaced until it is opened
			continue
		}
		if err != nil {
			return nil, nil, nil, err
		}
		h, rest, err := readHead(f)
		if err == nil && (h.name != k.Name || h.Version != version) {
			err = ErrDamaged
		}
		if err != nil {
			_ = f.Close()
			return nil, nil, nil, err
		}
		return f, &h, rest, nil
	}
}

// Expire writes the version again, under another head.
func (v *versions) Expire(ctx context.Context, k Key, version uint64, expires int64) error {
	op := "change the expiry of " + k.String()
	f, h, _, err := v.find(ctx, k, version)
	if err != nil {
		return failed(ctx, op, err)
	}
	defer f.Close()
	if h.Version != version {
		return nil // replaced, and so is its expiry
	}
	m := h.Meta
	m.Expires = expires
	value := io.NewSectionReader(f, int64(h.length()), int64(h.Size)) //nolint:gosec // a file's
	again, err := seal(k, m, value)
	if err == nil && again.sum != h.sum {
		err = ErrDamaged
	}
	if err != nil {
		return failed(ctx, op, err)
	}
	return v.put(ctx, k, again, value)
}

func (v *versions) Delete(ctx context.Context, k Key, upTo uint64) error {
	op, name := "delete "+k.String(), fold(k.Name)
	found, err := v.list(ctx, k.Slot, name)
	if err != nil {
		return failed(ctx, op, err)
	}
	gone := slices.IndexFunc(found, func(version uint64) bool { return version > upTo })
	if gone < 0 {
		gone = len(found)
	}
	if gone == 0 {
		return nil
	}
	return failed(ctx, op, v.remove(ctx, k.Slot, name, found[:gone], gone == len(found)))
}

func (v *versions) Load(ctx context.Context, first, last yr.Slot, f func(k Key, m Meta) error) error {
	return v.loadHeads(ctx, first, last, "", f)
}

func (v *versions) List(ctx context.Context, slot yr.Slot, prefix string, f func(k Key, m Meta) error) error {
	return v.loadHeads(ctx, slot, slot, foldPrefix(prefix), onlyWith(prefix, f))
}

func (v *versions) Stat(ctx context.Context, k Key) (Meta, error) {
	f, h, _, err := v.find(ctx, k, 0)
	if err != nil {
		return Meta{}, failed(ctx, "find "+k.String(), err)
	}
	defer f.Close()
	return h.Meta, nil
}

// loadHeads visits the keys whose folded names have a prefix.
func (v *versions) loadHeads(ctx context.Context, first, last yr.Slot, folded string, f func(Key, Meta) error) error {
	op := loading(first, last)
	group, inner := errgroup.WithContext(ctx)
	group.SetLimit(loaders)
	var mu sync.Mutex // f, damaged
	var damaged []error
	err := v.all(inner, first, last, func(slot yr.Slot, name string, found []uint64) {
		if !strings.HasPrefix(name, folded) {
			return
		}
		group.Go(func() error {
			h, err := v.latest(inner, slot, name, found)
			for errors.Is(err, fs.ErrNotExist) && len(found) > 0 { // it may have been replaced meanwhile
				before := found
				if found, err = v.list(inner, slot, name); err != nil || slices.Equal(found, before) {
					return err
				}
				h, err = v.latest(inner, slot, name, found)
			}
			if errors.Is(err, fs.ErrNotExist) {
				return nil // deleted meanwhile
			}
			mu.Lock()
			defer mu.Unlock()
			switch {
			case errors.Is(err, ErrDamaged):
				damaged = append(damaged, fmt.Errorf("%s: %w", name, err))
				return nil
			case err != nil:
				return err
			}
			return f(Key{slot, h.name}, h.Meta)
		})
	})
	if failure := group.Wait(); failure != nil {
		err = failure
	}
	if err != nil {
		return failed(ctx, op, err)
	}
	return failed(ctx, op, errors.Join(damaged...))
}

func loading(first, last yr.Slot) string {
	return fmt.Sprintf("load the keys of slots %d to %d", first, last)
}

// latest reads the head of the last version, and removes those that it has outlived.
func (v *versions) latest(ctx context.Context, slot yr.Slot, name string, found []uint64) (*head, error) {
	if len(found) == 0 {
		return nil, fs.ErrNotExist
	}
	last := found[len(found)-1]
	for most := int64(ahead); ; most = whole {
		f, err := v.open(ctx, slot, name, last, most)
		if err != nil {
			return nil, err
		}
		h, _, err := readHead(f)
		_ = f.Close()
		if err == nil && (fold(h.name) != name || h.Version != last) {
			err = ErrDamaged
		}
		if err == nil {
			v.outlived(ctx, slot, name, found)
			return &h, nil
		}
		if most == whole || !errors.Is(err, ErrDamaged) {
			return nil, err
		}
	}
}
