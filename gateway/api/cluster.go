package api

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/backupset"
	"yr/pkg/yr"
)

// Cluster is what a node of several can be asked to do. Every method may be
// called by many at once, and returns when ctx ends.
type Cluster interface {
	// Nodes lists all nodes; those that were lost lately too. The leader among the
	// masters is marked.
	Nodes(ctx context.Context) ([]yr.NodeView, error)
	// DataSystem shows which node has which part of the keys.
	DataSystem() (yr.DataView, error)
	// SetCordoned stops or resumes placing new work on a node. What runs there goes on.
	SetCordoned(ctx context.Context, node yr.Node, cordoned bool) error
	// GiveUp declares an unreachable node dead.
	GiveUp(ctx context.Context, node yr.Node) error
	// Drain cordons a node and waits until nothing runs there. After timeout it
	// returns DeadlineExceeded; the node then stays cordoned.
	Drain(ctx context.Context, node yr.Node, timeout time.Duration) error
	// Evict cordons a node and ends what runs there, or moves what can be recovered.
	Evict(ctx context.Context, node yr.Node) error
	// Leave says goodbye for this node, so that nobody waits for it to be missed.
	Leave(ctx context.Context) error

	// The rest is called on the leader only.

	// Masters lists the masters. One is added by starting it.
	Masters(ctx context.Context) ([]httpapi.MasterView, error)
	// RemoveMaster takes a master's vote away, whether it lives or not.
	RemoveMaster(ctx context.Context, node yr.Node) error
	// Backup writes the durable state of the cluster. With local any master writes what it has, and needs no majority.
	Backup(ctx context.Context, w io.Writer, local bool, base backupset.Base) error
}

func (a *API) registerCluster(mux *http.ServeMux) {
	mux.HandleFunc("GET /yr/v1/slots", a.several(a.slots))
	mux.HandleFunc("POST /yr/v1/nodes/{node}/cordon", a.cordon(true))
	mux.HandleFunc("DELETE /yr/v1/nodes/{node}/cordon", a.cordon(false))
	mux.HandleFunc("POST /yr/v1/nodes/{node}/give-up", a.several(a.giveUp))
	mux.HandleFunc("POST /yr/v1/nodes/{node}/drain", a.several(a.drain))
	mux.HandleFunc("POST /yr/v1/nodes/{node}/evict", a.several(a.evict))
	mux.HandleFunc("GET /yr/v1/remainders", a.remainders)
	mux.HandleFunc("GET /yr/v1/nodes/{node}/blockers", a.several(a.drainBlockers))
	mux.HandleFunc("POST /yr/v1/leave", a.several(a.leave))
	mux.HandleFunc("GET /yr/v1/masters", a.atLeader(a.masters))
	mux.HandleFunc("DELETE /yr/v1/masters/{node}", a.atLeader(a.removeMaster))
	mux.HandleFunc("GET /yr/v1/backup", a.atLeader(a.backup(false)))
	mux.HandleFunc("POST "+httpapi.IncrementalBackupPath, a.atLeader(a.backup(false)))
	mux.HandleFunc("GET /yr/v1/backup/local", a.several(a.backup(true)))
}

// several answers 501 where this node is alone.
func (a *API) several(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if a.options.Cluster == nil {
			httpapi.NotOffered(w, "this node is a cluster of its own, which has no other nodes")
			return
		}
		next(w, r)
	}
}

// atLeader passes a request on to the leader, unless this node is the leader.
// ?local=1 marks one that was passed on; it goes no further.
func (a *API) atLeader(next http.HandlerFunc) http.HandlerFunc {
	return a.several(func(w http.ResponseWriter, r *http.Request) {
		local, err := httpapi.Flag(r.URL.Query(), "local")
		if err != nil {
			httpapi.Fail(w, err)
			return
		}
		if local {
			next(w, r)
			return
		}
		nodes, err := a.options.Cluster.Nodes(r.Context())
		if err != nil {
			httpapi.Fail(w, err)
			return
		}
		at := slices.IndexFunc(nodes, func(n yr.NodeView) bool { return n.Leader })
		switch {
		case at < 0:
			httpapi.Fail(w, yr.E("find the leader", yr.Communication, "the masters have no leader at the moment; ask again in a few seconds"))
		case nodes[at].ID == a.self():
			next(w, r)
		default:
			a.pass(w, r, nodes[at])
		}
	})
}

