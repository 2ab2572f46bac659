package quota

// Quotas and suspensions that an administrator sets while the cluster runs. They replace the amounts of the quota files.

import (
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
		a := p.accountOf(tenant)
		a.suspended = record.Suspended
		for name, amount := range record.Quota {
			a.limits.set(name, amount)
		}
	}
}

// CheckAmount fails unless a quota of that name can have that amount.
func CheckAmount(name string, amount float64) error {
	const op, maxAmount = "set a quota", 1e12
	if err := checkName(name); err != nil {
		return yr.E(op, yr.ParamInvalid, "there is no quota %.40q; %v", name, err)
	}
	if isWhole := amount == float64(int64(amount)); !isWhole || amount < -1 || amount > maxAmount {
		return yr.E(op, yr.ParamInvalid, "%s=%v is not a whole number from -1 to 10^12", name, amount)
	}
	return nil
}
