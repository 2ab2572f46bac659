package logs

// A temporary node stores the end of each worker's log, so that `yr logs ID` works after its machine is gone.

import (
	"bytes"
	"context"
	"slices"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/durable"
)

const (
	tailsPrefix   = "logs/workers/" // followed by the file's name
	tailsInterval = 10 * time.Second
	tailAge       = 24 * time.Hour
	tailBytes     = 16 << 10
	tailsAtOnce   = 60 // fit into one transaction

	tailNote = "[yr: the machine is gone, and only the end of this log was kept]\n"
)

// storeTails stores the logs that have changed, those that have waited longest first.
func (c *Collector) storeTails(ctx context.Context) {
	files, _ := c.Files(c.Node, "runtime-")
	stored := make(map[string]File, len(files))
	for _, f := range files {
		stored[f.Name] = c.tails[f.Name]
	}
	c.tails = stored
	files = slices.DeleteFunc(files, func(f File) bool { return stored[f.Name] == f })
	slices.SortFunc(files, func(a, b File) int { return stored[a.Name].Modified.Compare(stored[b.Name].Modified) })
	files = files[:min(len(files), tailsAtOnce)]
	var txn durable.Txn
	for _, f := range files {
		var text bytes.Buffer
		if f.Size > tailBytes {
			text.WriteString(tailNote)
		}
		if c.CopyFile(ctx, &text, f.Name, Request{Tail: -1, Bytes: tailBytes}, func() {}) == nil {
			text.Truncate(min(text.Len(), len(tailNote)+tailBytes)) // the worker may have written on
			txn.Do = append(txn.Do, durable.Write{Key: tailsPrefix + f.Name, Value: text.Bytes(), TTL: tailAge})
		}
	}
	if len(txn.Do) == 0 {
		return
	}
	if _, err := c.Records.Apply(ctx, txn); err == nil {
		for _, f := range files {
			stored[f.Name] = f
		}
	}
}

// StoredTail returns what the records have of a worker's log, and whether they have anything.
func (c *Collector) StoredTail(ctx context.Context, req Request) (text []byte, found bool) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	for _, s := range []httpapi.LogStream{Out, Err} {
		name, _ := Reader{}.path(req.Worker, s)
		r, ok, _ := c.Records.Get(ctx, tailsPrefix+name)
		found = found || ok
		if req.Stream == Both || req.Stream == s {
			text = append(text, bytes.Join(httpapi.LastLines(slices.Collect(bytes.Lines(r.Value)), req.Tail), nil)...)
		}
	}
	return text, found
}
