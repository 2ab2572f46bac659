package cli

// The block of `yr status` about the masters' disks.

import (
	"fmt"
	"strings"

	"yr/pkg/space"
	"yr/pkg/yr"
)

// shownRecordRows is how many of the largest rows are printed. The JSON output has more.
const shownRecordRows = 10

func formatStorage(s yr.Storage) string {
	if len(s.Disks) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("  Disks:\n")
	for _, d := range s.Disks {
		text := fmt.Sprintf("%s of %s free, reserve %s, in %s",
			yr.FormatBytes(d.Free), yr.FormatBytes(d.Total), yr.FormatBytes(d.Reserve), d.Path)
		if d.IsFull() {
			text = "FULL, " + text
		}
		line(&b, 4, string(d.Node), text)
		line(&b, 6, "used by", space.ListParts(d.Parts))
	}
	if s.Partial {
		b.WriteString("  Records (still being counted):\n")
	} else if len(s.Records) > 0 {
		b.WriteString("  Records:\n")
	}
	for _, r := range s.Records[:min(len(s.Records), shownRecordRows)] {
		name := r.Kind
		if r.Tenant != "" {
			name += " of tenant " + string(r.Tenant)
		}
		line(&b, 4, name, yr.FormatBytes(r.Bytes))
	}
	if len(s.Quotas) > 0 {
		b.WriteString("  Storage quotas:\n")
	}
	for _, q := range s.Quotas {
		line(&b, 4, string(q.Tenant), yr.FormatBytes(q.Used)+" of "+yr.FormatBytes(q.Limit))
	}
	return b.String()
}
