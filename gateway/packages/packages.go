// Package packages serves zips of code, at the paths where Ray's client uploads them.
package packages

import (
	"io"
	"net/http"
	"strconv"
	"time"

	"yr/gateway/answer"
	"yr/pkg/durable"
	"yr/pkg/packages"
)

// uploadIdleTimeout is how long an upload may stall. There is no limit on its total time.
const uploadIdleTimeout = 30 * time.Second

type handler struct {
	store   *packages.Store
	records durable.Store
}

// Register adds the routes; without a store there are none.
func Register(mux *http.ServeMux, store *packages.Store, records durable.Store) {
	if store == nil {
		return
	}
	d := handler{store, records}
	mux.HandleFunc("GET /api/packages/{protocol}/{name}", d.get)
	mux.HandleFunc("PUT /api/packages/{protocol}/{name}", d.put)
	mux.HandleFunc("DELETE /api/packages/{protocol}/{name}", d.delete)
}

func uriOf(r *http.Request) string { return r.PathValue("protocol") + "://" + r.PathValue("name") }

// get describes a package: clients ask before they upload. With ?download=1 it sends the zip.
func (d handler) get(w http.ResponseWriter, r *http.Request) {
	download, err := answer.Flag(r.URL.Query(), "download")
	if err != nil {
		answer.Fail(w, err)
		return
	}
	p, _, err := d.find(r.Context(), uriOf(r))
	switch {
	case err != nil:
		answer.Fail(w, err)
	case !download:
		answer.JSON(w, p)
	default:
		w.Header().Set("Content-Type", "application/zip")
		w.Header().Set("Content-Length", strconv.FormatInt(p.Size, 10))
		_ = d.store.Copy(r.Context(), w, p) // after an error the client sees a short body
	}
}

func (d handler) put(w http.ResponseWriter, r *http.Request) {
	p, err := d.save(r.Context(), uriOf(r), upload{r.Body, http.NewResponseController(w)})
	if err != nil {
		answer.Fail(w, err)
		return
	}
	answer.JSON(w, p)
}

func (d handler) delete(w http.ResponseWriter, r *http.Request) {
	if err := d.remove(r.Context(), uriOf(r)); err != nil {
		answer.Fail(w, err)
		return
	}
	answer.JSON(w, struct{}{})
}

// upload is a request body with a timeout for each read.
type upload struct {
	body       io.Reader
	controller *http.ResponseController
}

func (u upload) Read(p []byte) (int, error) {
	_ = u.controller.SetReadDeadline(time.Now().Add(uploadIdleTimeout))
	return u.body.Read(p)
}