// pass puts the same request to another node and passes its answer on.
func (a *API) pass(w http.ResponseWriter, r *http.Request, n yr.NodeView) {
	query := r.URL.Query()
	query.Set("local", "1")
	body, err := io.ReadAll(r.Body)
	if err != nil {
		httpapi.Fail(w, yr.Wrap("read the request", yr.ParamInvalid, err))
		return
	}
	resp, err := a.options.Fan.At(n).Send(r.Context(), r.Method, r.URL.EscapedPath(), query, body)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	defer func() { _ = resp.Body.Close() }()
	w.Header().Set("Content-Type", resp.Header.Get("Content-Type"))
	if _, err := io.Copy(flushing{w, http.NewResponseController(w)}, resp.Body); err != nil {
		panic(http.ErrAbortHandler) // the status is sent
	}
}

func (a *API) giveUp(w http.ResponseWriter, r *http.Request) {
	node := r.PathValue("node")
	if err := a.options.Cluster.GiveUp(r.Context(), yr.Node(node)); err != nil {
		httpapi.Fail(w, err)
		return
	}
	httpapi.JSON(w, map[string]string{"node": node, "state": yr.NodeLost.String()})
}

func (a *API) cordon(cordoned bool) http.HandlerFunc {
	return a.several(func(w http.ResponseWriter, r *http.Request) {
		node := yr.Node(r.PathValue("node"))
		if err := a.options.Cluster.SetCordoned(r.Context(), node, cordoned); err != nil {
			httpapi.Fail(w, err)
			return
		}
		httpapi.JSON(w, struct {
			Node     yr.Node `json:"node"`
			Cordoned bool    `json:"cordoned"`
		}{node, cordoned})
	})
}

func (a *API) slots(w http.ResponseWriter, _ *http.Request) {
	view, err := a.options.Cluster.DataSystem()
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	httpapi.JSON(w, view)
}

func (a *API) leave(w http.ResponseWriter, r *http.Request) {
	a.done(w, a.options.Cluster.Leave(r.Context()))
}

func (a *API) masters(w http.ResponseWriter, r *http.Request) {
	masters, err := a.options.Cluster.Masters(r.Context())
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	page(w, r, masters)
}

func (a *API) removeMaster(w http.ResponseWriter, r *http.Request) {
	a.done(w, a.options.Cluster.RemoveMaster(r.Context(), yr.Node(r.PathValue("node"))))
}

func (a *API) done(w http.ResponseWriter, err error) {
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	httpapi.JSON(w, map[string]bool{"done": true})
}

// backup streams the backup. One that could not be written to its end breaks off.
func (a *API) backup(local bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var base backupset.Base
		if r.Method == http.MethodPost {
			if err := readBase(r, &base); err != nil {
				httpapi.Fail(w, err)
				return
			}
		}
		out := &lateHeader{w: w}
		err := a.options.Cluster.Backup(r.Context(), out, local, base)
		switch {
		case err == nil:
			out.begin()
		case !out.begun:
			httpapi.Fail(w, err)
		default:
			a.options.Log.Warn().Err(err).Msg("a backup could not be written to its end")
			panic(http.ErrAbortHandler)
		}
	}
}

func readBase(r *http.Request, base *backupset.Base) error {
	body, err := io.ReadAll(r.Body) // only after the end of the body does the server notice a client that leaves
	if err == nil {
		err = json.Unmarshal(body, base)
	}
	return yr.Wrap("read the list of stored chunks", yr.ParamInvalid, err)
}

// lateHeader says that a backup follows only when one does, so that an error can
// still be told before.
type lateHeader struct {
	w     http.ResponseWriter
	begun bool
}

func (l *lateHeader) begin() {
	if !l.begun {
		l.begun = true
		l.w.Header().Set("Content-Type", "application/octet-stream")
		l.w.WriteHeader(http.StatusOK)
	}
}

// Write implements io.Writer.
func (l *lateHeader) Write(p []byte) (int, error) {
	l.begin()
	return l.w.Write(p)
}

// wait reads a duration parameter: "90s", or a number of seconds.
func wait(query url.Values, name string, otherwise time.Duration) (time.Duration, error) {
	text := strings.TrimSpace(query.Get(name))
	if text == "" {
		return otherwise, nil
	}
	d, err := time.ParseDuration(text)
	if seconds, serr := strconv.ParseFloat(text, 64); serr == nil {
		d, err = time.Duration(seconds*float64(time.Second)), nil
	}
	if err != nil || d < 0 || d > httpapi.MaxDrain {
		return 0, yr.E("request", yr.ParamInvalid, "?%s=%.40q is not a time from 0s to %v, such as 90s", name, text, httpapi.MaxDrain)
	}
	return d, nil
}
