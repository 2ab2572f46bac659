package frontend

// Routes the requests for the folders in Service.Files to the node that has the application's lasting folders.
// They need no queue and no instance.

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"yr/pkg/yr"
	"yr/workloads/services"
)

// fileTimeout is how long the node with the files may take to begin its response.
const fileTimeout = 10 * time.Second

// declaredFile finds the folder that serves a path of an application, and the name within that folder.
func declaredFile(files map[string]string, urlPath string) (folder, name string) {
	for at, declared := range files {
		rest, ok := strings.CutPrefix(urlPath, strings.TrimSuffix(at, "/")+"/")
		if ok && (folder == "" || len(rest) < len(name)) {
			folder, name = declared, rest
		}
	}
	return folder, name
}

// serveDeclaredFile responds to an admitted request if it asks for a file of a declared folder.
func (h *Handler) serveDeclaredFile(w http.ResponseWriter, r *http.Request, c *call, hops int) (responded bool, _ error) {
	if !c.hasFiles || r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false, nil
	}
	f := h.Registry.Get(c.requested.Draft())
	if f == nil {
		return false, nil
	}
	_, prefix := h.findApp(r)
	folder, name := declaredFile(f.Service.Files, strings.TrimPrefix(r.URL.Path, prefix))
	if folder == "" {
		return false, nil
	}
	c.Function, c.URN = f, c.requested.Draft()
	if node := yr.Node(f.Environment[yr.LastingNodeVariable]); node != h.Node {
		err := h.proxyToFiles(w, r, c, node, hops+1)
		switch {
		case err == nil:
			return true, nil
		case r.Context().Err() != nil:
			return false, services.Canceled(r.Context(), false)
		}
		h.fileNodes.Delete(node)
		return false, unreachable.Errorf("node %s has the files of %s and is not reached: %v. See `yr nodes`", node, c.URN, err)
	}
	folder = path.Join(url.PathEscape(string(c.URN.Tenant)), "_applications", f.Application, folder)
	if err := c.sendFile(w, r, h.AppsDir, folder, name); err != nil {
		return false, err
	}
	h.observe(c, "", nil)
	return true, nil
}

func (h *Handler) proxyToFiles(w http.ResponseWriter, r *http.Request, c *call, node yr.Node, hops int) error {
	if hops > maxHops {
		return errors.New("the nodes do not agree where the files are")
	}
	ctx, cancel := h.withStopGrace(r.Context())
	defer cancel(nil)
	timeout := time.AfterFunc(fileTimeout, func() { cancel(context.DeadlineExceeded) })
	defer timeout.Stop()
	address, err := h.addressOf(ctx, node)
	if err != nil {
		return err
	}
	to := h.toNode(r, c, address, hops)
	to.onResponse = func(*http.Response) error {
		timeout.Stop()
		return nil
	}
	return h.proxy(ctx, w, r, to)
}

func (h *Handler) addressOf(ctx context.Context, node yr.Node) (string, error) {
	if address, known := h.fileNodes.Load(node); known {
		return address.(string), nil
	}
	nodes, err := h.Services.Member().Nodes(ctx)
	if err != nil {
		return "", err
	}
	for _, n := range nodes {
		if n.ID == node && !n.State.HasEnded() {
			h.fileNodes.Store(node, n.Address)
			return n.Address, nil
		}
	}
	return "", errors.New("it is down")
}
