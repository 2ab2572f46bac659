package way

import (
	"bytes"
	"cmp"
	"maps"
	"net/http"
	"strconv"
	"sync"

	"yr/workloads/tasks/controller"
)

// part is the answer of one home.
type part struct {
	bytes.Buffer
	header http.Header
	status int
}

// Header implements http.ResponseWriter.
func (p *part) Header() http.Header { return p.header }

// WriteHeader implements http.ResponseWriter.
func (p *part) WriteHeader(status int) { p.status = status }

// gather requests a list from every shard and merges the results. It fails if any shard fails.
func (f *Forwarder) gather(w http.ResponseWriter, r Request, route Route) error {
	var wg sync.WaitGroup
	parts, errs := make([]part, controller.NumShards), make([]error, controller.NumShards)
	for shard := range parts {
		one := r.Clone(r.Context())
		one.Body = http.NoBody
		one.Header.Del(forwardedHeader)
		one.Header.Del("Content-Type")
		one.Header.Set(shardHeader, strconv.Itoa(shard))
		parts[shard] = part{header: http.Header{}, status: http.StatusOK}
		wg.Go(func() { errs[shard] = f.Serve(&parts[shard], one, 0, route) })
	}
	wg.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	bodies := make([][]byte, len(parts))
	for shard := range parts {
		p := &parts[shard]
		if bodies[shard] = p.Bytes(); p.status != http.StatusOK {
			maps.Copy(w.Header(), p.header)
			w.WriteHeader(p.status)
			_, _ = p.WriteTo(w) // or the client has gone
			return nil
		}
	}
	return route.Merge(w, r, bodies)
}
