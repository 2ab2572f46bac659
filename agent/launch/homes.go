package launch

// Tells the gateway, which asks for each request without a token, whether a tenant's worker may run as the node's user.

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"yr/agent/launch/protect"
)

// SharesUserWithTenants reports whether Landlock protects this node and a tenant has an account here. A connection of
// the node's user may then be a tenant's.
//
// hot: once per request of a local user.
func (l *Launcher) SharesUserWithTenants() bool {
	o := &l.opt.Tenants
	return o.Method != nil && l.homes.exist(o.Dir) && o.Method() == protect.Landlock
}

// homeCache remembers whether any tenant has a home folder. Only the launcher creates and removes homes. It invalidates
// the cache after each change, and before a process starts in a new home.
type homeCache struct {
	mu           sync.Mutex // held during a search, so that a search cannot undo a later invalidation
	valid, found bool
}

// exist reports whether dir has an account with a home. If the search fails, it reports true and remembers nothing.
func (c *homeCache) exist(dir string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.valid {
		found, err := findHome(dir)
		c.valid, c.found = err == nil, found || err != nil
	}
	return c.found
}

func (c *homeCache) invalidate() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.valid = false
}

func findHome(dir string) (bool, error) {
	isAbsent := func(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTDIR) }
	accounts, err := os.ReadDir(dir)
	if err != nil && !isAbsent(err) {
		return false, err
	}
	for _, account := range accounts {
		if _, err := os.Lstat(filepath.Join(dir, account.Name(), homeFolder)); !isAbsent(err) {
			return err == nil, err
		}
	}
	return false, nil
}
