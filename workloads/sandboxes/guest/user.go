package guest

// The image's user. The guest is root, and runs commands and creates files for that user.

import (
	"os"
	"strconv"
	"strings"
	"syscall"

	"github.com/moby/sys/user"
)

// userVariable is UID:GID, followed by further groups. Without it, the user is root.
const userVariable = "YR_IMAGE_USER"

// imageUser is nil for root. Main sets it.
var imageUser *syscall.Credential

func parseUser(text string) *syscall.Credential {
	var ids []uint32
	for part := range strings.SplitSeq(text, ":") {
		if id, err := strconv.ParseUint(part, 10, 32); err == nil {
			ids = append(ids, uint32(id))
		}
	}
	if len(ids) < 2 {
		return nil
	}
	return &syscall.Credential{Uid: ids[0], Gid: ids[1], Groups: ids[2:]}
}

// giveToUser is best effort, because some mounted file systems have no owners.
func giveToUser(file *os.File) {
	if imageUser != nil {
		_ = file.Chown(int(imageUser.Uid), int(imageUser.Gid))
	}
}

// makeDirs creates the missing directories of a path for the user.
func makeDirs(path string) error {
	if imageUser == nil {
		return os.MkdirAll(path, dirMode) //nolint:gosec,nolintlint // any path in the sandbox is allowed
	}
	return user.MkdirAllAndChown(path, dirMode, int(imageUser.Uid), int(imageUser.Gid), user.WithOnlyNew)
}
