package container

// What a container can write to: its layer, and the directories that it shares with the node.

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"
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

func sharedSource(i int) string { return filepath.Join(bundle, "shared"+strconv.Itoa(i)) }

// mountShared follows no symbolic link, because other containers can change these directories at any time.
func (s *Spec) mountShared() error {
	for i, m := range s.Shared {
		how := unix.OpenHow{Flags: unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_SYMLINKS}
		fd, err := unix.Openat2(unix.AT_FDCWD, m.Source, &how)
		if err != nil {
			return &os.PathError{Op: "mount", Path: m.Source, Err: err}
		}
		if source := fmt.Sprint("/proc/self/fd/", fd); m.Writable {
			err = mount(source, sharedSource(i), "", unix.MS_BIND, "")
		} else {
			err = bindReadOnly(source, sharedSource(i))
		}
		if err := cmp.Or(err, unix.Close(fd)); err != nil {
			return err
		}
	}
	return nil
}

func (s *Spec) sharedMounts() (mounts []specs.Mount) {
	for i, m := range s.Shared {
		options := []string{"bind", "nosuid", "nodev"}
		if !m.Writable {
			options = append(options, "ro")
		}
		if isNoExec(sharedSource(i)) {
			options = append(options, "noexec")
		}
		mounts = append(mounts, specs.Mount{Destination: m.Target, Type: "bind", Source: sharedSource(i), Options: options})
	}
	return mounts
}
