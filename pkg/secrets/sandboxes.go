package secrets

// The records of sandboxes and of their snapshots. Releases up to 0.3.0 stored them as plaintext.

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"yr/pkg/durable"
)

const (
	sandboxesRecord = "secrets/sandboxes" // makes nodes of version 0.4 encrypt these records

	sandboxesPrefix = "sandboxes/"
	programsPrefix  = "programs/" // followed by TENANT/, and then by the next two
	snapshotsPrefix = "yr.sandbox/snapshots/"
	pausedPrefix    = "yr.sandbox/paused/" // sandboxes of 0.2.0
)

func isSandbox(key string) bool {
	if rest, ok := strings.CutPrefix(key, programsPrefix); ok {
		_, name, _ := strings.Cut(rest, "/")
		return strings.HasPrefix(name, snapshotsPrefix) || strings.HasPrefix(name, pausedPrefix)
	}
	return strings.HasPrefix(key, sandboxesPrefix)
}

// eachSandbox visits the records for which isSandbox holds. It skips the other records of programs, which include
// the files of snapshots.
func (s *Store) eachSandbox(ctx context.Context, visit visitor) error {
	prefixes := []string{sandboxesPrefix}
	for from := programsPrefix; ; {
		page, err := s.Store.Range(ctx, from, durable.PrefixEnd(programsPrefix), 1)
		if err != nil {
			return err
		}
		if len(page.Records) == 0 {
			break
		}
		tenant, _, _ := strings.Cut(page.Records[0].Key[len(programsPrefix):], "/")
		own := programsPrefix + tenant + "/"
		prefixes = append(prefixes, own+snapshotsPrefix, own+pausedPrefix)
		from = durable.PrefixEnd(own)
	}
	for _, prefix := range prefixes {
		for r, err := range durable.All(ctx, s.Store, prefix) {
			if err == nil {
				err = visit(r, sandboxTTL(r.Value))
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// sandboxTTL returns a TTL for a plaintext record. A read does not tell how much of its TTL is left, and neither does
// the clock, because TTLs stand still while the cluster is down. So the retention begins again.
func sandboxTTL(value []byte) time.Duration {
	var r struct {
		State          string
		Since, Expires time.Time
	}
	if json.Unmarshal(value, &r) != nil || r.Expires.IsZero() || r.State == "running" {
		return 0
	}
	retention := r.Expires.Sub(r.Since)
	if r.Since.IsZero() { // 0.2.0 did not store when it paused a sandbox
		retention = max(time.Until(r.Expires), 24*time.Hour)
	}
	return min(max(retention, durable.MinTTL), durable.MaxTTL)
}
