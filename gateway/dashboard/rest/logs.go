package rest

import (
	"bytes"
	"cmp"
	"errors"
	"math"
	"mime"
	"net/http"
	"slices"
	"strings"

	"yr/gateway/httpapi"
	"yr/gateway/logs"
	"yr/pkg/yr"
)

// LogList has the names of log files by node.
type LogList struct {
	Message string               `json:"message"`
	Data    map[yr.Node][]string `json:"data"`
}

// listLogs lists all log files, or those of ?instance_id= or of the command of ?submission_id=.
func (h Handler) listLogs(w http.ResponseWriter, r *http.Request) {
	worker, err := h.workerOf(r)
	var files []logs.File
	if err == nil {
		files, err = h.files(r, worker)
	}
	if err != nil {
		fail(w, codeInstances, err)
		return
	}
	list := LogList{Data: map[yr.Node][]string{}}
	for _, f := range files {
		list.Data[f.Node] = append(list.Data[f.Node], f.Name)
	}
	httpapi.JSON(w, list)
}

// workerOf returns the worker of the instance or job in the query, or "" if the query names neither.
func (h Handler) workerOf(r *http.Request) (string, error) {
	id := r.URL.Query().Get("instance_id")
	if submission := r.URL.Query().Get("submission_id"); id == "" && submission != "" {
		if h.Submission == nil {
			return "", yr.E("list logs", yr.ParamInvalid, "this node takes no jobs; ask a master")
		}
		job, err := h.Submission(r.Context(), yr.Tenant(r.Header.Get("X-Tenant-Id")), submission)
		id = job.Instance
		if id == "" {
			return "", cmp.Or[error](err, yr.E("list logs", yr.ObjectNotFound, "job %.80q has not started", submission))
		}
	}
	if id == "" {
		return "", nil
	}
	return h.API.WorkerOf(r, id)
}

func (h Handler) files(r *http.Request, containing string) ([]logs.File, error) {
	page, err := h.API.LogFiles(r.Context(), containing, maxListed)
	return page.Items, cmp.Or(err, requireAllNodes(page.Unreachable))
}

// readLog streams ?filename= from line ?start_line= up to, but without, ?end_line=. Lines count from 0.
func (h Handler) readLog(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	start, badStart := httpapi.Number(query, "start_line", 0, 0, math.MaxInt)
	end, badEnd := httpapi.Number(query, "end_line", math.MaxInt, 0, math.MaxInt)
	file, err := h.findFile(r, query.Get("filename"), yr.Node(query.Get("node")))
	if err = cmp.Or(badStart, badEnd, err); err != nil {
		fail(w, codeFrontend, err)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if strings.HasSuffix(r.URL.Path, "/download") {
		w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": file.Name}))
	}
	err = h.API.CopyLogFile(r.Context(), &lineRange{to: w, start: start, end: end}, file.Node, file.Name, logs.Request{Tail: -1})
	if err != nil && !errors.Is(err, errRangeEnd) {
		panic(http.ErrAbortHandler) // the only way left to say that the response is incomplete
	}
}

func (h Handler) findFile(r *http.Request, name string, node yr.Node) (none logs.File, _ error) {
	files, err := h.files(r, name)
	files = slices.DeleteFunc(files, func(f logs.File) bool { return f.Name != name || node != "" && f.Node != node })
	switch len(files) {
	case 0:
		return none, cmp.Or[error](err, yr.E("read log", yr.ObjectNotFound, "there is no log file %.80q; GET /api/logs/list lists them", name))
	case 1:
		return files[0], nil
	}
	return none, yr.E("read log", yr.ParamInvalid, "%d nodes have a log file %.80q; choose one with ?node=", len(files), name)
}

var errRangeEnd = errors.New("the last line that was asked for has been written")

// lineRange passes on the lines from start to before end, and never holds a whole line.
type lineRange struct {
	to               http.ResponseWriter
	line, start, end int
}

// Write implements io.Writer.
func (l *lineRange) Write(p []byte) (int, error) {
	for part := range bytes.Lines(p) {
		if l.line >= l.end {
			return 0, errRangeEnd
		}
		if l.line >= l.start {
			if _, err := l.to.Write(part); err != nil {
				return 0, err
			}
		}
		if part[len(part)-1] == '\n' {
			l.line++
		}
	}
	return len(p), nil
}
