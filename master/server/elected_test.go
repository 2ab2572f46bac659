package server_test

// Workers of the data system that share an etcd: each can lead, and who does is
// decided there.

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"yr/master"
	"yr/master/client"
	elected "yr/master/election"
	"yr/master/server"
	"yr/pkg/cluster"
	"yr/pkg/yr"
)

// reached is the shared registry as one worker reaches it, or does not.
type reached struct {
	cluster.KV
	away atomic.Bool
}

// ask waits for ctx if the registry cannot be reached.
func (r *reached) ask(ctx context.Context) error {
	if !r.away.Load() {
		return nil
	}
	<-ctx.Done()
	return ctx.Err()
}

func (r *reached) Get(ctx context.Context, key string) (e cluster.Entry, ok bool, err error) {
	if err := r.ask(ctx); err != nil {
		return e, false, err
	}
	return r.KV.Get(ctx, key)
}

func (r *reached) List(ctx context.Context, prefix, after string, limit int) (all []cluster.Entry, more bool, err error) {
	if err := r.ask(ctx); err != nil {
		return nil, false, err
	}
	return r.KV.List(ctx, prefix, after, limit)
}

func (r *reached) Commit(ctx context.Context, conditions []cluster.Condition, writes []cluster.Write) (o cluster.Outcome, err error) {
	if err := r.ask(ctx); err != nil {
		return o, err
	}
	return r.KV.Commit(ctx, conditions, writes)
}

func (r *reached) Grant(ctx context.Context, ttl time.Duration) (id cluster.LeaseID, err error) {
	if err := r.ask(ctx); err != nil {
		return id, err
	}
	return r.KV.Grant(ctx, ttl)
}

func (r *reached) Renew(ctx context.Context, id cluster.LeaseID) error {
	if err := r.ask(ctx); err != nil {
		return err
	}
	return r.KV.Renew(ctx, id)
}

func (r *reached) Revoke(ctx context.Context, id cluster.LeaseID) error {
	if err := r.ask(ctx); err != nil {
		return err
	}
	return r.KV.Revoke(ctx, id)
}

// worker is a node that can lead.
type worker struct {
	*home
	kv       *reached
	registry *cluster.Cluster
	election *elected.Election
	server   *server.Server
	rpc      *grpc.Server
	served   chan struct{}
}

// workers are those that live.
type workers map[yr.Node]*worker

func (ws workers) homes() homes {
	hs := make(homes)
	for id, k := range ws {
		hs[id] = k.home
	}
	return hs
}

func (ws workers) leader() (leader yr.Node) {
	for id, k := range ws {
		if _, ok := k.election.Leading(); ok {
			leader = id
		}
	}
	return leader
}

func (ws workers) kill(t *testing.T, w *world, id yr.Node) {
	k := ws[id]
	delete(ws, id)
	w.net.mu.Lock()
	delete(w.net.listeners, string(id))
	w.net.mu.Unlock()
	k.kv.away.Store(true) // it does not resign
	if k.home != nil {
		k.kill(t)
	}
	k.rpc.Stop()
	<-k.served
	require.NoError(t, k.server.Close(context.Background()))
	require.NoError(t, k.election.Close(context.Background()))
	require.NoError(t, k.registry.Close(context.Background()))
}

// work starts a worker; it fails when no leader is found.
func (w *world) work(ws workers, id yr.Node) error {
	k := &worker{kv: &reached{KV: w.kv}, rpc: grpc.NewServer(), served: make(chan struct{})}
	k.registry = cluster.New(cluster.Options{Node: id, KV: k.kv, Standby: true})
	require.NoError(w.t, k.registry.Open(w.t.Context()))
	var member atomic.Pointer[client.Client]
	k.election = elected.New(elected.Options{
		KV: k.kv, Address: string(id), Member: elected.MemberOf(k.registry.Nodes(), id, "of "+string(id)),
		Followed: func(within time.Duration) bool { return k.server.Followed(within) },
	})
	k.server = server.New(server.Options{
		Node: id, Address: string(id), Version: "0.5.0", Leadership: k.election, Overlap: elected.Overlap,
		Timeouts: yr.NodeTimeouts{Dead: master.Silence},
		Leader:   k.registry.Leader(), Nodes: k.registry.Nodes(), Names: k.registry.Names(), Slots: k.registry.Slots(),
		Begun: func(epoch uint64) {
			if c := member.Load(); c != nil {
				c.LeaderBegun(epoch)
			}
		},
		Random: rand.New(rand.NewPCG(1, 2)),
	})
	k.server.Attach(k.rpc)
	l := w.net.listen(string(id))
	go func() {
		defer close(k.served)
		_ = k.rpc.Serve(l)
	}()
	require.NoError(w.t, k.server.Open(w.t.Context()))
	require.NoError(w.t, k.election.Open(w.t.Context()))
	ws[id] = k
	h, err := w.tryHome(id, func(o *client.Options) { o.Masters = []string{string(id)}; o.Machine.Address = string(id) })
	if err != nil {
		ws.kill(w.t, w, id)
		return err
	}
	k.home = h
	member.Store(h.Client)
	return nil
}

