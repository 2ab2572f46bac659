package capacity_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"yr/agent/capacity"
	"yr/agent/groups"
	"yr/pkg/quota"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler/fair"
)

const modelCores = 16

// model applies random operations to a ledger, and keeps its own record of what they have reserved.
type model struct {
	*node
	random    *rand.Rand
	instances []*worker
	bundles   []modelBundle
	promises  map[yr.ID]*wirepb.Options
}

type modelBundle struct {
	groups.Bundle
	account string
	need    yr.Resources
}

func (m *model) options() *wirepb.Options {
	return &wirepb.Options{
		Account: fmt.Sprint("account-", m.random.IntN(3)), Cpu: float64(1 + m.random.IntN(3)),
		CustomResources: map[string]float64{anyGPU: []float64{0, 0.25, 0.5, 1, 2}[m.random.IntN(5)]},
	}
}

func (m *model) startInstance() {
	o := m.options()
	w := m.instance(fair.Owner{Account: o.GetAccount()}, o)
	if len(m.bundles) > 0 && m.random.IntN(2) == 0 {
		w.Bundle = m.bundles[m.random.IntN(len(m.bundles))].Bundle
	}
	if m.Acquire(&w.Claim) == nil || m.random.IntN(4) == 0 && m.Overcommit(&w.Claim) {
		m.instances = append(m.instances, w)
	}
}

func (m *model) changeInstance() {
	if len(m.instances) == 0 {
		return
	}
	switch w := m.instances[m.random.IntN(len(m.instances))]; m.random.IntN(4) {
	case 0:
		m.LendCPU(&w.Claim)
	case 1:
		m.ReclaimCPU(&w.Claim)
	case 2:
		w.Evict(yr.OK, "")
	default:
		m.release(func(other *worker) bool { return other == w })
	}
}

func (m *model) release(matches func(*worker) bool) {
	for _, w := range m.instances {
		if matches(w) {
			m.Release(&w.Claim)
		}
	}
	m.instances = slices.DeleteFunc(m.instances, matches)
}

func (m *model) reserveBundle() {
	o := m.options()
	b := modelBundle{groups.Bundle{Group: yr.NewID()}, o.GetAccount(), capacity.NeedOf(o)}
	if m.ReserveBundle(b.Bundle, fair.Owner{Account: b.account}, b.need) == nil {
		m.bundles = append(m.bundles, b)
	}
}

func (m *model) releaseBundle() {
	if len(m.bundles) > 0 {
		b := m.bundles[0].Bundle
		m.EndBundle(b)
		m.release(func(w *worker) bool { return w.Bundle == b })
		m.ReleaseBundle(b)
		m.bundles = m.bundles[1:]
	}
}

func (m *model) promise() {
	o := m.options()
	placement, err := m.Place(m.t.Context(), "", o)
	require.NoError(m.t, err)
	if placement.Waits == "" {
		m.promises[placement.ID] = o
	}
}

func (m *model) releasePromises() {
	for id := range m.promises {
		m.ReleasePromise(id)
	}
	clear(m.promises)
}

// startPool adds short work of another tenant, whose pools hand workers over to each other.
func (m *model) startPool() {
	o := m.options()
	owner := fair.Owner{Tenant: "pools", Account: o.GetAccount()}
	o.Account = ""
	m.poolWith(owner, o, 10)
}

// crash replaces the ledger. Instances and bundles come back in a random order.
func (m *model) crash() {
	var returns []func()
	for _, w := range m.instances {
		assignment := &wirepb.WorkerAssignment{}
		m.Record(&w.Claim, assignment)
		w.stopped = false
		returns = append(returns, func() {
			before := w.Plan().Devices
			w.pool.n = m.node
			m.Restore(&w.Claim, assignment)
			require.Equal(m.t, before, w.Plan().Devices)
		})
	}
	for _, b := range m.bundles {
		returns = append(returns, func() { require.NoError(m.t, m.ReserveBundle(b.Bundle, fair.Owner{Account: b.account}, b.need)) })
	}
	clear(m.promises)
	m.node = newNode(m.t, modelCores, nil)
	m.loop.BeginRecovery()
	for _, i := range m.random.Perm(len(returns)) {
		returns[i]()
	}
	m.loop.EndRecovery(m.EndRecovery)
}

// verify compares the shares, the quota and the devices with the model's record.
func (m *model) verify() {
	require.NoError(m.t, m.Check())
	devices := map[int]yr.Milli{}
	for _, w := range slices.Concat(m.instances, m.workers) {
		var total yr.Milli
		for _, d := range w.Plan().DeviceShares() {
			devices[d.ID], total = devices[d.ID]+d.Free, total+d.Free
			require.LessOrEqual(m.t, devices[d.ID], yr.Amount(1), "GPU %d", d.ID)
		}
		require.Equal(m.t, w.Need[anyGPU], total)
	}
	wantCPU, wantUse := map[string]float64{}, quota.Use{}
	for _, w := range m.instances {
		if !w.stopped {
			wantUse[quota.Instances]++
		}
		if !w.stopped && !w.InGroup() {
			wantCPU[w.Account] += w.Options.GetCpu()
			wantUse.Add(quota.Use{quota.GPUs: w.Need[anyGPU].Float()}, 1)
		}
	}
	for _, b := range m.bundles {
		wantCPU[b.account] += b.need[yr.CPU].Float()
		wantUse.Add(quota.Use{quota.GPUs: b.need[anyGPU].Float()}, 1)
	}
	for cpu := range maps.Values(wantCPU) {
		wantUse[quota.CPU] += cpu
	}
	maps.DeleteFunc(wantUse, func(_ string, amount float64) bool { return amount == 0 })
	for _, o := range m.promises {
		wantCPU[o.GetAccount()] += o.GetCpu()
	}
	cpu, use := map[string]float64{}, quota.Use{}
	for _, h := range m.Holders() {
		if h.Tenant == "" {
			cpu[h.Account] = h.Resources[yr.CPU]
		}
	}
	for _, w := range m.QuotaUse() {
		if w.Tenant == "" {
			use.Add(w.Use, 1)
		}
	}
	require.Equal(m.t, wantCPU, cpu)
	require.Equal(m.t, wantUse, use)
}

func TestSharesQuotasAndDevicesFollowFromTheReservations(t *testing.T) {
	for seed := range uint64(30) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // no promise expires by itself
				m := &model{node: newNode(t, modelCores, nil), random: rand.New(rand.NewPCG(seed, 0)), promises: map[yr.ID]*wirepb.Options{}}
				operations := []func(){
					m.startInstance, m.startInstance, m.changeInstance, m.changeInstance, m.changeInstance,
					m.reserveBundle, m.releaseBundle, m.promise, m.releasePromises, m.startPool, func() { m.run(1) },
				}
				for step := range 150 {
					if step%40 == 39 {
						m.crash()
					}
					operations[m.random.IntN(len(operations))]()
					m.verify()
				}
				for len(m.bundles) > 0 {
					m.releaseBundle()
				}
				m.release(func(*worker) bool { return true })
				m.releasePromises()
				m.run(100)
				for _, w := range m.workers {
					m.Release(&w.Claim)
				}
				require.Empty(t, m.Holders())
				require.Equal(t, newNode(t, modelCores, nil).Report(), m.Report(), "the node is empty again")
			})
		})
	}
}
