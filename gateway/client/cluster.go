package client

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"yr/gateway/httpapi"
	"yr/pkg/backupset"
	"yr/pkg/yr"
)

// mastersTimeout bounds a change of the masters, who may be electing a leader.
const mastersTimeout = time.Minute

// SetCordoned stops or resumes placing new work on a node.
func (c *Client) SetCordoned(ctx context.Context, node yr.Node, cordoned bool) error {
	method := http.MethodPost
	if !cordoned {
		method = http.MethodDelete
	}
	return c.at.Do(ctx, method, ofNode("nodes", node)+"/cordon", nil, nil)
}

// GiveUp declares an unreachable node dead.
func (c *Client) GiveUp(ctx context.Context, node yr.Node) error {
	return c.at.Do(ctx, http.MethodPost, ofNode("nodes", node)+"/give-up", nil, nil)
}

// Drain cordons a node and waits until nothing runs there. progress is told about
// once a second what does.
func (c *Client) Drain(ctx context.Context, node yr.Node, timeout time.Duration, progress func(httpapi.DrainProgress)) error {
	return c.empty(ctx, ofNode("nodes", node)+"/drain", url.Values{"timeout": {timeout.String()}}, progress)
}

// DrainBlockers returns the first drain blockers of a node, and their total number.
func (c *Client) DrainBlockers(ctx context.Context, node yr.Node) (page httpapi.Page[yr.Remainder], err error) {
	return page, c.at.Get(ctx, ofNode("nodes", node)+"/blockers", nil, &page)
}

// Evict cordons a node, waits for the grace, and ends what still runs there.
func (c *Client) Evict(ctx context.Context, node yr.Node, grace time.Duration, progress func(httpapi.DrainProgress)) error {
	return c.empty(ctx, ofNode("nodes", node)+"/evict", url.Values{"grace": {grace.String()}}, progress)
}

// empty follows the lines of a node that is being emptied.
func (c *Client) empty(ctx context.Context, path string, q url.Values, progress func(httpapi.DrainProgress)) error {
	resp, err := c.at.Stream(ctx, http.MethodPost, path, q)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	for lines := json.NewDecoder(resp.Body); ; {
		var p httpapi.DrainProgress
		err := lines.Decode(&p)
		switch {
		case err != nil && ctx.Err() != nil:
			return yr.E("drain", yr.Interrupted, "interrupted; the node stays cordoned, and `yr uncordon` takes that back")
		case errors.Is(err, io.EOF):
			return yr.E("drain", yr.Communication, "the daemon ended before the node was empty")
		case err != nil:
			return yr.Wrap("drain", yr.Communication, err)
		case p.Error != nil:
			return &yr.Error{Op: "the daemon says", Code: p.Error.Code, Msg: p.Error.Message}
		case p.Done:
			return nil
		}
		progress(p)
	}
}

// Leave lets the node that is asked say goodbye to its cluster.
func (c *Client) Leave(ctx context.Context) error {
	return c.at.Do(ctx, http.MethodPost, "/yr/v1/leave", nil, nil)
}

// DataSystem shows which node has which part of the keys.
func (c *Client) DataSystem(ctx context.Context) (view yr.DataView, err error) {
	return view, c.at.Get(ctx, "/yr/v1/slots", nil, &view)
}

// Masters lists the masters.
func (c *Client) Masters(ctx context.Context) (page httpapi.Page[httpapi.MasterView], err error) {
	return page, c.at.Get(ctx, "/yr/v1/masters", nil, &page)
}

// RemoveMaster takes a master's vote away, whether it lives or not.
func (c *Client) RemoveMaster(ctx context.Context, node yr.Node) error {
	ctx, cancel := context.WithTimeout(ctx, mastersTimeout)
	defer cancel()
	return c.at.Do(ctx, http.MethodDelete, ofNode("masters", node), nil, nil)
}

// Backup copies the durable state of the cluster to w. What is written when it
// fails is no backup. With local it is the state of the master that is asked.
func (c *Client) Backup(ctx context.Context, w io.Writer, local bool) (int64, error) {
	path := "/yr/v1/backup"
	if local {
		path += "/local"
	}
	return c.downloadBackup(ctx, w, http.MethodGet, path, nil)
}

// BackupSince is like Backup, without the chunks that base lists.
func (c *Client) BackupSince(ctx context.Context, w io.Writer, base backupset.Base) error {
	body, err := json.Marshal(base)
	if err == nil {
		_, err = c.downloadBackup(ctx, w, http.MethodPost, httpapi.IncrementalBackupPath, body)
	}
	if err != nil && strings.Contains(err.Error(), "there is no route") {
		return yr.E("back up into a folder", yr.VersionMismatch, "this node or the leader is older than 0.5.0; name a file")
	}
	return err
}

func (c *Client) downloadBackup(ctx context.Context, w io.Writer, method, path string, body []byte) (int64, error) {
	resp, err := c.at.Send(ctx, method, path, nil, body)
	if err != nil {
		return 0, err
	}
	defer func() { _ = resp.Body.Close() }()
	n, err := io.CopyBuffer(struct{ io.Writer }{w}, resp.Body, make([]byte, 1<<20))
	if err != nil {
		return n, yr.Wrap("backup", yr.Communication, err)
	}
	return n, nil
}

// Dashboard says where the dashboard is. The URL is empty if no master serves one.
func (c *Client) Dashboard(ctx context.Context) (link httpapi.DashboardLink, err error) {
	return link, c.at.Get(ctx, httpapi.DashboardPath, nil, &link)
}

// DashboardLogin makes a link that logs a browser in once, with the rights of a token.
func (c *Client) DashboardLogin(ctx context.Context, token string) (link httpapi.DashboardLink, err error) {
	return link, c.at.Exchange(ctx, http.MethodPost, httpapi.DashboardLinksPath, nil, httpapi.DashboardLogin{Token: token}, &link)
}

func ofNode(what string, node yr.Node) string {
	return "/yr/v1/" + what + "/" + url.PathEscape(string(node))
}
