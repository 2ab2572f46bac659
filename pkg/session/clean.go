//go:build linux && !client

package session

import (
	"os"
	"path/filepath"

	"yr/pkg/userns"
)

// Clean removes what must not outlive the daemon: its sockets, session.json, the
// master info line if it is this session's, and the data of a temporary cluster.
// Logs stay. It is called by the daemon when it ends, and by whoever finds that
// the daemon died without having done so.
func (d Dir) Clean(f *File) {
	_ = os.Remove(d.Socket())
	_ = os.Remove(d.APISocket())
	_ = os.RemoveAll(d.tenantSockets())
	if d.SocketDir() != d.Run() {
		_ = os.Remove(d.SocketDir())
	}
	_ = os.RemoveAll(d.Run())
	_ = os.Remove(d.File())
	if f != nil && f.MasterInfo != "" {
		info := filepath.Join(d.Prefix, MasterInfo)
		if line, err := os.ReadFile(info); err == nil && string(line) == f.MasterInfo {
			_ = os.Remove(info)
		}
	}
	if f != nil && f.Temporary {
		_ = userns.RemoveAll(d.TemporaryData())
	}
}
