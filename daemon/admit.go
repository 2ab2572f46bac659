package daemon

// What masters ask each other before they are members: one line of JSON each way, over a connection that proves the token.

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"yr/master"
	"yr/pkg/cluster"
	"yr/pkg/datadir"
	"yr/pkg/peer"
	"yr/pkg/skew"
	"yr/pkg/yr"
)

const (
	admitProtocol  = "admit"         // add my etcd
	statusProtocol = "master-status" // who are you, and do you have a registry?
	forgetProtocol = "forget-voter"  // my records are empty, so take away the vote that I had

	admitTimeout = time.Minute // growing from one master restarts its etcd
	maxMessage   = 64 << 10
)

// failure is the part of every answer that carries an error.
type failure struct {
	Code  yr.Code `json:"code,omitempty"`
	Error string  `json:"error,omitempty"`
}

type admission struct {
	Name    string `json:"name"`    // of the new etcd
	Address string `json:"address"` // host:port of it

	// The new master and its bus address. Releases before 0.3.0 send neither.
	Node yr.Node `json:"node,omitempty"`
	Bus  string  `json:"bus,omitempty"`

	Version string `json:"version,omitempty"` // of its yr; release 0.4.0 sends none
}

type admitted struct {
	Cluster string `json:"cluster,omitempty"` // what the new etcd starts with
}

type masterStatus struct {
	Node     yr.Node `json:"node"`
	Identity string  `json:"identity"`
	Founded  bool    `json:"founded"` // it has a registry
	Leads    bool    `json:"leads"`
	Backup   string  `json:"backup,omitempty"` // that was restored there

	Disk *yr.Disk `json:"disk,omitempty"` // nil up to release 0.2.0
}

type emptyVoter struct {
	Node    yr.Node `json:"node"`
	Address string  `json:"address"`
}

// masterCaller sends requests to individual masters, which needs no leader.
type masterCaller struct{ peers *peer.Peers }

// askMaster sends one request to the master at an address.
func (c masterCaller) askMaster(ctx context.Context, at, protocol string, timeout time.Duration, request, answer any) error {
	op := "ask master " + at
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := c.peers.Dial(ctx, at, protocol)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	var raw json.RawMessage
	var failed failure
	if err = json.NewEncoder(conn).Encode(request); err == nil {
		err = json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&raw)
	}
	if err == nil {
		err = errors.Join(json.Unmarshal(raw, &failed), json.Unmarshal(raw, answer))
	}
	if failed.Error != "" {
		return yr.E(op, failed.Code, "%s", failed.Error)
	}
	return yr.Wrap(op, yr.Communication, err)
}

// askAnyMaster returns at the first success. Otherwise it prefers an error that waiting cannot cure.
func (c masterCaller) askAnyMaster(ctx context.Context, addresses []string, protocol string, request, answer any) error {
	var errs []error
	for _, at := range addresses {
		err := c.askMaster(ctx, at, protocol, admitTimeout, request, answer)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	if at := slices.IndexFunc(errs, func(err error) bool { return !isTransient(err) }); at >= 0 {
		return errs[at]
	}
	texts := make([]string, len(errs))
	for i, err := range errs {
		texts[i] = err.Error()
	}
	return yr.E("ask the masters", yr.Communication, "%s", strings.Join(texts, "; "))
}

// serveMasters answers the requests of one protocol until ctx ends.
func serveMasters[Request, Answer any](ctx context.Context, d *Daemon, protocol string, handle func(context.Context, Request) (Answer, error)) {
	l := d.peers.Listen(protocol)
	context.AfterFunc(ctx, func() { _ = l.Close() })
	d.running.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			d.running.Go(func() {
				defer conn.Close()
				ctx, cancel := context.WithTimeout(ctx, admitTimeout)
				defer cancel()
				defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
				var request Request
				if json.NewDecoder(io.LimitReader(conn, maxMessage)).Decode(&request) != nil {
					return
				}
				var reply any
				reply, err := handle(ctx, request)
				if err != nil {
					reply = failure{yr.CodeOf(err), err.Error()}
				}
				_ = json.NewEncoder(conn).Encode(reply) // a master that went away asks again
			})
		}
	})
}

// otherMasters are the addresses that the command line names, and those that the data directory remembers.
func (d *Daemon) otherMasters() []string {
	list := d.masterAddresses()[1:]
	for _, at := range d.membership.get().Masters {
		if !slices.Contains(list, at) {
			list = append(list, at)
		}
	}
	return list
}

// askAdmission implements cluster.Peers.Join.
func (d *Daemon) askAdmission(ctx context.Context, name, address string) (string, error) {
	var answer admitted
	request := admission{Name: name, Address: address, Node: d.plan.Settings.NodeID, Bus: d.address(), Version: d.plan.Version}
	err := d.caller.askAnyMaster(ctx, d.otherMasters(), admitProtocol, request, &answer)
	return answer.Cluster, err
}

func (d *Daemon) admit(ctx context.Context, a admission) (answer admitted, err error) {
	e, err := d.masters.cluster.Facts().Edition(ctx)
	if err != nil {
		return answer, err
	}
	if err := master.CheckEdition(e, skew.Member{Node: a.Node, Version: a.Version}); err != nil {
		return answer, err
	}
	if err := d.probeNewMaster(ctx, a); err != nil {
		return answer, err
	}
	answer.Cluster, err = d.masters.cluster.Member().AddMember(ctx, a.Name, a.Address)
	return answer, err
}

func (c masterCaller) askStatus(ctx context.Context, at string) (status masterStatus, err error) {
	err = c.askMaster(ctx, at, statusProtocol, probeTimeout, struct{}{}, &status)
	return status, err
}

func (d *Daemon) status(context.Context, struct{}) (masterStatus, error) {
	s := &d.plan.Settings
	founded := cluster.Exists(filepath.Join(s.DataDir, datadir.RegistryDir))
	_, leads := leadership{d.masters}.Leading()
	return masterStatus{
		Node: s.NodeID, Identity: d.identity, Founded: founded, Leads: leads, Backup: d.membership.get().Backup,
		Disk: d.diskStatus(),
	}, nil
}

// survey implements cluster.Peers.Survey. The token derives from the identities of all founders, so that masters with
// new disks at the same addresses never found a second cluster that etcd takes for the first.
func (d *Daemon) survey(ctx context.Context) (token string, founded bool, err error) {
	s := &d.plan.Settings
	identities := []string{d.identity}
	for i, other := range s.Masters {
		if i == s.MasterIndex {
			continue
		}
		status, err := d.caller.askStatus(ctx, other.Address())
		if err != nil {
			return "", false, err
		}
		if slices.Contains(identities, status.Identity) {
			return "", false, yr.E("start", yr.AlreadyRunning, "the data directory of master %s is a copy of another's; run `yr reset-node` there", other.Address())
		}
		identities, founded = append(identities, status.Identity), founded || status.Founded
	}
	slices.Sort(identities)
	sum := sha256.Sum256([]byte(strings.Join(identities, " ")))
	return hex.EncodeToString(sum[:]), founded, nil
}
