package share

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/quota"
	"yr/pkg/yr"
)

// fill takes until a tenant is refused or has the whole capacity of 1000, and returns how much it got.
func fill(m *Meter, tenant yr.Tenant) (taken int) {
	for taken < 1000 && m.Take(tenant) == nil {
		taken++
	}
	return taken
}

func TestWhatTenantsGetOneAfterAnother(t *testing.T) {
	large := quota.Limits{quota.Jobs: 800}
	quotas := quota.New(quota.Options{Limits: map[yr.Tenant]quota.Limits{"large": large}})
	for name, row := range map[string]struct {
		byDefault bool
		tenants   []yr.Tenant
		want      []int
	}{
		"later tenants find room":            {true, []yr.Tenant{"a", "b", "c"}, []int{500, 375, 93}},
		"the default tenant has no share":    {true, []yr.Tenant{"", "a"}, []int{1000, 375}},
		"a quota replaces the share":         {true, []yr.Tenant{"large", "a"}, []int{800, 150}},
		"without the rule only quotas apply": {false, []yr.Tenant{"large", "a"}, []int{800, 1000}},
	} {
		m := (&Shares{Quotas: quotas, ByDefault: func() bool { return row.byDefault }}).Meter(quota.Jobs, Fixed(1000))
		for i, tenant := range row.tenants {
			require.Equal(t, row.want[i], fill(m, tenant), "%s: %s", name, tenant)
		}
	}
}

func TestATenantIsOverItsShareWhenOthersGrow(t *testing.T) {
	s := &Shares{ByDefault: func() bool { return true }}
	m := s.Meter(quota.Jobs, Fixed(1000))
	m.Add("lab", 500)
	m.Add("shop", 360)
	tenant, excess := m.FurthestOver()
	require.Equal(t, []any{yr.Tenant("lab"), int64(20)}, []any{tenant, excess})
	require.Equal(t, []yr.TenantShare{
		{Tenant: "lab", Quota: "max_jobs", Used: 500, Limit: 480, Reached: true},
		{Tenant: "shop", Quota: "max_jobs", Used: 360, Limit: 375},
	}, s.Views())
}

func TestEveryAmountOfThisPackageHasItsWording(t *testing.T) {
	for _, amount := range quota.ShareNames {
		require.Contains(t, wording, amount)
	}
}

func TestTheDefaultTenantGivesWayOnlyBesideOthers(t *testing.T) {
	m := (&Shares{ByDefault: func() bool { return true }}).Meter(quota.Jobs, Fixed(1000))
	m.Add("", 900)
	_, excess := m.FurthestOver()
	require.Zero(t, excess)
	m.Add("shop", 100)
	tenant, excess := m.FurthestOver()
	require.Equal(t, []any{yr.DefaultTenant, int64(800)}, []any{tenant, excess})
}
