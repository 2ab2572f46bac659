package backup

// Which token opens a backup.

import (
	"context"
	"errors"
	"io"
	"path/filepath"

	"yr/pkg/backupset"
	"yr/pkg/datadir"
	"yr/pkg/durable/engine"
	"yr/pkg/secrets"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

const tokenOp = "open the backup"

// ErrOtherToken is the cause when a token does not open a backup.
var ErrOtherToken = errors.New("it needs another token, the one that the cluster had when the backup was taken")

// CheckToken compares a token with the manifest's fingerprint.
func (m *Manifest) CheckToken(token string) error {
	switch given := tokens.Fingerprint(token); m.Token {
	case given:
		return nil
	case "":
		return yr.E(tokenOp, yr.ParamInvalid, "it does not name its token, because a master older than 0.6.0 took it, "+
			"or a rotation was running; verify it without a token, and try the token with a restore")
	default:
		return yr.E(tokenOp, yr.Unauthorized, "%v. Its fingerprint is %s, and that of the given token is %s",
			ErrOtherToken, m.Token, given)
	}
}

// RestoredKeys decrypts the keys of lasting folders in a data directory that Restore has filled. A backup from before
// records were encrypted has none.
func RestoredKeys(dir, token string) (keys []backupset.Key, _ error) {
	record, found, err := engine.ReadUnpacked(filepath.Join(dir, datadir.RecordsDir), 0, secrets.KeyRecord)
	if !found {
		return nil, err
	}
	derived, err := secrets.DeriveKeysOf(record, token, backupset.KeyPurpose)
	if yr.CodeOf(err) == yr.Unauthorized {
		return nil, &yr.Error{Op: tokenOp, Code: yr.Unauthorized, Err: ErrOtherToken}
	}
	for _, key := range derived {
		keys = append(keys, key)
	}
	return keys, err
}

// ReadKeys is like RestoredKeys for a backup. It unpacks the records into temp, which the caller removes.
func ReadKeys(ctx context.Context, r io.Reader, temp, token string) ([]backupset.Key, error) {
	_, err := read(ctx, r, Lasting{Skip: true}.reader(""),
		func(r io.Reader) error { return engine.Unpack(r, 0, filepath.Join(temp, datadir.RecordsDir)) },
		func(io.Reader, int64) error { return nil })
	if err != nil {
		return nil, yr.Wrap("unpack the records of the backup", yr.DiskFailed, err)
	}
	return RestoredKeys(temp, token)
}
