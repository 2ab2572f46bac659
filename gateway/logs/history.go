package logs

// The last part of each service's output is kept in the records, so that it outlives restarts and nodes.

import (
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/durable"
	"yr/pkg/yr"
)

const (
	// historyPrefix is followed by TENANT/FUNCTION/TIME-NODE. The value is a list of Entry as JSON.
	historyPrefix = "logs/services/"
	// HistoryBytes is about how much the records keep for one function, and historyAge for how long.
	HistoryBytes = 8 << 20
	historyAge   = 30 * 24 * time.Hour
)

func historyOf(u yr.URN) string {
	return historyPrefix + url.PathEscape(string(u.Tenant)) + "/" + url.PathEscape(u.Name) + "/"
}

func timeKey(t time.Time) string { return fmt.Sprintf("%019d", max(0, t.UnixMicro())) }

// History returns the entries of a function that were stored at or after a time. Without a version, it has all versions.
func History(ctx context.Context, records durable.Store, u yr.URN, storedSince time.Time) ([]httpapi.LogEntry, error) {
	found, prefix := []httpapi.LogEntry{}, historyOf(u)
	for from, more := prefix+timeKey(storedSince), true; more; {
		page, err := records.Range(ctx, from, durable.PrefixEnd(prefix), 0)
		if err != nil {
			return nil, yr.Wrap("read the stored logs", yr.Communication, err)
		}
		for _, r := range page.Records {
			var entries []httpapi.LogEntry
			if err := json.Unmarshal(r.Value, &entries); err != nil {
				return nil, yr.Wrap("read "+r.Key, yr.VersionMismatch, err)
			}
			for i, e := range entries {
				if u.Version == "" || u.Version == e.Version {
					e.ID = fmt.Sprint(r.Key[len(prefix):], "-", e.Worker, "-", i)
					found = append(found, e)
				}
			}
			from = r.Key + "\x00"
		}
		more = page.More
	}
	return found, nil
}

// trimHistory deletes the oldest records of a function beyond HistoryBytes.
func trimHistory(ctx context.Context, records durable.Store, u yr.URN) error {
	var kept []durable.Record
	var deletions []durable.Write
	var total int64
	for r, err := range durable.All(ctx, records, historyOf(u)) {
		if err != nil {
			return err
		}
		kept, total = append(kept, durable.Record{Key: r.Key, Size: r.Size}), total+r.Size
		for ; total > HistoryBytes; kept = kept[1:] {
			deletions, total = append(deletions, durable.Write{Key: kept[0].Key, Delete: true}), total-kept[0].Size
		}
	}
	for batch := range slices.Chunk(deletions, durable.MaxTxn) {
		if _, err := records.Apply(ctx, durable.Txn{Do: batch}); err != nil {
			return err
		}
	}
	return nil
}