// together starts workers and waits until they have their slots.
func (w *world) together(ids ...yr.Node) workers {
	ws := make(workers)
	for _, id := range ids {
		require.NoError(w.t, w.work(ws, id))
	}
	ws.homes().until(w.t, ws.homes().settled(ids...), 20*time.Second)
	return ws
}

func (ws workers) end(t *testing.T, w *world) {
	for id := range ws {
		ws.kill(t, w, id)
	}
}

func TestWorkersElectTheirLeader(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		ws := w.together("a", "b", "c")
		defer ws.end(t, w)
		first := ws.leader()
		require.NotEmpty(t, first)
		version := ws.homes()["a"].Slots().Version

		died := time.Now()
		ws.kill(t, w, first)
		hs := ws.homes()
		var rest []yr.Node
		for id := range hs {
			rest = append(rest, id)
		}
		for range 40 { // nobody loses authority because the leader does
			pass(100 * time.Millisecond)
			for id, h := range hs {
				require.True(t, time.Now().Before(h.Authority()), "%s decides no more", id)
			}
		}
		hs.until(t, hs.settled(rest...), 20*time.Second)
		t.Logf("the slots of a leader that was killed are served after %v", time.Since(died))
		require.Greater(t, hs[rest[0]].Slots().Version, version)
	})
}

func TestWorkersGoOnWithoutTheirEtcd(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		ws := w.together("a", "b", "c")
		defer ws.end(t, w)
		w.kv.Pause(true)
		for range 600 {
			pass(100 * time.Millisecond)
			require.True(t, ws.homes().served(t))
		}
		w.kv.Pause(false)
		for range 200 {
			pass(100 * time.Millisecond)
			require.True(t, ws.homes().served(t))
		}
		require.NotEmpty(t, ws.leader())
	})
}

func TestALeaderCutOffFromEtcdIsReplaced(t *testing.T) {
	inWorld(t, 0, func(t *testing.T, w *world) {
		ws := w.together("a", "b", "c")
		defer ws.end(t, w)
		first := ws.leader()
		ws[first].kv.away.Store(true)
		for range 200 {
			pass(100 * time.Millisecond)
			require.True(t, ws.homes().served(t))
		}
		require.NotEqual(t, first, ws.leader())
	})
}

// Whatever part of the network fails: never do two workers decide about a slot.
func TestNeverTwoHomesWithAnEtcd(t *testing.T) {
	for seed := range uint64(2) {
		inWorld(t, 0, func(t *testing.T, w *world) {
			random := rand.New(rand.NewPCG(seed, 1))
			ids := []yr.Node{"a", "b", "c"}
			ws := w.together(ids...)
			defer ws.end(t, w)
			for range 20 {
				id := ids[random.IntN(len(ids))]
				k := ws[id]
				switch what := random.IntN(5); {
				case k == nil:
					w.net.cable(string(id), true)
					_ = w.work(ws, id) // there may be nobody to join
				case what == 0:
					k.kv.away.Store(!k.kv.away.Load())
				case what <= 2:
					w.net.cable(string(id), what == 1)
				case what == 3:
					ws.kill(t, w, id)
				}
				for range random.IntN(80) {
					pass(100 * time.Millisecond)
					hs := ws.homes()
					hs.served(t)
					for _, h := range hs {
						h.takeOver(hs)
					}
				}
			}
			for _, id := range ids {
				w.net.cable(string(id), true)
				if ws[id] != nil {
					ws[id].kv.away.Store(false)
				}
			}
			pass(2 * (master.Silence + elected.Overlap))
			for _, id := range ids {
				if ws[id] == nil {
					require.NoError(t, w.work(ws, id))
				}
			}
			ws.homes().until(t, ws.homes().settled(ids...), time.Minute)
		})
	}
}
