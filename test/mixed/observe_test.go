//go:build long

// This file asks the nodes before each fault where keys and workers are.

package mixed

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"yr/gateway/client"
	"yr/pkg/yr"
	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

func (s *soak) observe() placement {
	// Lists need all nodes, so a fault during another one gets only a new slot map.
	if last := len(s.events) - 1; last >= 0 && s.events[last].ended == never && s.events[last].effect != delays {
		p := s.events[last].before
		p.slots = s.observeSlots()
		return p
	}
	p := placement{at: now(), members: namesOf(s.Alive()), values: map[key][]string{}, hosts: map[workload][]string{}}
	ctx, cancel := context.WithTimeout(s.t.Context(), harness.Patience)
	defer cancel()
	require.NoError(s.t, s.observeValues(ctx, "", p))
	if !s.dataOnly() {
		require.NoError(s.t, s.observeHosts(ctx, p))
		for _, of := range s.tenants {
			require.NoError(s.t, s.observeValues(ctx, of.name, p))
		}
	}
	p.slots = s.observeSlots()
	return p
}

func (s *soak) observeValues(ctx context.Context, tenant string, p placement) error {
	keys, err := datasystem.Dial(ctx, datasystem.Options{Socket: s.Nodes[0].Session.Socket, Tenant: tenant})
	if err != nil {
		return err
	}
	defer keys.Close()
	names, err := largeKeys(ctx, keys)
	if errors.Is(err, datasystem.ErrKeyLost) { // A tenant's keys cannot be listed after a loss.
		names, err = s.recordedKeys(tenant)
	}
	if err != nil {
		return err
	}
	for _, name := range names {
		stats, err := keys.Stat(ctx, name)
		if err != nil && !errors.Is(err, datasystem.ErrKeyLost) && !errors.Is(err, datasystem.ErrNotFound) {
			return err
		}
		for _, stat := range stats {
			p.values[key{yr.Tenant(tenant), stat.Key}] = strings.Fields(stat.Keeper + " " + stat.SecondHolder)
		}
	}
	return nil
}

func largeKeys(ctx context.Context, keys *datasystem.Client) (names []string, _ error) {
	for listed, err := range keys.List(ctx, "") {
		if err != nil {
			return nil, err
		}
		if listed.Size > 4<<10 {
			names = append(names, listed.Key)
		}
	}
	return names, nil
}

// recordedKeys returns the keys for which a tenant's programs have a file (programs/keys.py), and that of views.
func (s *soak) recordedKeys(tenant string) ([]string, error) {
	files, err := os.ReadDir(filepath.Join(s.sharedDir, tenant))
	names := []string{"view"}
	for _, file := range files {
		if name, isKey := strings.CutPrefix(file.Name(), "key-"); isKey {
			names = append(names, name)
		}
	}
	return names, err
}

func (s *soak) observeHosts(ctx context.Context, p placement) error {
	api := s.Nodes[0].API()
	defer api.Close()
	instances, err := api.Instances(ctx, client.Filter{})
	for _, instance := range instances.Items {
		if strings.HasPrefix(instance.Class, "yr._service") {
			of := workload{string(instance.Tenant), "services"}
			p.hosts[of] = append(p.hosts[of], string(instance.Node))
		}
	}
	return err
}

// observeSlots returns the newest slot map of the nodes that no fault has struck, if there are any.
func (s *soak) observeSlots() []slotMap {
	var newest yr.DataView
	for _, n := range s.usable {
		api := n.API()
		view, err := api.DataSystem(s.t.Context())
		api.Close()
		require.NoError(s.t, err)
		if view.Version > newest.Version {
			newest = view
		}
	}
	if newest.Version == 0 {
		return nil
	}
	m := slotMap{}
	for _, w := range newest.Workers {
		for _, slot := range slices.Concat(s.slotsIn(w.Ranges), w.SecondCopies) {
			m[slot] = append(m[slot], string(w.Node))
		}
	}
	return []slotMap{m}
}

// slotsIn returns the slots of ranges of the ring, which are "(start,end]" or the whole ring.
func (s *soak) slotsIn(ranges []string) (slots []yr.Slot) {
	const width = 1 << 32 / yr.Slots
	for _, text := range ranges {
		var start, end uint32
		_, err := fmt.Sscanf(text[1:], "%d,%d]", &start, &end)
		require.NoError(s.t, err, text)
		for slot := (start + 1) / width; slot <= end/width; slot++ {
			slots = append(slots, yr.Slot(slot))
		}
	}
	return slots
}

func namesOf(nodes []*harness.Node) (names []string) {
	for _, n := range nodes {
		names = append(names, n.Name)
	}
	return names
}
