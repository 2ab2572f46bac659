package fault

import (
	"errors"
	"fmt"
	"os"
	"os/exec"

	"golang.org/x/sys/unix"
)

// A Drive is an ext4 file system in a file, which can lose its power.
type Drive struct{ Dir, image string }

// NewDrive mounts an empty one at dir; its file lies beside that.
func NewDrive(dir string) (*Drive, error) {
	d := &Drive{dir, dir + ".image"}
	return d, d.shell(`mkdir -p "$0" && truncate -s 200M "$1" && mkfs.ext4 -q -b 4096 "$1" && mount -o loop "$1" "$0"`)
}

// Cycle loses all that was not synced, and mounts what is left. Nobody may be using the drive.
func (d *Drive) Cycle() error {
	const shutdown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	root, err := os.Open(d.Dir)
	if err != nil {
		return err
	}
	if err := errors.Join(unix.IoctlSetPointerInt(int(root.Fd()), shutdown, withoutFlush), root.Close()); err != nil {
		return err
	}
	// A copy, because another test's mount namespace may keep the first one mounted.
	return d.shell(`cp --sparse=always "$1" "$1.left" && umount -l "$0" && mv "$1.left" "$1" && mount -o loop "$1" "$0"`)
}

// Remove takes the drive away.
func (d *Drive) Remove() error { return d.shell(`umount -l "$0" && rm "$1"`) }

func (d *Drive) shell(line string) error {
	if out, err := exec.Command("sh", "-c", line, d.Dir, d.image).CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}
