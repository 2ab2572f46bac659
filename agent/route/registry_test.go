package route_test

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"yr/agent/names"
	"yr/pkg/yr"
)

// memoryNames is a registry of one process; the real one is tested beside it, in master.
type memoryNames struct {
	mu      sync.Mutex
	records map[[3]string][]byte
}

// daemonsNames is the registry as one daemon reaches it: what that still wants to say when
// it has crashed is never heard.
type daemonsNames struct {
	names.Registry
	crashed    atomic.Bool
	claimDelay atomic.Int64 // a time.Duration
}

func (n *daemonsNames) Claim(ctx context.Context, tenant yr.Tenant, namespace, name string, record []byte) ([]byte, bool, error) {
	time.Sleep(time.Duration(n.claimDelay.Load()))
	return n.Registry.Claim(ctx, tenant, namespace, name, record)
}

func (n *daemonsNames) Drop(ctx context.Context, tenant yr.Tenant, namespace, name string, record []byte) error {
	if n.crashed.Load() {
		return errors.New("it has crashed")
	}
	return n.Registry.Drop(ctx, tenant, namespace, name, record)
}

func newNames() *memoryNames { return &memoryNames{records: map[[3]string][]byte{}} }

func (n *memoryNames) Claim(_ context.Context, tenant yr.Tenant, namespace, name string, record []byte) ([]byte, bool, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	key := [3]string{string(tenant), namespace, name}
	if old, ok := n.records[key]; ok {
		return old, false, nil
	}
	n.records[key] = record
	return record, true, nil
}

func (n *memoryNames) Replace(_ context.Context, tenant yr.Tenant, namespace, name string, old, record []byte) (bool, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	key := [3]string{string(tenant), namespace, name}
	same := bytes.Equal(n.records[key], old)
	if same {
		n.records[key] = record
	}
	return same, nil
}

func (n *memoryNames) Find(_ context.Context, tenant yr.Tenant, namespace, name string) ([]byte, bool, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	record, ok := n.records[[3]string{string(tenant), namespace, name}]
	return record, ok, nil
}

func (n *memoryNames) Drop(_ context.Context, tenant yr.Tenant, namespace, name string, record []byte) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	key := [3]string{string(tenant), namespace, name}
	if bytes.Equal(n.records[key], record) {
		delete(n.records, key)
	}
	return nil
}
