package yr

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"google.golang.org/protobuf/proto"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	core "yr/pkg/yr"
)

// ResourceGroup is capacity that is reserved in advance. Functions and instances whose options name the group take their resources only
// from its bundles.
type ResourceGroup struct {
	Name     string // unique within the tenant
	Strategy Strategy
	Bundles  []Bundle

	// Detached makes the group outlive its client and its node. CreateResourceGroup then returns as soon as the group is
	// stored, and work in the group waits for the bundles.
	Detached bool
}

// Bundle is a part of a group that is reserved on one node.
type Bundle struct {
	CPU             float64 // millicores; 0: 300
	Memory          float64 // MB; 0: 128
	CustomResources map[string]float64
}

// Strategy selects the nodes for the bundles of a group.
type Strategy string

// The zero Strategy allows any placement.
const (
	Pack         Strategy = "PACK"          // on as few nodes as capacity allows
	Spread       Strategy = "SPREAD"        // on as many nodes as capacity allows
	StrictPack   Strategy = "STRICT_PACK"   // on a single node, or creation fails
	StrictSpread Strategy = "STRICT_SPREAD" // each bundle on a different node, or creation fails
)

// groups holds the resource groups that a client has created, to register them again after a daemon restart.
type groups struct {
	c   *Client
	mu  sync.Mutex
	all map[string]*wirepb.ResourceGroup // by name
}

// CreateResourceGroup reserves all bundles of a group atomically, and waits until they are reserved. If ctx ends first, no group is
// created. The group lasts until it is removed or the client closes.
func (c *Client) CreateResourceGroup(ctx context.Context, g ResourceGroup) error {
	c.objects.mu.Lock()
	id := c.objects.fresh().id
	c.objects.mu.Unlock()
	m := &wirepb.ResourceGroup{Name: g.Name, Strategy: string(g.Strategy), Id: id[:], Detached: g.Detached}
	for _, b := range g.Bundles {
		need := map[string]float64{"CPU": leastCPU, "Memory": leastMemory}
		maps.Copy(need, b.CustomResources)
		if b.CPU != 0 {
			need["CPU"] = b.CPU
		}
		if b.Memory != 0 {
			need["Memory"] = b.Memory
		}
		m.Bundles = append(m.Bundles, &wirepb.Bundle{Resources: need})
	}
	op := "create resource group " + g.Name
	made, err := c.groups.request(ctx, op, &wirepb.GroupAsk{Ask: &wirepb.GroupAsk_Create{Create: m}})
	if err != nil {
		if ctx.Err() != nil {
			go c.groups.abandon(m) //nolint:gosec // ctx has ended
		}
		return err
	}
	if g.Detached && !slices.ContainsFunc(made.GetGroups(), (*wirepb.ResourceGroup).GetDetached) {
		c.groups.abandon(m)
		return core.E(op, core.VersionMismatch, "a detached group needs a node of yr 0.5; upgrade the node")
	}
	if len(made.GetGroups()) == 1 && !g.Detached {
		c.groups.mu.Lock()
		c.groups.all[g.Name] = made.GetGroups()[0]
		c.groups.mu.Unlock()
	}
	return nil
}

// RemoveResourceGroup removes a group of any client, and stops the work in it. A missing group is not an error.
func (c *Client) RemoveResourceGroup(ctx context.Context, name string) error {
	c.groups.mu.Lock()
	delete(c.groups.all, name)
	c.groups.mu.Unlock()
	_, err := c.groups.request(ctx, "remove resource group "+name, &wirepb.GroupAsk{Ask: &wirepb.GroupAsk_Remove{Remove: name}})
	return err
}

func (gs *groups) request(ctx context.Context, op string, m *wirepb.GroupAsk) (*wirepb.GroupAnswer, error) {
	a, err := gs.c.session.AskAgain(ctx, func(dst []byte, corr uint64) []byte { return wire.AppendMessage(dst, wire.GroupAsk, corr, m) }, nil)
	if err != nil {
		return nil, core.Wrap(op, core.CodeOf(err), err)
	}
	response := &wirepb.GroupAnswer{}
	if err := wire.DecodeMessage(wire.GroupAnswer, a.Body, response); err != nil {
		return nil, err
	}
	if st := response.GetStatus(); st.GetCode() != 0 {
		return nil, core.Wrap(op, core.Code(st.GetCode()), errors.New(st.GetMessage()))
	}
	return response, nil
}

// abandon removes a group whose creation was canceled. It leaves another client's group of the same name alone.
func (gs *groups) abandon(m *wirepb.ResourceGroup) {
	ctx, cancel := context.WithTimeout(context.Background(), farewell)
	defer cancel()
	is, err := gs.request(ctx, "find resource group "+m.GetName(), &wirepb.GroupAsk{Ask: &wirepb.GroupAsk_List{List: m.GetName()}})
	if err == nil && len(is.GetGroups()) == 1 && string(is.GetGroups()[0].GetId()) == string(m.GetId()) {
		_ = gs.c.RemoveResourceGroup(ctx, m.GetName()) // on failure, the group ends with the client
	}
}

// joined tells a restarted daemon where the bundles are. Groups end with their session.
func (gs *groups) joined(resumed bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if !resumed {
		clear(gs.all)
	}
	for _, g := range gs.all {
		m := proto.CloneOf(g)
		m.Status = nil
		gs.c.session.Send(0, func(dst []byte) []byte {
			return wire.AppendMessage(dst, wire.GroupAsk, 0, &wirepb.GroupAsk{Ask: &wirepb.GroupAsk_Create{Create: m}})
		})
	}
}
