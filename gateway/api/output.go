package api

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"time"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/gateway/logs"
	"yr/pkg/retry"
	"yr/pkg/yr"
)

const (
	// sweepEvery is how often the logs of a job are looked at.
	sweepEvery = 100 * time.Millisecond
	enough     = 128 << 10 // bytes that make the next sweep follow at once
	// lastSweeps bounds what a node may take to give the rest when a job is over.
	lastSweeps = 5 * time.Second
	maxHeader  = 4 << 20 // of a sweep: a line of JSON
	maxText    = 64 << 20
)

// output streams what the workers of a job print, on all nodes, until the job is
// over and everything was sent: for each logs.Sweep a line of JSON, then the text
// of its pieces. The body may hold the cursors of an earlier answer, by node: it
// goes on there. ?local=1 is this node's part, for as long as the asker listens;
// with ?follow=0 it is what there is now. ?partial=1 sets Cursor.Partial.
func (a *API) output(w http.ResponseWriter, r *http.Request) {
	var cursors map[yr.Node]*logs.Cursor
	if err := json.NewDecoder(r.Body).Decode(&cursors); err != nil && !errors.Is(err, io.EOF) {
		httpapi.Fail(w, yr.E("output", yr.ParamInvalid, "the body holds no cursors: %v", err))
		return
	}
	local, err := httpapi.Flag(r.URL.Query(), "local")
	if err != nil {
		httpapi.Fail(w, err)
		return
	}
	w.Header().Set("Content-Type", "application/octet-stream")
	controller := http.NewResponseController(w)
	_ = controller.Flush() // the asker knows now that nothing will be missed
	var mu sync.Mutex
	send := func(header, text []byte) error {
		mu.Lock()
		defer mu.Unlock()
		_, err := w.Write(append(header, '\n'))
		if err == nil {
			_, err = w.Write(text) //nolint:gosec // it is sent as application/octet-stream
		}
		return errors.Join(err, controller.Flush())
	}
	id := yr.Job(r.PathValue("job"))
	if local {
		follow := r.URL.Query().Get("follow") != "0"
		err = a.sweepHere(r.Context(), id, cmp.Or(cursors[a.self()], &logs.Cursor{}), follow, func(s *logs.Sweep, text []byte) error {
			header, err := json.Marshal(s)
			return errors.Join(err, send(header, text))
		})
	} else {
		err = a.sweepAll(r.Context(), id, cursors, r.URL.Query().Get("partial") == "1", send)
	}
	if err != nil && r.Context().Err() == nil {
		a.options.Log.Warn().Err(err).Str("job", string(id)).Msg("the output of a job could not be sent to its end")
		panic(http.ErrAbortHandler)
	}
}

func (a *API) job(id yr.Job) (Job, bool) {
	if a.options.Jobs == nil {
		return nil, false
	}
	return a.options.Jobs(id)
}

