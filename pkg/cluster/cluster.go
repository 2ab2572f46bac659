package cluster

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"time"

	"github.com/rs/zerolog"

	"yr/pkg/yr"
)

// Options say what registry to open and who opens it.
type Options struct {
	Dir       string // of the embedded etcd, <data_dir>/etcd; created with mode 0700
	SocketDir string // where etcd.sock is made, for etcdctl; "" makes none. Paths longer than MaxSocketPath are refused

	Node yr.Node

	// Peers are the other masters, and how to meet them. nil: alone for ever. A
	// master that may get company later has Peers without Voters.
	Peers *Peers

	TablePrefix string // before every key (values.etcd.table_prefix), so that clusters can share an etcd

	// Fsync makes every commit wait for the disk (etcd.args.unsafe-no-fsync=false).
	// Without it a power failure may break the registry. With several masters it is always on.
	Fsync bool

	QuotaBytes int64 // of the database; 0: DefaultQuotaBytes
	Compaction Compaction

	// Standby leaves it to the caller who leads (Leader.TakeOver). Otherwise Open
	// takes over, which only an only master may do; with Peers.Voters, or if Peers
	// joined, Standby is implied.
	Standby bool

	// KV is the store to use instead of an embedded etcd; Dir, SocketDir and Peers
	// are then unused. Whoever made it closes it.
	KV KV

	Now    func() time.Time // nil: time.Now
	Random io.Reader        // nil: crypto/rand
	Log    zerolog.Logger
}

// Cluster is this node's view of the registry.
type Cluster struct {
	options Options
	member  *Member // nil with Options.KV
	leader  *Leader
	names   *Names
	nodes   *Nodes
	facts   *Facts
	slots   *Slots
}

// New makes a closed Cluster.
func New(o Options) *Cluster {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Random == nil {
		o.Random = rand.Reader
	}
	return &Cluster{options: o}
}

// Open starts the registry. Alone, it is ready and this node leads when Open
// returns; one of several masters goes on starting (Ready). On error nothing is
// left running.
func (c *Cluster) Open(ctx context.Context) (err error) {
	o := c.options
	kv := o.KV
	if kv == nil {
		c.member = NewMember(MemberOptions{
			Dir: o.Dir, SocketDir: o.SocketDir, Fsync: o.Fsync, Peers: o.Peers,
			QuotaBytes: o.QuotaBytes, Compaction: o.Compaction, Log: o.Log,
		})
		if err := c.member.Open(ctx); err != nil {
			return err
		}
		kv = c.member
	}
	keys := keyspace{prefix: o.TablePrefix}
	c.leader = &Leader{kv: kv, keys: keys, node: o.Node, now: o.Now}
	c.names = &Names{kv: kv, keys: keys, leader: c.leader}
	c.nodes = &Nodes{kv: kv, keys: keys, leader: c.leader, now: o.Now, random: o.Random}
	c.facts = &Facts{kv: kv, keys: keys, leader: c.leader}
	c.slots = &Slots{kv: kv, keys: keys, leader: c.leader}
	if o.Standby || c.member != nil && c.member.Several() {
		return nil
	}
	if _, err := c.leader.TakeOver(ctx); err != nil {
		return errors.Join(err, c.Close(context.WithoutCancel(ctx)))
	}
	return nil
}

// Close stops the registry. It may be called twice, and after a failed Open.
func (c *Cluster) Close(ctx context.Context) error {
	if c.member == nil {
		return nil
	}
	return c.member.Close(ctx)
}

// Leader is this node's claim to lead.
func (c *Cluster) Leader() *Leader { return c.leader }

// Names are the named instances.
func (c *Cluster) Names() *Names { return c.names }

// Nodes are the machines that belong to the cluster.
func (c *Cluster) Nodes() *Nodes { return c.nodes }

// Facts are what is true of the cluster as a whole.
func (c *Cluster) Facts() *Facts { return c.facts }

// Slots is the slot map as the last leader left it.
func (c *Cluster) Slots() *Slots { return c.slots }

// KV is the store of the registry: the embedded etcd, or Options.KV.
func (c *Cluster) KV() KV { return c.leader.kv }

// Member is the embedded etcd: the masters, how to add and remove them, backup.
// It is nil with Options.KV.
func (c *Cluster) Member() *Member { return c.member }

// WaitReady waits for Ready. Its error names the masters that are missing.
func (c *Cluster) WaitReady(ctx context.Context) error {
	if c.member == nil {
		return nil
	}
	return c.member.WaitReady(ctx)
}

// Failed is closed when the embedded registry can go on no longer (disk full,
// broken files, removed from the cluster); Err then says why. The daemon must
// stop and say so. A lost majority is no failure.
func (c *Cluster) Failed() <-chan struct{} {
	if c.member == nil {
		return nil
	}
	return c.member.Failed()
}

// Err is why the registry failed, nil while it has not.
func (c *Cluster) Err() error {
	if c.member == nil {
		return nil
	}
	return c.member.Err()
}
