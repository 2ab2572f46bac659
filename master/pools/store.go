package pools

// The records of machines. Each write is fenced, so a former leader can neither add a machine nor decide to stop one.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"yr/pkg/credential"
	"yr/pkg/durable"
	"yr/pkg/yr"
)

const (
	// machinesPrefix is followed by CLUSTER/NAME. A cluster that was restored from a backup has another ID, and so
	// leaves the machines of the original alone.
	machinesPrefix = "pools/machines/"
	fenceKey       = "pools/leader" // each leader writes it once, and its revision is the condition of all other writes

	storeTimeout = 5 * time.Second
	saveBatch    = 100 // machines in one transaction
)

var errDeposed = errors.New("another master has taken the node pools over")

func (t *term) prefix() string { return machinesPrefix + string(t.cluster.ID) + "/" }

// load fences former leaders, and reads their machines. It writes nothing in a cluster that does not use pools.
func (t *term) load(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	if len(t.opt.Pools()) == 0 {
		if err := t.read(ctx); err != nil || t.unused() {
			return err
		}
	}
	if t.fence, err = durable.Put(ctx, t.cluster.Records, fenceKey, nil); err != nil {
		return err
	}
	return t.read(ctx)
}

func (t *term) read(ctx context.Context) error {
	if err := t.loadPools(ctx); err != nil {
		return err
	}
	t.machines = map[yr.Node]*machine{}
	for stored, err := range durable.All(ctx, t.cluster.Records, t.prefix()) {
		if err != nil {
			return err
		}
		m := newMachine(yr.Node(strings.TrimPrefix(stored.Key, t.prefix())), record{})
		if err := json.Unmarshal(stored.Value, &m.record); err != nil {
			return fmt.Errorf("read %s: %w", stored.Key, err)
		}
		if p := t.pools[m.Pool]; p != nil && m.State == starting { // the former leader's request may still be under way
			m.listedBy = time.Now().Add(p.ProviderTimeout + listDelay)
		}
		t.machines[m.name] = m
	}
	return nil
}

// save writes the machines that have changed, and makes their credentials valid or invalid with them.
func (t *term) save(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	unsaved := slices.DeleteFunc(slices.Collect(maps.Values(t.machines)), func(m *machine) bool { return !m.unsaved })
	for batch := range slices.Chunk(unsaved, saveBatch) {
		txn := durable.Txn{If: []durable.Condition{{Key: fenceKey, Revision: t.fence}}}
		for _, m := range batch {
			txn.Do = append(txn.Do, t.writesOf(m)...)
		}
		result, err := t.cluster.Records.Apply(ctx, txn)
		if err != nil {
			return err
		}
		if !result.OK {
			return errDeposed
		}
		for _, m := range batch {
			m.unsaved = false
			if m.State == gone {
				delete(t.machines, m.name)
			}
		}
	}
	return nil
}

func (t *term) writesOf(m *machine) []durable.Write {
	write := durable.Write{Key: t.prefix() + string(m.name), Delete: m.State == gone}
	if !write.Delete {
		write.Value, _ = json.Marshal(m.record) // it has only texts, numbers and a present time
	}
	if p := t.pools[m.Pool]; m.State == starting {
		return []durable.Write{write, credential.Allow(m.name, p.QueueTimeout+p.StartTimeout)}
	}
	if m.State == gone {
		return []durable.Write{write, credential.Revoke(m.name), credential.Departure{KeyIsErased: true}.Write(m.name)}
	}
	return []durable.Write{write, credential.Revoke(m.name)}
}
