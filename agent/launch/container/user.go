package container

// The user as whom a container's program runs.

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/moby/sys/user"
	"golang.org/x/sys/unix"
)

const maxAccountsBytes = 4 << 20

// Account is a user of an image. The zero value is root.
type Account struct {
	UID, GID uint32
	Groups   []uint32
	Home     string
}

// String returns "UID:GID", and ":GID" for each further group.
func (a Account) String() string {
	text := fmt.Sprintf("%d:%d", a.UID, a.GID)
	for _, group := range a.Groups {
		text += fmt.Sprintf(":%d", group)
	}
	return text
}

// FindAccount looks up "USER[:GROUP]", with names or numbers, in an unpacked image. ids is how many IDs a container has.
func FindAccount(imageRoot, name string, ids int) (Account, error) {
	// An image without these files still has root.
	users := io.MultiReader(readInImage(imageRoot, "etc/passwd"), strings.NewReader("\nroot:x:0:0::/root:\n"))
	groups := io.MultiReader(readInImage(imageRoot, "etc/group"), strings.NewReader("\nroot:x:0:\n"))
	found, err := user.GetExecUser(name, &user.ExecUser{Home: "/"}, users, groups)
	if err != nil {
		return Account{}, err
	}
	var all []uint32
	for _, id := range slices.Concat([]int{found.Uid, found.Gid}, found.Sgids) {
		if id < 0 || id >= ids {
			return Account{}, fmt.Errorf("it has the ID %d, and containers on this node have 0 to %d", id, ids-1)
		}
		all = append(all, uint32(id)) //nolint:gosec,nolintlint // checked above
	}
	return Account{UID: all[0], GID: all[1], Groups: all[2:], Home: found.Home}, nil
}

// readInImage returns a regular file's content, or nothing. Links cannot lead out of the image.
func readInImage(imageRoot, path string) io.Reader {
	var content bytes.Buffer
	root, err := unix.Open(imageRoot, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return &content
	}
	defer unix.Close(root)
	fd, err := unix.Openat2(root, path, &unix.OpenHow{Flags: unix.O_NONBLOCK | unix.O_CLOEXEC, Resolve: unix.RESOLVE_IN_ROOT})
	if err != nil {
		return &content
	}
	file := os.NewFile(uintptr(fd), path)
	defer file.Close()
	if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
		_, _ = content.ReadFrom(io.LimitReader(file, maxAccountsBytes))
	}
	return &content
}
