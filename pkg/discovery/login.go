package discovery

import (
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"yr/pkg/yr"
)

// Login is the address of a cluster and the credentials for it. The SDKs for Python and C++ read the same file, and
// follow the rules of Resolve.
type Login struct {
	Address string `json:"address"` // [SCHEME://]HOST:PORT; empty means the node of this machine
	Token   string `json:"token"`
	CA      string `json:"ca,omitempty"` // the file with the authority of the nodes' certificates
}

// LoginPath is the file that `yr login` writes. It is empty if the user has no home directory.
func LoginPath() string {
	// The Python SDK reads the same file. On macOS, os.UserConfigDir would name another folder.
	dir := os.Getenv("XDG_CONFIG_HOME")
	if home := os.Getenv("HOME"); dir == "" && home != "" {
		dir = filepath.Join(home, ".config")
	} else if !filepath.IsAbs(dir) {
		return ""
	}
	return filepath.Join(dir, "yr", "login.json")
}

// SavedLogin returns the zero Login if there is none.
func SavedLogin() (saved Login, _ error) {
	const maxBytes = 4 << 20 // as in pkg/textfile, whose dependencies the Go SDK must not get
	if info, err := os.Stat(LoginPath()); err == nil && info.Size() > maxBytes {
		return saved, yr.E("read the login", yr.ParamInvalid,
			"%s is too large: the limit is %d MiB; run `yr logout`, and log in again", LoginPath(), maxBytes>>20)
	}
	text, err := os.ReadFile(LoginPath())
	if errors.Is(err, fs.ErrNotExist) || err != nil && owner(LoginPath()) < 0 { // HOME may be another user's
		return saved, nil
	}
	if err != nil || json.Unmarshal(text, &saved) != nil || saved.Address == "" {
		return saved, yr.E("read the login", yr.ParamInvalid,
			"%s is damaged or unreadable; run `yr login` again, or `yr logout`", LoginPath())
	}
	return saved, nil
}

// Resolve returns the cluster that the environment or the saved login names, unless an address is given.
// The saved token is used only for the saved address.
func Resolve(address string) (l Login, err error) {
	address = cmp.Or(address, os.Getenv("YR_SERVER_ADDRESS"))
	namesLocalNode := os.Getenv("YR_MASTER_INFO")+os.Getenv("YR_MASTER_INFO_PATH")+os.Getenv("YR_AGENT_SOCKET") != ""
	if address == "" && !namesLocalNode {
		l, err = SavedLogin()
	}
	if l.Address = cmp.Or(address, l.Address); l.Address != "" {
		l.Token = cmp.Or(os.Getenv("YR_TOKEN"), os.Getenv("YR_JWT_TOKEN"), l.Token)
		l.CA = cmp.Or(os.Getenv("YR_VERIFY_FILE"), l.CA)
	}
	return l, err
}

// SplitScheme separates http://, https:// or grpc:// from an address. The scheme is empty if there is none of these.
func SplitScheme(address string) (scheme, rest string) {
	for _, scheme := range []string{"http", "https", "grpc"} {
		if rest, ok := strings.CutPrefix(address, scheme+"://"); ok {
			return scheme, strings.TrimRight(rest, "/")
		}
	}
	return "", address
}
