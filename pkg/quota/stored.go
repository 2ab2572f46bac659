package quota

// Quotas and suspensions that an administrator sets while the cluster runs. They replace the amounts of the quota files.

import (
	"slices"
	"strings"

	"yr/pkg/tenants"
	"yr/pkg/yr"
)

// Apply takes the tenants' records.
func (l *Ledger) Apply(records map[yr.Tenant]tenants.Record) {
	l.update(func() { l.decided = records })
}

// Limited returns the tenants that have a quota or are suspended.
func (l *Ledger) Limited() (all []yr.Tenant) {
	for tenant := range *l.snapshot.Load() {
		all = append(all, tenant)
	}
	return all
}

func (p snapshot) override(records map[yr.Tenant]tenants.Record) {
	for tenant, record := range records {
		if p[tenant] == nil {
			p[tenant] = &account{limits: unlimited}
		}
		p[tenant].suspended = record.Suspended
		for i, name := range names {
			if amount, isSet := record.Quota[name]; isSet {
				p[tenant].limits[i] = amount
			}
		}
	}
}

// CheckAmount fails unless a quota of that name can have that amount.
func CheckAmount(name string, amount float64) error {
	const op, maxAmount = "set a quota", 1e12
	if !slices.Contains(names[:], name) {
		return yr.E(op, yr.ParamInvalid, "there is no quota %.40q; use one of %s", name, strings.Join(names[:], ", "))
	}
	if isWhole := amount == float64(int64(amount)); !isWhole || amount < -1 || amount > maxAmount {
		return yr.E(op, yr.ParamInvalid, "%s=%v is not a whole number from -1 to 10^12", name, amount)
	}
	return nil
}

// ByName returns the amounts that are set.
func (l Limits) ByName() map[string]float64 {
	amounts := map[string]float64{}
	for i, name := range names {
		if l[i] >= 0 {
			amounts[name] = l[i]
		}
	}
	return amounts
}
