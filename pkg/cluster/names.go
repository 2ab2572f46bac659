package cluster

import (
	"context"

	"yr/pkg/yr"
)

// Names keeps which named instances exist. A name is unique within (tenant,
// namespace); what it is bound to is an opaque record of its owner.
type Names struct {
	kv     KV
	keys   keyspace
	leader *Leader
}

// Claim binds a name if it is free. Otherwise it returns what the name is bound
// to, and claimed is false.
func (n *Names) Claim(ctx context.Context, tenant yr.Tenant, namespace, name string, record []byte) (existing []byte, claimed bool, err error) {
	if err := checkName(namespace, name); err != nil {
		return nil, false, err
	}
	if err := checkSize("the record of a name", record); err != nil {
		return nil, false, err
	}
	key := n.keys.name(tenant, namespace, name)
	outcome, err := n.leader.Commit(ctx, []Condition{{Key: key}}, []Write{{Key: key, Value: seal(record)}})
	if err != nil || outcome.OK {
		return nil, outcome.OK, err
	}
	existing, err = unseal(key, outcome.Current[0].Value)
	return existing, false, err
}

// Replace binds a name to another record if it is bound to old, and reports whether
// it was.
func (n *Names) Replace(ctx context.Context, tenant yr.Tenant, namespace, name string, old, record []byte) (bool, error) {
	if err := checkName(namespace, name); err != nil {
		return false, err
	}
	if err := checkSize("the record of a name", record); err != nil {
		return false, err
	}
	key := n.keys.name(tenant, namespace, name)
	outcome, err := n.leader.Commit(ctx, []Condition{{Key: key, Value: seal(old)}}, []Write{{Key: key, Value: seal(record)}})
	return outcome.OK, err
}

// Find returns what a name is bound to.
func (n *Names) Find(ctx context.Context, tenant yr.Tenant, namespace, name string) (record []byte, ok bool, err error) {
	if err := checkName(namespace, name); err != nil {
		return nil, false, err
	}
	entry, ok, err := n.kv.Get(ctx, n.keys.name(tenant, namespace, name))
	if err != nil || !ok {
		return nil, false, err
	}
	record, err = unseal(entry.Key, entry.Value)
	return record, err == nil, err
}

// Drop frees a name if it is still bound to record. A name that is free, or
// bound to something else by now, is left alone: that is not an error.
func (n *Names) Drop(ctx context.Context, tenant yr.Tenant, namespace, name string, record []byte) error {
	if err := checkName(namespace, name); err != nil {
		return err
	}
	key := n.keys.name(tenant, namespace, name)
	_, err := n.leader.Commit(ctx, []Condition{{Key: key, Value: seal(record)}}, []Write{{Key: key, Delete: true}})
	return err
}

func checkName(namespace, name string) error {
	if name == "" {
		return yr.E("name", yr.ParamInvalid, "a named instance needs a name that is not empty")
	}
	if len(name) > MaxName {
		return yr.E("name", yr.ParamInvalid, "the name has %d bytes, at most %d are allowed", len(name), MaxName)
	}
	if len(namespace) > MaxName {
		return yr.E("name", yr.ParamInvalid, "the namespace has %d bytes, at most %d are allowed", len(namespace), MaxName)
	}
	return nil
}
