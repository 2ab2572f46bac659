package container

// A container's root file system: its image and its writable layer.

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"yr/agent/launch/layer"
	"yr/pkg/userns"
	"yr/pkg/yr"
)

// mountRoot mounts the overlay of the image and the writable layer.
func (s *Spec) mountRoot() (err error) {
	disk, lower := filepath.Join(bundle, "disk"), filepath.Join(bundle, "image")
	if s.Layer.Device != "" {
		err = mount(s.Layer.Device, disk, "ext4", 0, "")
	} else {
		err = mount(s.Layer.Dir, disk, "", unix.MS_BIND, "")
	}
	if err := cmp.Or(err, mount(s.ImageRoot, lower, "", unix.MS_BIND, "")); err != nil {
		return err
	}
	upper, work := filepath.Join(disk, layer.Upper), filepath.Join(disk, "work")
	for _, dir := range []string{upper, work} {
		if err := mkdir(dir); err != nil && !os.IsExist(err) {
			return err
		}
	}
	// The upper directory must not refer to the image's inodes or paths, or it could not move to another node.
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s,index=off", lower, upper, work)
	if userns.Rootless() {
		options += ",userxattr"
	} else {
		options += ",redirect_dir=off,metacopy=off"
	}
	if !s.Layer.Kept {
		options += ",volatile" // or the end of each container would sync the whole disk
	}
	rootfs := filepath.Join(bundle, "rootfs")
	if err := cmp.Or(os.Chown(upper, FirstID, FirstID), mount("overlay", rootfs, "overlay", unix.MS_NODEV, options)); err != nil {
		return err
	}
	if s.Layer.Kept && s.Runtime == GVisor {
		return s.keepTmpOnDisk(filepath.Join(rootfs, "tmp"))
	}
	return nil
}

// keepTmpOnDisk stops gVisor from covering an empty or missing /tmp with memory.
func (s *Spec) keepTmpOnDisk(tmp string) error {
	if mkdir(tmp) == nil {
		if err := cmp.Or(os.Chown(tmp, FirstID, FirstID), unix.Chmod(tmp, 0o1777)); err != nil {
			return err
		}
	}
	if info, err := os.Lstat(tmp); err != nil || !info.IsDir() {
		return err
	}
	isInTmp := func(m yr.Mount) bool { return strings.HasPrefix(m.Target+"/", "/tmp/") }
	if s.ReadOnly && !slices.ContainsFunc(s.Mounts, isInTmp) { // gVisor's /tmp would be writable
		s.Shared = append([]yr.Mount{{Source: tmp, Target: "/tmp", Writable: true}}, s.Shared...)
		return nil
	}
	placeholder := filepath.Join(tmp, ".yr-placeholder") // the guest removes it
	if err := unix.Mknod(placeholder, unix.S_IFREG|0o600, 0); err != nil && !os.IsExist(err) {
		return err
	}
	return os.Lchown(placeholder, FirstID, FirstID)
}
