package protect

// Notices when the files at hidden paths change, or the machine's /etc.

import (
	"bytes"
	"context"
	"encoding/binary"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"yr/pkg/retry"
)

// watchInterval is how often paths are also compared. inotify misses mounts and what other machines change, and the
// user may have reached its limits.
const watchInterval = time.Second

// Watch calls changed at first, and then whenever one of the paths may lead to another file or /etc has
// changed, until ctx ends.
func Watch(ctx context.Context, paths func() []string, changed func([]Target)) {
	w := watcher{fd: -1}
	if fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC); err == nil {
		w.fd, w.events = fd, os.NewFile(uintptr(fd), "inotify")
		defer w.events.Close()
		defer context.AfterFunc(ctx, func() { _ = w.events.SetReadDeadline(time.Now()) })()
	}
	var known []Target
	var knownEtc EtcVersion
	for hasEvent := true; ctx.Err() == nil; hasEvent = w.wait(ctx) {
		current := paths()
		w.follow(current) // before the files are looked at, so that no change is missed
		if found, etc := Targets(current), CurrentEtc(); hasEvent || etc != knownEtc || !slices.Equal(found, known) {
			known, knownEtc = found, etc
			changed(found)
		}
	}
}

type watcher struct {
	fd     int
	events *os.File           // of fd; nil without inotify
	names  map[int32][]string // by watch, the entries of its folder through which a path leads
	etc    int32              // the watch of /etc, in which all entries count
}

// follow watches /etc and every folder on the way to the paths and to their links, and no others.
func (w *watcher) follow(paths []string) {
	const mask = unix.IN_CREATE | unix.IN_MOVED_TO | unix.IN_ONLYDIR
	names, followed := map[int32][]string{}, map[string]bool{"/": true}
	var add func(path string)
	add = func(path string) {
		if followed[path] {
			return
		}
		followed[path] = true
		add(filepath.Dir(path)) // first, so that a folder that appears meanwhile causes an event
		if watch, err := unix.InotifyAddWatch(w.fd, filepath.Dir(path), mask); err == nil {
			names[int32(watch)] = append(names[int32(watch)], filepath.Base(path)) //nolint:gosec // an int of C
		}
	}
	for _, path := range paths {
		for count := -1; count != len(followed); { // again, in case a link has changed before its folder was watched
			count = len(followed)
			steps, _ := locate(path)
			for _, step := range steps {
				add(step)
			}
		}
	}
	etc, _ := unix.InotifyAddWatch(w.fd, etcDir, mask)
	w.etc = int32(etc) //nolint:gosec // an int of C
	for watch := range w.names {
		if names[watch] == nil && watch != w.etc {
			_, _ = unix.InotifyRmWatch(w.fd, uint32(watch)) //nolint:gosec // positive
		}
	}
	w.names = names
}

// wait reports whether a watched entry has appeared within watchInterval.
func (w *watcher) wait(ctx context.Context) bool {
	if w.events == nil {
		retry.Sleep(ctx, watchInterval)
		return false
	}
	_ = w.events.SetReadDeadline(time.Now().Add(watchInterval))
	buffer := make([]byte, 16<<10)
	for ctx.Err() == nil {
		n, err := w.events.Read(buffer)
		if err != nil {
			return false
		}
		for rest := buffer[:n]; len(rest) > 0; {
			var event unix.InotifyEvent
			size, _ := binary.Decode(rest, binary.NativeEndian, &event)
			name := bytes.TrimRight(rest[size:][:event.Len], "\x00")
			if event.Mask&unix.IN_Q_OVERFLOW != 0 || event.Wd == w.etc || slices.Contains(w.names[event.Wd], string(name)) {
				return true
			}
			rest = rest[size:][event.Len:]
		}
	}
	return false
}
