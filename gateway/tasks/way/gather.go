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

// gather asks all homes for a list. If one fails, the list does.
func (way *Way) gather(w http.ResponseWriter, r Request, route Route) error {
	var asking sync.WaitGroup
	parts, errs := make([]part, controller.NumShards), make([]error, controller.NumShards)
	for share := range parts {
		one := r.Clone(r.Context())
		one.Body = http.NoBody
		one.Header.Del(forwardedHeader)
		one.Header.Del("Content-Type")
		one.Header.Set(shareHeader, strconv.Itoa(share))
		parts[share] = part{header: http.Header{}, status: http.StatusOK}
		asking.Go(func() { errs[share] = way.Serve(&parts[share], one, 0, route) })
	}
	asking.Wait()
	if err := cmp.Or(errs...); err != nil {
		return err
	}
	bodies := make([][]byte, len(parts))
	for share := range parts {
		p := &parts[share]
		if bodies[share] = p.Bytes(); p.status != http.StatusOK {
			maps.Copy(w.Header(), p.header)
			w.WriteHeader(p.status)
			_, _ = p.WriteTo(w) // or the client has gone
			return nil
		}
	}
	return route.Merge(w, r, bodies)
}
