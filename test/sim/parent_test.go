package sim

// What outlives a crash of the daemon: its parent with the listening sockets and the shared memory, and the workers.

import (
	"context"
	"errors"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/session"
	"yr/pkg/yr"
)

// parent lives from `yr start` to `yr stop` or a power loss.
type parent struct {
	*process
	plan *session.Plan

	mu        sync.Mutex
	segments  map[string]*os.File
	addresses map[string]string // of the listening sockets, by the names under which they are kept
	slabs     []*os.File        // the running daemon's own descriptors of slabs
	workers   map[yr.ID]*worker
}

func (p *parent) liveWorkers() []*worker {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Values(p.workers)), (*worker).ended)
}

// child is one daemon's side of its parent. It implements daemon.Parent.
type child struct {
	parent   *parent
	daemon   *process
	restarts int
}

func (c child) Restarts() int                { return c.restarts }
func (c child) ParentGone() <-chan struct{}  { return c.parent.ctx.Done() }
func (c child) EndDescendants(time.Duration) {} // they end with the parent

func (c child) Listener(string) (net.Listener, bool, error) { return nil, false, nil } // Listen inherits too

func (c child) Listen(name, kind, address string) (net.Listener, error) {
	if kind == "unix" { // the daemon sets the permissions of the socket's file
		if err := os.WriteFile(address, nil, 0o600); err != nil {
			return nil, err
		}
	}
	c.parent.mu.Lock()
	c.parent.addresses[name] = address
	c.parent.mu.Unlock()
	return c.parent.listen(kind, address).listenerOf(c.daemon), nil
}

func (c child) Keep(name string, f *os.File) error {
	if err := c.Drop(name); err != nil {
		return err
	}
	kept, err := duplicate(f)
	if err != nil {
		return err
	}
	c.parent.mu.Lock()
	defer c.parent.mu.Unlock()
	c.parent.segments[name] = kept
	c.parent.noteSlab(name, f)
	return nil
}

func (c child) Drop(name string) error {
	if c.daemon.ended() {
		return context.Canceled
	}
	c.parent.mu.Lock()
	defer c.parent.mu.Unlock()
	_ = c.parent.segments[name].Close()
	delete(c.parent.segments, name)
	if address, isSocket := c.parent.addresses[name]; isSocket {
		delete(c.parent.addresses, name)
		c.parent.net.change(func() { delete(c.parent.sockets, address) })
	}
	return nil
}

func (c child) Names() []string {
	c.parent.mu.Lock()
	defer c.parent.mu.Unlock()
	return slices.Sorted(maps.Keys(c.parent.segments))
}

func (c child) File(name string) (*os.File, bool) {
	c.parent.mu.Lock()
	defer c.parent.mu.Unlock()
	f, err := duplicate(c.parent.segments[name])
	if err == nil {
		c.parent.noteSlab(name, f)
	}
	return f, err == nil
}

// isSlab reports whether a segment has objects. The name of one with the daemon's tables has a further part.
func isSlab(name string) bool { return strings.Count(name, "-") == 3 }

func (p *parent) noteSlab(name string, f *os.File) {
	if isSlab(name) {
		p.slabs = append(slices.DeleteFunc(p.slabs, isClosed), f)
	}
}

func isClosed(f *os.File) bool {
	_, err := f.Stat()
	return errors.Is(err, os.ErrClosed)
}

// detachSlabs points a killed daemon's descriptors of slabs to an empty file, so that it frees no pages while it closes.
// Slabs cannot be saved and restored, because programs and workers go on writing to them.
func (p *parent) detachSlabs() {
	empty, err := unix.MemfdCreate("detached", unix.MFD_CLOEXEC)
	check(err)
	defer unix.Close(empty)
	check(unix.Ftruncate(empty, 1<<30))
	for _, f := range p.slabs {
		if raw, err := f.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { check(unix.Dup3(empty, int(fd), unix.O_CLOEXEC)) }) // fails for a closed file
		}
	}
	p.slabs = nil
}

func duplicate(f *os.File) (*os.File, error) {
	fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), f.Name()), nil
}

// saveMemory copies the used pages of the daemon's tables, and returns the function that writes them back.
func (p *parent) saveMemory() (restore func() error, _ error) {
	type extent struct {
		file *os.File
		at   int64
		data []byte
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.detachSlabs()
	var files []*os.File
	for name, f := range p.segments {
		if !isSlab(name) {
			files = append(files, f)
		}
	}
	var extents []extent
	for _, f := range files {
		for end := int64(0); ; {
			at, err := f.Seek(end, unix.SEEK_DATA)
			if errors.Is(err, unix.ENXIO) {
				break
			}
			if err == nil {
				end, err = f.Seek(at, unix.SEEK_HOLE)
			}
			if err != nil {
				return nil, err
			}
			extents = append(extents, extent{f, at, make([]byte, end-at)})
			if _, err := f.ReadAt(extents[len(extents)-1].data, at); err != nil {
				return nil, err
			}
		}
	}
	return func() (err error) {
		for _, f := range files {
			err = errors.Join(err, unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, 0, 1<<40))
		}
		for _, e := range extents {
			_, failure := e.file.WriteAt(e.data, e.at)
			err = errors.Join(err, failure)
		}
		return err
	}, nil
}

func (p *parent) freeMemory() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, f := range p.segments {
		_ = f.Close()
	}
	clear(p.segments)
}
