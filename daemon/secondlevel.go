package daemon

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"

	"yr/pkg/config"
	"yr/pkg/datadir"
	"yr/pkg/edition"
	"yr/store/secondlevel"
)

// openSecondLevel opens the persistent storage for the values of keys. It returns nil if none is configured.
func (d *Daemon) openSecondLevel(ctx context.Context) (secondlevel.Level, error) {
	s := &d.plan.Settings
	var err error
	id := sha256.Sum256([]byte("second level " + s.SecondLevel.Cluster + " " + s.Token))
	d.second, err = secondlevel.New(secondlevel.Options{
		Config: s.SecondLevel, Records: d.records, Cluster: d.peers.Cluster(),
		ID:            hex.EncodeToString(id[:4]), // too short to give the token away
		PredatesAreas: !strings.HasPrefix(d.identity, datadir.IdentityPrefix), CollectsOrphans: d.plan.Master, Resumed: d.child.Restarts() > 0,
		Warn: func(format string, args ...any) {
			if d.child.Restarts() > 0 { // the daemon may have restarted in the background, with no start command to read an error
				logf(format, args...)
				return
			}
			d.warn(format, args...)
		},
	})
	if d.second == nil {
		return nil, err
	}
	err = d.open(ctx, "second level", d.second)
	if err != nil && s.SecondLevel.Bucket.HTTPS && s.LeavesToEdition(edition.BucketHTTPS) {
		err = fmt.Errorf("%w\nThe edition turns HTTPS on; if the bucket has none, set ds_worker.args.obs_https_enabled=false", err)
	}
	if err != nil && d.settings.inherited[config.SecondLevelGroup] != nil {
		err = fmt.Errorf("%w\nThis node takes that place from the cluster's settings, which `yr config show` lists", err)
	}
	return d.second, err
}
