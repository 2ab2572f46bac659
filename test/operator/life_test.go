//go:build long

package operator

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/gateway/httpapi"
	"yr/pkg/edition"
	"yr/pkg/yr"
	"yr/test/harness"
	"yr/test/harness/lab"
	"yr/test/harness/seeds"
)

const proceduresPerLife = 7

// siteMegabytes is the size of a site whose moves are measured. Drains then take its node, and clients write only files.
var siteMegabytes, _ = strconv.Atoi(os.Getenv("YR_SITE_MB"))

func TestMain(m *testing.M) {
	lab.Enter()
	m.Run()
}

func TestAnOperatorsLife(t *testing.T) {
	seeds.Run(t, 2, func(t *testing.T, seed uint64) {
		l := newLife(t, seed)
		l.found(pick(l, []string{l.released, l.current}))
		done := map[string]int{}
		for range proceduresPerLife {
			due := slices.DeleteFunc(slices.Clone(procedures), func(p procedure) bool { return !p.isDue(l) })
			p := slices.MinFunc([]procedure{pick(l, due), pick(l, due)}, func(a, b procedure) int {
				return cmp.Compare(done[a.name], done[b.name])
			})
			done[p.name]++
			l.perform(p, l.isCurrent() && p.name != "go back" && l.rand.IntN(2) == 0)
		}
	})
}

// TestEveryProcedureOnce has no failures. YR_PROCEDURES names others, with commas, and a ! after a name adds a failure.
func TestEveryProcedureOnce(t *testing.T) {
	const all = "upgrade,raise the edition,turn TLS on,go back,upgrade,back up,raise the edition,rotate,drain,replace a master," +
		"change one address,change all addresses,remove a tenant,go back by a restore,upgrade,back up,restore"
	l := newLife(t, seeds.One(t))
	names := strings.Split(cmp.Or(os.Getenv("YR_PROCEDURES"), all), ",")
	l.found(map[bool]string{true: l.released, false: l.current}[names[0] == "upgrade"])
	for _, name := range names {
		name, withFailure := strings.CutSuffix(name, "!")
		p := procedures[slices.IndexFunc(procedures, func(p procedure) bool { return p.name == name })]
		require.True(t, p.isDue(l), name)
		l.perform(p, withFailure)
		for name == "upgrade" && !l.isCurrent() {
			l.perform(p, false)
		}
	}
}

// found starts a cluster without an edition, so that its life can include both raises and TLS.
func (l *life) found(binary string) {
	for i, m := range l.machines {
		m.Binary, m.role = binary, []role{master, master, master, agent, unused}[i]
	}
	l.token, l.tenants = harness.Token, map[string]tenant{}
	l.giveToken(l.machines...)
	l.drawRoles()
	start := strings.Replace(l.block("production.md", "Start three masters", 0)[0], " --edition 0.6", "", 1)
	l.follow(start+" -s values.backup.interval_seconds=20", l.block("production.md", "Start three masters", 2)[0])
	l.addTenant("shop")
	l.addTenant("lab")
	l.checkAll()
}

// addTenant gives a tenant one of every kind of stored thing.
func (l *life) addTenant(name string) {
	m := l.running()[0]
	t := tenant{password: fmt.Sprint(name, l.rand.Int()), stores: map[string]contents{}}
	t.token = strings.TrimSpace(l.mustAsk(m, "token", "create", "--tenant", name, "--role", "developer"))
	l.mustAsk(m, "tenants", "quota", name, "max_cpu=20000")
	l.mustAsk(m, "secrets", "set", "PASSWORD="+t.password, "--app", "ledger", "--tenant", name)
	for _, application := range []string{"ledger", "site"} {
		l.mustAsk(m, "deploy", filepath.Join(harness.Root(), "test", "operator", "applications", application), "--tenant", name)
	}
	for _, store := range stores {
		t.stores[store] = contents{map[int]string{}, map[int]bool{}}
		require.NoError(l.t, l.client.write(name, t, store))
	}
	if siteMegabytes > 0 && name == "shop" {
		_, err := l.client.request(name, t, harness.JSON{"store": "ballast", "write": siteMegabytes})
		require.NoError(l.t, err)
	}
	l.tenants[name] = t
}

func (l *life) perform(p procedure, withFailure bool) {
	l.drawRoles()
	l.failure = nil
	if withFailure {
		after := time.Duration(l.rand.IntN(1<<l.rand.IntN(12))-10) * time.Millisecond // commands take from 10 ms to seconds
		l.failure = &failure{skip: l.rand.IntN(p.lines), after: after, isLocal: p.stopsAll}
	}
	l.t.Logf("=== %s; failure: %+v", p.name, l.failure)
	l.client.takeTally()
	if !p.stopsAll {
		l.client.resume()
	}
	p.run(l)
	l.client.close()
	l.failure = nil
	seen := l.client.takeTally()
	l.t.Logf("=== %s: the longest writes were %v", p.name, seen.longest)
	for store, errs := range seen.failures {
		l.t.Logf("%d requests for %s have failed, first: %v", len(errs), store, errs[0])
	}
	if p.isRolling && !withFailure {
		require.Empty(l.t, seen.failures[secret], "requests to a service with two instances")
	}
	l.checkAll()
}

