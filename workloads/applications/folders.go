package applications

// A node's side of lasting folders: it admits workers to them, keeps workers away during a relocation, and answers the
// requests of other nodes. transfer.go copies the files.

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"time"

	"yr/pkg/backupset"
	"yr/pkg/disk"
	"yr/pkg/functions"
	"yr/pkg/skew"
	"yr/pkg/yr"
	"yr/workloads/internal/rpc"
	"yr/workloads/ownership"
	"yr/workloads/pool"
	"yr/workloads/tasks"
)

const (
	foldersRelease = "0.5" // the first whose nodes answer a folderRequest

	stopGrace   = 10 * time.Second // for the requests and tasks that run when a relocation stops the workers
	stopTimeout = 5 * time.Minute  // includes the workers' own time to shut down

	heldDir = "relocating" // in the data directory; has an empty file for each application whose workers were stopped
)

// TenantFiles is the launcher of a node.
type TenantFiles interface {
	TenantDir(yr.Tenant) string
	GiveToTenant(tenant yr.Tenant, dir string) error
}

// Folders serves the lasting folders of a node. Set the exported fields, and call Open.
type Folders struct {
	Member   *ownership.Member
	Network  ownership.Network
	Workers  *pool.Workers
	Registry *functions.Registry
	Files    TenantFiles
	DataDir  string
	// AdmitFiles fails if the disk of a path has no space for more bytes.
	AdmitFiles func(path string, bytes int64) error
	// Keys returns the keys of backups, the present one first.
	Keys func(context.Context) ([]backupset.Key, error)

	peers     *rpc.Endpoint[folderRequest, folderResponse]
	serving   sync.WaitGroup
	holding   sync.Mutex // held while a file in heldDir is created, or is compared with the records and removed
	transfers sync.Map   // the io.Writer of each copy that this node receives, by a random name
	uploads   sync.Map   // the io.Reader of each excerpt of a backup that a client sends, by a random name
	staging   sync.Map   // the IDs whose files this node is unpacking
	restoring sync.Map   // the IDs whose files a restore has still to unpack
}

// folderRequest has exactly one field after Name. The field names are sent between nodes.
type folderRequest struct {
	Tenant yr.Tenant
	Name   string

	Create  bool    // create the working directory if it is missing
	Check   bool    // fail if it is missing
	Hold    bool    // stop the workers, and start none while the intent says Relocating
	Retire  bool    // set the working directory aside
	Fetch   yr.Node // copy the working directory from that node, which is held afterwards
	Send    *sendRequest
	Deliver *delivery
	Unpack  *unpackRequest // replace the working directory with an excerpt of a backup
	Pull    string         // return the next part of this upload
}

type folderResponse struct {
	Aside string // where a working directory was set aside
	Data  []byte // for Pull
}

// Open starts answering other nodes.
func (f *Folders) Open(context.Context) error {
	restored, err := f.restoredIndex()
	if err != nil {
		return err
	}
	if restored != nil {
		for _, a := range restored.Applications {
			f.restoring.Store(ID{Tenant: a.Tenant, Name: a.Name}, true)
		}
	}
	removeTree(f.stagingDir())
	f.peers = rpc.New(f.Network, f.handle)
	f.serving.Go(f.peers.Serve)
	return nil
}

// Close interrupts the copies to and from other nodes.
func (f *Folders) Close(ctx context.Context) error {
	f.peers.Close()
	ownership.Wait(ctx, &f.serving)
	return nil
}

// locate returns the address of a node that can answer a folderRequest.
func (f *Folders) locate(ctx context.Context, node yr.Node) (string, error) {
	if node == f.Member.Node {
		return f.Member.Address, nil
	}
	nodes, err := listNodes(ctx, f.Member)
	if err != nil {
		return "", err
	}
	at := slices.IndexFunc(nodes, func(n yr.NodeView) bool { return n.ID == node })
	switch {
	case at < 0 || nodes[at].Down():
		return "", yr.E("lasting folders", yr.InstanceNotFound, "node %s is down or absent; start it", node)
	case skew.Compare(nodes[at].Version, foldersRelease) < 0:
		return "", yr.E("lasting folders", yr.VersionMismatch,
			"node %s runs yr %s, which cannot copy lasting folders; upgrade it", node, nodes[at].Version)
	}
	return nodes[at].Address, nil
}

func (f *Folders) ask(ctx context.Context, node yr.Node, id ID, req folderRequest) (folderResponse, error) {
	address, err := f.locate(ctx, node)
	if err != nil {
		return folderResponse{}, err
	}
	resp, err := f.call(ctx, address, id, req)
	if errors.Is(err, rpc.ErrNoResponse) && ctx.Err() == nil {
		err = yr.E(address, yr.Communication, "node %s does not answer; see `yr nodes`", node)
	}
	return resp, err
}

