// Package ownerfs serves a directory of the node's user through FUSE. A container sees that user's files as its own,
// and the files that it creates belong to the node's user. It replaces an ID-mapped mount, which only root can make.
package ownerfs

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

const (
	// Argument is the first argument with which the yr binary calls Serve.
	Argument = "__container-folder"
	// Device is the kernel's end of FUSE.
	Device = "/dev/fuse"

	deviceFD, directoryFD = 3, 4
	// A program with one of these bits would give the rights of the node's user to whoever runs it.
	setIDBits = unix.S_ISUID | unix.S_ISGID
)

// Check returns why the node's user cannot use FUSE, or nil.
func Check() error {
	if err := unix.Access(Device, unix.R_OK|unix.W_OK); err != nil {
		return fmt.Errorf("the node cannot open %[1]s (%[2]w); run `sudo modprobe fuse && sudo chmod 666 %[1]s`", Device, err)
	}
	return nil
}

// MountOptions returns the options of the mount system call for an open Device.
func MountOptions(device *os.File) string {
	return fmt.Sprintf("fd=%d,rootmode=%o,user_id=0,group_id=0,allow_other,default_permissions", device.Fd(), unix.S_IFDIR)
}

// Command returns the server of a mounted device. The caller is the node's user, as root of a user namespace.
// That user's files are shown with uid and gid. The server ends when the last copy of the mount is gone.
func Command(device, directory *os.File, uid, gid uint32) *exec.Cmd {
	return &exec.Cmd{
		Path: "/proc/self/exe", Args: []string{"yr", Argument, fmt.Sprintf("%d:%d", uid, gid)},
		Env: []string{"GOMAXPROCS=2"}, ExtraFiles: []*os.File{device, directory},
		SysProcAttr: &syscall.SysProcAttr{Setsid: true}, // the launcher reaps children in other sessions
	}
}

// Serve is the program of Command.
func Serve(owner string) error {
	// Without timeouts the kernel asks for every attribute again, so the container sees the user's changes at once.
	options := fs.Options{NullPermissions: true, MountOptions: fuse.MountOptions{
		EnableLocks: true, DisableXAttrs: true, DisableSplice: true, DisabledCapabilities: fuse.CAP_PASSTHROUGH,
	}}
	if _, err := fmt.Sscanf(owner, "%d:%d", &options.UID, &options.GID); err != nil {
		return err
	}
	signal.Ignore(unix.SIGTERM) // the container's processes may still write after theirs
	unix.Umask(0)               // the kernel has applied the caller's
	procFDs, err := unix.Open("/proc/self/fd", unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: "/proc/self/fd", Err: err}
	}
	// After the chroot no symbolic link leads out, even if another container replaces a directory during a request.
	if err := cmp.Or(unix.Fchdir(directoryFD), unix.Chroot(".")); err != nil {
		return err
	}
	root, err := fs.NewLoopbackRoot("/")
	if err != nil {
		return err
	}
	top := &node{root.(*fs.LoopbackNode), lockTable{procFDs: procFDs, waits: &lockWaits{}}}
	files := ownedFS{fs.NewNodeFS(top, &options)}
	server, err := fuse.NewServer(files, fmt.Sprint("/dev/fd/", deviceFD), &options.MountOptions)
	if err == nil {
		server.Serve()
	}
	return err
}

// ownedFS changes requests so that all files stay with the server's user.
type ownedFS struct{ fuse.RawFileSystem }

func (o ownedFS) Create(cancel <-chan struct{}, in *fuse.CreateIn, name string, out *fuse.CreateOut) fuse.Status {
	in.Owner, in.Mode = fuse.Owner{}, in.Mode&^setIDBits
	return o.RawFileSystem.Create(cancel, in, name, out)
}

func (o ownedFS) Mknod(cancel <-chan struct{}, in *fuse.MknodIn, name string, out *fuse.EntryOut) fuse.Status {
	in.Owner, in.Mode = fuse.Owner{}, in.Mode&^setIDBits
	return o.RawFileSystem.Mknod(cancel, in, name, out)
}

func (o ownedFS) Mkdir(cancel <-chan struct{}, in *fuse.MkdirIn, name string, out *fuse.EntryOut) fuse.Status {
	in.Owner = fuse.Owner{}
	return o.RawFileSystem.Mkdir(cancel, in, name, out)
}

func (o ownedFS) Symlink(cancel <-chan struct{}, in *fuse.InHeader, to, name string, out *fuse.EntryOut) fuse.Status {
	in.Owner = fuse.Owner{}
	return o.RawFileSystem.Symlink(cancel, in, to, name, out)
}

// SetAttr accepts a change of the owner without making it, because tar and cp fail otherwise when root runs them.
func (o ownedFS) SetAttr(cancel <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	in.Valid, in.Mode = in.Valid&^(fuse.FATTR_UID|fuse.FATTR_GID), in.Mode&^setIDBits
	if status := o.RawFileSystem.SetAttr(cancel, in, out); !status.Ok() {
		return status
	}
	return o.GetAttr(cancel, &fuse.GetAttrIn{InHeader: in.InHeader}, out) // which shows the container's owner
}

// Ioctl is refused, because the server would make the call with its own rights.
func (ownedFS) Ioctl(<-chan struct{}, *fuse.IoctlIn, []byte, *fuse.IoctlOut, []byte) fuse.Status {
	return fuse.Status(unix.ENOTTY)
}

// node keeps O_APPEND, which the library drops. Two containers that append would otherwise overwrite each other's data.
type node struct {
	*fs.LoopbackNode
	lockTable
}

func (n *node) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	return &node{child.(*fs.LoopbackNode), lockTable{procFDs: n.procFDs, waits: n.waits}}
}

func (n *node) Open(ctx context.Context, flags uint32) (file fs.FileHandle, reply uint32, errno syscall.Errno) {
	if file, _, errno = n.LoopbackNode.Open(ctx, flags); errno == 0 {
		reply, errno = keepAppending(ctx, file, flags)
	}
	return file, reply, errno
}

func (n *node) Create(
	ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut,
) (created *fs.Inode, file fs.FileHandle, reply uint32, errno syscall.Errno) {
	if created, file, _, errno = n.LoopbackNode.Create(ctx, name, flags, mode, out); errno == 0 {
		reply, errno = keepAppending(ctx, file, flags)
	}
	return created, file, reply, errno
}

func keepAppending(ctx context.Context, handle fs.FileHandle, flags uint32) (reply uint32, _ syscall.Errno) {
	if flags&unix.O_APPEND == 0 {
		return 0, 0
	}
	file := handle.(*fs.LoopbackFile)
	fd, _ := file.PassthroughFd()
	if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_APPEND); err != nil {
		_ = file.Release(ctx)
		return 0, fs.ToErrno(err)
	}
	return fuse.FOPEN_DIRECT_IO, 0 // the page cache would split a write, and keep it at the wrong offset
}
