//go:build linux && !client

package cli

// Commands that change the data directory of a stopped node.

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"yr/master/backup"
	"yr/pkg/config"
	"yr/pkg/datadir"
	"yr/pkg/durable/engine"
)

// DataDirOptions finds a data directory as `yr start` does.
type DataDirOptions struct {
	Prefix, StateDir string
	Config           *config.Config
}

// lock fails if a node runs on the data directory.
func (p DataDirOptions) lock(out *Output) (dir string, lock *os.File, err error) {
	settings, err := p.Config.Settings()
	if dir = settings.DataDir; err == nil && dir == "" {
		dir, err = resolveDataDir(p.Prefix, p.StateDir, out)
	}
	if err != nil {
		return "", nil, err
	}
	lock, err = datadir.Lock(dir)
	return dir, lock, err
}

// Recover makes a stopped master the only master of a new cluster, and prints which data may be missing.
func Recover(opt DataDirOptions, out *Output) error {
	dir, lock, err := opt.lock(out)
	if err != nil {
		return err
	}
	defer lock.Close()
	r, err := backup.Recover(dir, engine.Options{})
	if err != nil {
		return err
	}
	out.Printf("Recovered %s at revision %d of the records.\n", dir, r.Revision)
	if len(r.Members) > 1 {
		var names []string
		for _, m := range r.Members {
			names = append(names, string(m.Node))
		}
		out.Printf("The cluster's masters were %s.\n", strings.Join(names, ", "))
		since := "its last contact with them"
		if !r.LastEntry.IsZero() {
			since = r.LastEntry.UTC().Format(time.RFC3339)
		}
		out.Printf("Writes that only the other masters had are missing: this one has none from after %s.\n"+
			"Writes that were under way then are applied, even if their callers got an error.\n", since)
	}
	if len(r.Dropped) > 0 {
		out.Printf("These records are deleted, because only other masters had their values:\n")
		for _, key := range r.Dropped {
			out.Printf("  %q\n", key)
		}
	}
	out.Printf("`yr start --master` begins a new cluster from this data. Then restart the other nodes,\n" +
		"also the masters, with --join and this node's address. They keep their streams and lasting folders.\n")
	return nil
}

// ResetNode resets the data directory of a stopped node, so that it starts as a new node.
func ResetNode(opt DataDirOptions, out *Output) error {
	dir, lock, err := opt.lock(out)
	if err != nil {
		return err
	}
	defer lock.Close()
	aside, err := datadir.ResetNode(dir)
	if err != nil {
		return err
	}
	out.Printf("The next start on %s is that of a new node.\n", dir)
	if aside != "" {
		out.Printf("The former node's data is in %s; delete it when it is no longer needed.\n", aside)
	}
	if streams, _ := os.ReadDir(filepath.Join(aside, datadir.StreamsDir)); aside != "" && len(streams) > 0 {
		out.Warnf("the new node lacks the former node's durable streams. A node needs no reset for a new address or a "+
			"recovered cluster; to undo this one, move everything in %s back", aside)
	}
	return nil
}