func (f *Folders) call(ctx context.Context, address string, id ID, req folderRequest) (folderResponse, error) {
	req.Tenant, req.Name = id.Tenant, id.Name
	if address == f.Member.Address {
		return f.handle(ctx, &req)
	}
	return f.peers.Call(ctx, address, &req)
}

func (f *Folders) handle(ctx context.Context, req *folderRequest) (resp folderResponse, err error) {
	id := ID{Tenant: req.Tenant, Name: req.Name}
	if err := errors.Join(id.Check(), ctx.Err()); err != nil {
		return resp, err
	}
	switch {
	case req.Create:
		err = f.create(id)
	case req.Check:
		if f.lacks(id) {
			err = id.errorf(yr.ParamInvalid, "node %s lacks %s; use `yr apps restore`, copy the files there, "+
				"or create that folder to begin without files", f.Member.Node, f.workingDir(id))
		}
	case req.Hold:
		err = f.hold(ctx, id)
	case req.Retire:
		if resp.Aside, err = f.setAside(id, "relocated"); err == nil {
			_ = os.Remove(f.heldFile(id)) // Admit asks the records about a missing directory too
		}
	case req.Fetch != "":
		resp.Aside, err = f.fetch(ctx, id, req.Fetch)
	case req.Send != nil:
		err = f.send(ctx, id, req.Send)
	case req.Deliver != nil:
		err = f.deliver(req.Deliver)
	case req.Unpack != nil:
		resp.Aside, err = f.unpackExcerpt(ctx, id, req.Unpack)
	case req.Pull != "":
		resp.Data, err = f.pull(req.Pull)
	default:
		err = id.errorf(yr.VersionMismatch, "node %s does not know this request; upgrade it", f.Member.Node)
	}
	if err != nil && yr.CodeOf(err) == yr.Internal {
		err = id.errorf(yr.DiskFailed, "on node %s: %v", f.Member.Node, err)
	}
	return resp, err
}

func (f *Folders) heldFile(id ID) string {
	return filepath.Join(f.DataDir, heldDir, string(id.Tenant)+"+"+id.Name)
}

// workerOf returns the application in whose working directory a worker runs.
func workerOf(tenant yr.Tenant, env map[string]string) (id ID, ok bool) {
	id = ID{Tenant: cmp.Or(tenant, yr.DefaultTenant), Name: env["YR_APPLICATION"]}
	return id, env[yr.LastingVariable] != "" && env["YR_RELEASE_SEQUENCE"] != strconv.Itoa(checkSequence) && id.Check() == nil
}

// hold stops an application's workers. Its file outlasts a restart of this node.
func (f *Folders) hold(ctx context.Context, id ID) error {
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	file := f.heldFile(id)
	f.holding.Lock()
	err := errors.Join(disk.MakeDir(filepath.Dir(file)), os.WriteFile(file, nil, 0o600), disk.SyncDir(filepath.Dir(file)))
	f.holding.Unlock()
	if err != nil {
		return err
	}
	err = f.Workers.Evict(ctx, stopGrace, func(tenant yr.Tenant, env map[string]string) bool {
		of, ok := workerOf(tenant, env)
		return ok && of == id
	})
	if err != nil {
		return err
	}
	return awaitNoWriter(ctx, f.workingDir(id))
}

// Admit refuses a worker whose lasting folders are missing or are being replaced. It is pool.Options.Admit, and needs
// the masters only in those cases.
func (f *Folders) Admit(ctx context.Context, s *pool.Spec) error {
	id, ok := workerOf(s.Tenant, s.Env)
	if !ok {
		return nil
	}
	if _, pending := f.restoring.Load(id); pending {
		return id.errorf(yr.ResourceNotEnough, "its lasting folders are still being restored; see `yr doctor`")
	}
	if _, err := os.Stat(f.heldFile(id)); errors.Is(err, fs.ErrNotExist) && !f.lacks(id) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, placementTimeout)
	defer cancel()
	f.holding.Lock()
	defer f.holding.Unlock()
	var in intent // it is read first, because one transaction deletes it and changes the release's node
	_, intentErr := store{f.Member.Records}.get(ctx, id.key(intentsPrefix), &in)
	_, current, err := store{f.Member.Records}.current(ctx, id)
	own, _ := strconv.Atoi(s.Env[tasks.ReleaseVariable])
	isHere := current.Node == f.Member.Node
	switch {
	case intentErr != nil || err != nil:
		return id.errorf(yr.ResourceNotEnough, "the masters do not say which node has its lasting folders; see `yr health`")
	case in.Relocating || !isHere && own <= current.Number:
		return id.errorf(yr.ResourceNotEnough, "its lasting folders are moving to another node, or being restored")
	case isHere && len(current.Manifest.Lasting) > 0 && f.lacks(id):
		return id.errorf(yr.DiskFailed, "its lasting folders are missing, because node %s lacks %s; "+
			"use `yr apps restore`, copy the files there, or create that folder to begin without files", f.Member.Node, f.workingDir(id))
	}
	_ = os.Remove(f.heldFile(id)) // on failure, the next worker asks again
	return nil
}
