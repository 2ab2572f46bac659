package cluster

// Releases before 0.2.0 run etcd without removing the checksums of its last stop, even if they then refuse the records.
// The database's transaction ID tells such a run from damage: every start of etcd increases it, and it has a checksum of
// its own. It is kept in a second file, because 0.2.0 accepts no further entries among the checksums.

import (
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"

	"yr/pkg/disk"
	"yr/pkg/session"
)

const (
	lastStopFile = "last-stop"
	databaseFile = "member/snap/db"
)

// lastStop describes the database after an orderly stop.
type lastStop struct {
	Transaction int    `json:"transaction"`
	Checksum    uint32 `json:"checksum"` // ties this file to the checksums of the same stop
}

func writeLastStop(dir string, sums map[string]uint32) error {
	transaction, err := lastTransaction(dir)
	if err != nil {
		return err
	}
	line, err := json.Marshal(lastStop{Transaction: transaction, Checksum: sums[databaseFile]})
	if err != nil {
		return err
	}
	return session.WriteAtomic(filepath.Join(dir, lastStopFile), disk.WithChecksum(line), 0o600)
}

// hasRunSince reports whether etcd is known to have run after the stop that recorded sums.
func hasRunSince(dir string, sums map[string]uint32) bool {
	path := filepath.Join(dir, lastStopFile)
	text, err := os.ReadFile(path)
	if err == nil {
		text, err = disk.VerifyChecksum(path, text)
	}
	var stop lastStop
	if err != nil || json.Unmarshal(text, &stop) != nil || stop.Checksum != sums[databaseFile] {
		return false
	}
	transaction, err := lastTransaction(dir)
	return err == nil && transaction > stop.Transaction
}

func lastTransaction(dir string) (id int, err error) {
	db, err := bbolt.Open(filepath.Join(dir, databaseFile), 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Millisecond})
	if err != nil {
		return 0, err
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		id = tx.ID()
		return nil
	})
	return id, err
}
