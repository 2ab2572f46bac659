package api

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"yr/gateway/httpapi"
	"yr/gateway/logs"
	"yr/pkg/yr"
)

const logFilesPath = "/yr/v1/logfiles"

// logFiles lists log files, the most recently written first. It filters by ?node=, and by the substring ?name=.
func (a *API) logFiles(w http.ResponseWriter, r *http.Request) {
	l, err := a.ownLogFiles(r.URL.Query())
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	serve(a, w, r, l)
}

// LogFiles lists up to limit log files, of all nodes, whose names contain a substring.
func (a *API) LogFiles(ctx context.Context, containing string, limit int) (none httpapi.Page[logs.File], _ error) {
	query := url.Values{"name": {containing}}
	l, err := a.ownLogFiles(query)
	if err != nil {
		return none, err
	}
	others, missed := a.options.Fan.Others(ctx)
	return gather(ctx, a.options.Fan, l, others, missed, query, 0, limit), nil
}

func (a *API) ownLogFiles(query url.Values) (l list[logs.File], err error) {
	l.path, l.compare = logFilesPath, func(a, b logs.File) int {
		return cmp.Or(b.Modified.Compare(a.Modified), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Node, b.Node))
	}
	if !differs(query.Get("node"), string(a.self())) {
		l.own, err = a.logs.Files(a.self(), query.Get("name"))
		slices.SortFunc(l.own, l.compare)
	}
	return l, err
}

// logFile streams a log file of ?node=, or of this node. It takes ?tail=, ?bytes= and ?follow= as log does.
func (a *API) logFile(w http.ResponseWriter, r *http.Request) {
	request, err := a.logRequest(r)
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	node, begun := cmp.Or(yr.Node(r.URL.Query().Get("node")), a.self()), false
	out := httpapi.WriterFunc(func(p []byte) error {
		begun = true
		_, err := flushing{w, http.NewResponseController(w)}.Write(p)
		return err
	})
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	err = a.CopyLogFile(r.Context(), out, node, r.PathValue("name"), request)
	switch {
	case err == nil:
	case begun:
		panic(http.ErrAbortHandler) // also when the node stops, since a followed file has no end
	default:
		httpapi.Fail(w, err)
	}
}

// CopyLogFile copies a log file of any node. A write of no bytes means that the file was found and has nothing more for now.
func (a *API) CopyLogFile(ctx context.Context, w io.Writer, node yr.Node, name string, request logs.Request) error {
	found := func() { _, _ = w.Write(nil) }
	if node == a.self() {
		return a.logs.CopyFile(ctx, w, name, request, found)
	}
	n, ok := a.options.Fan.Node(ctx, node)
	if !ok || n.Down() {
		return yr.E("logs", yr.ObjectNotFound, "node %.80q is not in the cluster or is lost; its logs are in the logs directory of its session", node)
	}
	query := url.Values{"follow": {strconv.FormatBool(request.Follow)}}
	if request.Tail >= 0 {
		query.Set("tail", strconv.Itoa(request.Tail))
	}
	if request.Bytes > 0 {
		query.Set("bytes", strconv.FormatInt(request.Bytes, 10))
	}
	resp, err := a.options.Fan.At(n).Stream(ctx, http.MethodGet, logFilesPath+"/"+url.PathEscape(name), query)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	found()
	_, err = io.Copy(w, resp.Body)
	return err
}

// WorkerOf names the worker whose log files belong to an instance or a call.
func (a *API) WorkerOf(r *http.Request, id string) (string, error) {
	at, err := a.locate(r, id)
	if at.Worker != "" { // its files may be gone
		return at.Worker, nil
	}
	return "", err
}