func (l *life) eventually(what string, attempt func() error) {
	l.t.Helper()
	harness.Eventually(l.t, what, func() (bool, string) {
		err := attempt()
		return err == nil, fmt.Sprint(err)
	})
}

func (l *life) checkAll() {
	l.checkMembers()
	for _, name := range slices.Sorted(maps.Keys(l.tenants)) {
		for _, store := range stores {
			l.checkStore(name, store)
		}
		l.eventually("the secret", func() error { return l.client.write(name, l.tenants[name], secret) })
	}
	var views []httpapi.TenantView
	l.eventuallyJSON(&views, "tenants", "list")
	for _, v := range views {
		if v.Name != yr.DefaultTenant {
			require.Equal(l.t, map[string]float64{"max_cpu": 20000}, v.Quota, v.Name)
		}
	}
	require.NoError(l.t, l.computer.Check())
	if l.isCurrent() {
		l.checkDoctor(pick(l, l.running()))
	}
}

func (l *life) checkMembers() {
	var members, masters, voters []string
	for _, m := range l.members() {
		if members = append(members, m.node()); m.role == master {
			masters = append(masters, m.node())
		}
	}
	slices.Sort(members)
	l.eventually("all members are ready", func() error {
		var views []yr.NodeView
		l.eventuallyJSON(&views, "nodes")
		var ready []string
		for _, v := range views {
			if v.State.AcceptsWork() {
				ready = append(ready, string(v.ID))
			}
		}
		if slices.Sort(ready); !slices.Equal(ready, members) {
			return fmt.Errorf("%v are ready instead of %v", ready, members)
		}
		return nil
	})
	var views []httpapi.MasterView
	l.eventuallyJSON(&views, "masters", "list")
	for _, v := range views {
		voters = append(voters, string(v.Node))
	}
	require.ElementsMatch(l.t, masters, voters)
}

// checkStore tries again after an error, but not after a wrong answer. A stream may need a moment to deliver.
func (l *life) checkStore(name, store string) {
	t := l.tenants[name]
	l.eventually(store+" of tenant "+name, func() error {
		if err := l.client.write(name, t, store); err != nil {
			return err
		}
		err := l.client.check(name, t, store)
		if isStream := store == durableStream || store == "replicated"; errors.As(err, new(*wrongContents)) && !isStream {
			require.NoError(l.t, err)
		}
		return err
	})
}

// checkDoctor compares the doctor's problems with those that the test knows of.
func (l *life) checkDoctor(m *machine) {
	want := []string{"alerts"} // nothing reads the metrics
	if !l.hasTLS {
		want = append(want, "tls")
	}
	if !l.hasTLS || l.edition != edition.Newest {
		want = append(want, "upgrades") // the edition's rule for TLS is pending, or a newer edition has safer defaults
	}
	if l.edition == "" {
		want = append(want, "tokens") // requests from a node's own machine need none
	}
	slices.Sort(want)
	l.awaitProblems(m, want)
	if l.rand.IntN(4) > 0 {
		return
	}
	down := pick(l, l.having(func(other *machine) bool { return other.role == master && other != m }))
	l.powerOff(down)
	l.eventually("the doctor finds the missing master", func() error {
		if found, text := l.problems(m); !slices.Contains(found, "masters") {
			return errors.New(text)
		}
		return nil
	})
	l.restart(down)
	l.awaitProblems(m, want)
}

func (l *life) awaitProblems(m *machine, want []string) {
	l.eventually("the doctor's verdict on "+m.node(), func() error {
		found, text := l.problems(m)
		found = slices.DeleteFunc(found, func(check string) bool { return check == "limits" })
		if !slices.Equal(found, want) {
			return fmt.Errorf("it has problems with %v instead of %v:\n%s", found, want, text)
		}
		return nil
	})
}

// problems returns the names of the doctor's checks that fail, sorted, and their texts. "limits" depends on the machine.
func (l *life) problems(m *machine) (checks []string, text string) {
	var report struct {
		Findings []struct{ Check, Status, Found string }
	}
	r := m.ask("doctor", "--production", "-o", "json")
	require.NoError(l.t, json.Unmarshal([]byte(r.Out), &report), r)
	for _, f := range report.Findings {
		if f.Status == "problem" {
			checks, text = append(checks, f.Check), text+f.Check+": "+f.Found+"\n"
		}
	}
	require.Equal(l.t, len(checks) > 0, r.Code != 0, r)
	return slices.Compact(slices.Sorted(slices.Values(checks))), text
}
