package fault

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"
)

// A Volume is an ext4 file system on a loop device. Unlike a Disk, it can stall, and filling it takes no memory.
type Volume struct{ dir string }

// MountVolume makes a volume at dir, with its image beside it. It needs root and mkfs.ext4.
func MountVolume(dir string, mib int) (*Volume, error) {
	const script = `command -v fsfreeze; mkdir -p "$1"; mkfs.ext4 -q -m 0 "$1.img" "$2M"
		mount -o loop,discard "$1.img" "$1"; chmod 700 "$1"`
	if out, err := exec.Command("sh", "-ec", script, "sh", dir, fmt.Sprint(mib)).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("mount %s: %w: %s", dir, err, out)
	}
	return &Volume{dir}, nil
}

// Unmount removes the volume once nobody uses it.
func (v *Volume) Unmount() error { return unix.Unmount(v.dir, unix.MNT_DETACH) }

// Fill takes all free space until free is called.
func (v *Volume) Fill() (free func() error, err error) {
	file, err := os.Create(filepath.Join(v.dir, "filler"))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	// ext4 keeps the blocks that it could allocate.
	if err := unix.Fallocate(int(file.Fd()), 0, 0, 1<<40); !errors.Is(err, unix.ENOSPC) {
		return nil, fmt.Errorf("fill %s: %w", v.dir, err)
	}
	return func() error { return os.Remove(file.Name()) }, nil
}

// Stall blocks all writes until resume is called or this process ends. A blocked writer cannot even be killed.
func (v *Volume) Stall() (resume func() error, err error) {
	const script = `trap '' TERM PIPE; fsfreeze --freeze "$1" || exit; echo; read -r _; fsfreeze --unfreeze "$1"`
	shell := exec.Command("sh", "-c", script, "sh", v.dir)
	shell.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	in, inErr := shell.StdinPipe()
	out, outErr := shell.StdoutPipe()
	if err := errors.Join(inErr, outErr, shell.Start()); err != nil {
		return nil, err
	}
	resume = func() error { return errors.Join(in.Close(), shell.Wait()) }
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		return nil, fmt.Errorf("freeze %s: %w", v.dir, resume())
	}
	return resume, nil
}
