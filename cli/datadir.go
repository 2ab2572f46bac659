//go:build linux && !client

package cli

import (
	"errors"
	"path/filepath"

	"yr/pkg/datadir"
	"yr/pkg/discovery"
	"yr/pkg/session"
)

// resolveDataDir returns the data directory of a node without values.data_dir, given --log-dir-prefix and --state-dir. If the directory is
// outside the prefix, data under the prefix is moved into it.
func resolveDataDir(prefix, stateDir string, out *Output) (string, error) {
	chosen := prefix != ""
	if !chosen {
		prefix = discovery.ClaimPrefix()
	}
	prefix, err := filepath.Abs(prefix)
	old := datadir.In(prefix)
	if err != nil || chosen && stateDir == "" {
		return old, err
	}
	if err := session.MakePrefix(prefix); err != nil {
		return "", err
	}
	settle := func(dir string) (string, error) {
		return datadir.Migrate(old, dir, func() { out.Printf("Moving the data from %s to %s\n", old, dir) })
	}
	if stateDir != "" {
		dir, err := filepath.Abs(stateDir)
		if err != nil {
			return "", err
		}
		if err := datadir.CheckLinkTarget(old, dir); err != nil {
			return "", err
		}
		return settle(dir)
	}
	dir, err := datadir.Default(prefix)
	if err == nil {
		if dir, err = settle(dir); !errors.Is(err, datadir.ErrUnusable) {
			return dir, err
		}
	}
	out.Warnf("the data stays in %s, which a reboot may empty; --state-dir DIR moves it. About the usual place for state: %v", old, err)
	return old, nil
}