// sweepHere reads this node's part from at on, which it changes, again and again; without follow until nothing is new.
func (a *API) sweepHere(ctx context.Context, id yr.Job, at *logs.Cursor, follow bool, emit func(*logs.Sweep, []byte) error) error {
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	told := 0
	for {
		pieces, text, err := a.logs.Sweep(id, at)
		if err != nil {
			a.options.Log.Warn().Err(err).Msg("some of what workers print cannot be read")
		}
		var nodes []yr.Node
		if job, ok := a.job(id); ok {
			nodes = job.Nodes()
		}
		if len(pieces) > 0 || len(nodes) > told {
			told = len(nodes)
			if err := emit(&logs.Sweep{Node: a.self(), Nodes: nodes, Pieces: pieces, Cursor: *at}, text); err != nil {
				return err
			}
		}
		if len(text) >= enough || len(pieces) > 0 && !follow {
			continue // there is more already
		}
		if !follow {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// sweepAll joins the parts of all nodes that have something to do with the job.
func (a *API) sweepAll(
	ctx context.Context, id yr.Job, cursors map[yr.Node]*logs.Cursor, partial bool, send func(header, text []byte) error,
) error {
	job, known := a.job(id)
	following, over := context.WithCancel(ctx)
	defer over()
	var parts sync.WaitGroup
	var mu sync.Mutex // protects began and failed
	began := make(map[yr.Node]bool)
	var failed error
	var begin func(yr.Node)
	begin = func(node yr.Node) {
		mu.Lock()
		defer mu.Unlock()
		if began[node] {
			return
		}
		began[node] = true
		p := &part{api: a, job: id, node: node, at: cmp.Or(cursors[node], &logs.Cursor{}), send: func(s *logs.Sweep, header, text []byte) error {
			for _, n := range s.Nodes {
				begin(n)
			}
			return send(header, text)
		}}
		p.at.Partial = partial
		parts.Go(func() {
			if err := p.follow(ctx, following); err != nil {
				mu.Lock()
				defer mu.Unlock()
				failed = errors.Join(failed, err)
			}
		})
	}
	begin(a.self())
	for node := range cursors {
		begin(node)
	}
	tick := time.NewTicker(sweepEvery)
	defer tick.Stop()
	for ctx.Err() == nil {
		ended := !known || job.Over() // asked first: until it was over, it had more nodes
		if known {
			for _, node := range job.Nodes() {
				begin(node)
			}
		}
		if ended {
			break
		}
		select {
		case <-ctx.Done():
		case <-tick.C:
		}
	}
	over()
	parts.Wait()
	return errors.Join(failed, ctx.Err())
}

// part is what one node has of the output of a job.
type part struct {
	api  *API
	job  yr.Job
	node yr.Node
	at   *logs.Cursor
	send func(s *logs.Sweep, header, text []byte) error
}

// follow sends on what is new until following ends, and then what is left. A node
// that does not answer is asked again; one that is lost has lost its logs.
func (p *part) follow(ctx, following context.Context) error {
	for following.Err() == nil {
		err := p.sweep(following, true)
		if following.Err() != nil {
			break
		}
		p.api.options.Log.Debug().Err(err).Str("node", string(p.node)).Msg("the output of a job is asked for again")
		retry.Sleep(following, time.Second)
	}
	ctx, cancel := context.WithTimeout(ctx, lastSweeps)
	defer cancel()
	for {
		if err := p.sweep(ctx, false); err == nil || yr.CodeOf(err) == yr.Unavailable || !retry.Sleep(ctx, sweepEvery) {
			return err
		}
	}
}

// sweep sends on the sweeps of the node, or of this one.
func (p *part) sweep(ctx context.Context, follow bool) error {
	if p.node == p.api.self() {
		return p.api.sweepHere(ctx, p.job, p.at, follow, func(s *logs.Sweep, text []byte) error {
			header, err := json.Marshal(s)
			return errors.Join(err, p.send(s, header, text))
		})
	}
	live, missed := p.api.options.Fan.Others(ctx)
	i := slices.IndexFunc(live, func(n yr.NodeView) bool { return n.ID == p.node })
	missed = fanout.Concerning(p.node, missed)
	if i < 0 && len(missed) > 0 && missed[0].Node == p.node {
		return yr.E("output", yr.Unavailable, "that of node %s may be incomplete: %s", p.node, missed[0].Reason)
	}
	if i < 0 && len(missed) > 0 {
		return yr.E("output", yr.Communication, "the address of node %s is unknown: %s", p.node, missed[0].Reason)
	}
	if i < 0 {
		return nil
	}
	body, err := json.Marshal(map[yr.Node]*logs.Cursor{p.node: p.at})
	if err != nil {
		return err
	}
	query := url.Values{"local": {"1"}}
	if !follow {
		query.Set("follow", "0")
	}
	resp, err := p.api.options.Fan.At(live[i]).Send(ctx, http.MethodPost, "/yr/v1/output/"+url.PathEscape(string(p.job)), query, body)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	return p.pass(bufio.NewReaderSize(resp.Body, 64<<10))
}

// pass sends whole sweeps on as they come.
func (p *part) pass(from *bufio.Reader) error {
	for {
		header, err := line(from)
		if errors.Is(err, io.EOF) && len(header) == 0 {
			return nil
		}
		var s logs.Sweep
		if err == nil {
			err = json.Unmarshal(header, &s)
		}
		if err != nil {
			return err
		}
		size := 0
		for _, piece := range s.Pieces {
			size += max(0, piece.Size)
		}
		if size > maxText {
			return yr.E("output", yr.Communication, "a sweep of node %s has %d bytes", p.node, size)
		}
		text := make([]byte, size)
		if _, err := io.ReadFull(from, text); err != nil {
			return err
		}
		p.at = &s.Cursor
		if err := p.send(&s, bytes.TrimSuffix(header, []byte("\n")), text); err != nil {
			return err
		}
	}
}

// line reads up to the next end of line, at most maxHeader bytes.
func line(from *bufio.Reader) (text []byte, err error) {
	for len(text) <= maxHeader {
		part, err := from.ReadSlice('\n')
		text = append(text, part...)
		if !errors.Is(err, bufio.ErrBufferFull) {
			return text, err
		}
	}
	return nil, yr.E("output", yr.Communication, "a line of more than %d bytes", maxHeader)
}
