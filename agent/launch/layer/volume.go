package layer

// An ext4 file system in a sparse file. The daemon's mount of it is attached to no directory, so a crash leaks nothing.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

const (
	volumeFile   = "disk"
	blockBytes   = 4096
	maxTemplates = 8
	loopAttempts = 100 // other programs compete for free loop devices
	volumeAdvice = "a disk limit needs e2fsprogs and loop devices, and values.containers.disk_mb=0 turns it off"
)

type volume struct {
	dir  string
	once sync.Once // calls mount, which sets the next fields
	err  error

	device   string
	file     *os.File
	handle   *os.File    // the mount
	root     *os.File    // its top directory
	withheld *os.File    // ext4's setting for the free blocks that nobody may use; nil if /sys is read-only
	reserved bool        // the whole file is allocated
	ready    atomic.Bool // mount has succeeded

	// The store's lock guards these.
	users, starting int
	importing       bool
	flushedAt       int64 // the bytes in use when the last flush began
	flushes         atomic.Bool
}

type geometry struct{ sizeMB, journalMB int64 }

// templates has the nonzero blocks of empty file systems, by offset. Copying them is much faster than mkfs.
type templates struct {
	mu     sync.Mutex
	blocks map[geometry]map[int64][]byte
}

func (s *Store) format(path string, g geometry) error {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := file.Truncate((g.sizeMB + g.journalMB) << 20); err != nil {
		return err
	}
	t := &s.templates
	t.mu.Lock()
	defer t.mu.Unlock()
	if blocks := t.blocks[g]; blocks != nil {
		for offset, block := range blocks {
			if _, err := file.WriteAt(block, offset); err != nil {
				return err
			}
		}
		return nil
	}
	blocks, err := mkfs(file, g)
	if err != nil {
		return err
	}
	if t.blocks == nil || len(t.blocks) == maxTemplates {
		t.blocks = map[geometry]map[int64][]byte{}
	}
	t.blocks[g] = blocks
	return nil
}

// mkfs formats a file, and returns its nonzero blocks.
func mkfs(file *os.File, g geometry) (map[int64][]byte, error) {
	journal := "-O^has_journal"
	if g.journalMB > 0 {
		journal = fmt.Sprint("-Jsize=", g.journalMB)
	}
	var output bytes.Buffer
	cmd := exec.Command("mkfs.ext4", "-q", "-m0", fmt.Sprint("-b", blockBytes), "-O^resize_inode,sparse_super2", journal,
		"-Enodiscard,lazy_itable_init,lazy_journal_init,num_backup_sb=0", file.Name())
	cmd.Stderr = &output
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("mkfs.ext4: %w: %s; %s", err, bytes.TrimSpace(output.Bytes()), volumeAdvice)
	}
	blocks, block, zeros := map[int64][]byte{}, make([]byte, blockBytes), make([]byte, blockBytes)
	_ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_RANDOM) // pages that were read ahead would count as data
	return blocks, eachExtent(file, (g.sizeMB+g.journalMB)<<20, func(start, length int64) error {
		for offset := start - start%blockBytes; offset < start+length; offset += blockBytes {
			if _, err := file.ReadAt(block, offset); err != nil {
				return err
			}
			if !bytes.Equal(block, zeros) {
				blocks[offset] = bytes.Clone(block)
			}
		}
		return nil
	})
}

func (v *volume) mount(kept bool) (err error) {
	if v.file, err = os.OpenFile(filepath.Join(v.dir, volumeFile), os.O_RDWR, 0); err != nil {
		return err
	}
	loop := findLoop(v.file) // a second device for the same file would corrupt it
	if loop == nil {
		if loop, err = attachLoop(v.file); err != nil {
			return fmt.Errorf("%w; %s", err, volumeAdvice)
		}
	}
	defer loop.Close()
	v.device, v.reserved = loop.Name(), readFact(v.dir, reservedFact) != ""
	flags := []string{"noinit_itable"}
	if !v.reserved {
		flags = append(flags, "discard") // deleted files give their space back to the node
	}
	if !kept {
		flags = append(flags, "nobarrier")
	}
	if v.handle, err = mountDetached(v.device, flags); err != nil {
		return fmt.Errorf("mount %s: %w", v.file.Name(), err)
	}
	if v.root, err = os.Open(pathOf(v.handle)); err != nil {
		return err
	}
	v.withheld, _ = os.OpenFile(filepath.Join("/sys/fs/ext4", filepath.Base(v.device), "reserved_clusters"), os.O_WRONLY, 0)
	v.ready.Store(true)
	return nil
}

func (v *volume) close() {
	for _, f := range []*os.File{v.withheld, v.root, v.handle, v.file} {
		_ = f.Close() // it may be nil
	}
}

func pathOf(f *os.File) string { return fmt.Sprint("/proc/self/fd/", f.Fd()) }

func mountDetached(device string, flags []string) (*os.File, error) {
	config, err := unix.Fsopen("ext4", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, err
	}
	defer unix.Close(config)
	err = unix.FsconfigSetString(config, "source", device)
	for _, flag := range flags {
		err = errors.Join(err, unix.FsconfigSetFlag(config, flag))
	}
	if err := errors.Join(err, unix.FsconfigCreate(config)); err != nil {
		return nil, err
	}
	fd, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, unix.MOUNT_ATTR_NODEV|unix.MOUNT_ATTR_NOSUID)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), device), nil
}

// findLoop opens the loop device that a file is attached to, or returns nil.
func findLoop(file *os.File) *os.File {
	var info unix.Stat_t
	_ = unix.Fstat(int(file.Fd()), &info) // the descriptor is valid
	devices, _ := os.ReadDir("/sys/block")
	for _, device := range devices {
		backing, _ := os.ReadFile(filepath.Join("/sys/block", device.Name(), "loop/backing_file"))
		if !strings.Contains(string(backing), filepath.Base(filepath.Dir(file.Name()))) {
			continue
		}
		loop, err := os.Open("/dev/" + device.Name())
		if err != nil {
			continue // it is being detached
		}
		if status, err := unix.IoctlLoopGetStatus64(int(loop.Fd())); err == nil && status.Inode == info.Ino {
			return loop
		}
		_ = loop.Close()
	}
	return nil
}

// attachLoop opens a new loop device, which vanishes with its last user.
func attachLoop(file *os.File) (*os.File, error) {
	control, err := os.Open("/dev/loop-control")
	if err != nil {
		return nil, err
	}
	defer control.Close()
	config := unix.LoopConfig{Fd: uint32(file.Fd())} //nolint:gosec // a descriptor
	config.Info.Flags = unix.LO_FLAGS_AUTOCLEAR
	for attempt := 1; ; attempt++ {
		number, noNumber := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		loop, err := os.OpenFile(fmt.Sprint("/dev/loop", number), os.O_RDWR, 0)
		if err == nil {
			if err = unix.IoctlLoopConfigure(int(loop.Fd()), &config); err == nil {
				return loop, nil
			}
			_ = loop.Close()
		}
		if attempt == loopAttempts {
			return nil, fmt.Errorf("attach a loop device: %w", cmp.Or(noNumber, err))
		}
	}
}
