//go:build long

package operator

// The procedures. Each takes its commands from the manual, and checks that a success means what it says.

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
	"yr/pkg/yr"
	"yr/workloads/appspec"
)

type procedure struct {
	name      string
	isDue     func(*life) bool // whether the manual allows it now
	run       func(*life)
	lines     int  // about how many commands it has, of which a failure meets one
	stopsAll  bool // the cluster is down meanwhile
	isRolling bool // no request to a service may fail, unless a machine does
}

func always(*life) bool { return true }

var procedures = []procedure{
	{name: "upgrade", isDue: func(l *life) bool { return !l.isCurrent() }, run: (*life).upgrade, lines: 8, isRolling: true},
	{name: "go back", isDue: (*life).mayGoBack, run: (*life).goBack, lines: 8, isRolling: true},
	{name: "go back by a restore", isDue: (*life).mayRestoreOlder, run: (*life).restoreOlder, lines: 6, stopsAll: true},
	{name: "raise the edition", isDue: func(l *life) bool { return l.nextEdition() != "" }, run: (*life).raiseEdition, lines: 2},
	{name: "turn TLS on", isDue: func(l *life) bool { return l.edition != "" && !l.hasTLS }, run: (*life).turnTLSOn, lines: 4, stopsAll: true},
	{name: "drain", isDue: (*life).isCurrent, run: (*life).drain, lines: 2, isRolling: true},
	{name: "replace a master", isDue: (*life).isCurrent, run: (*life).replaceMaster, lines: 3},
	{name: "change one address", isDue: (*life).isCurrent, run: (*life).changeAddress, lines: 4},
	{name: "change all addresses", isDue: (*life).isCurrent, run: (*life).changeAddresses, lines: 9, stopsAll: true},
	{name: "rotate", isDue: always, run: (*life).rotate, lines: 1, isRolling: true},
	{name: "back up", isDue: always, run: (*life).backUp, lines: 1, isRolling: true},
	{name: "restore", isDue: func(l *life) bool { return l.saved != nil && l.isCurrent() }, run: (*life).restore, lines: 6, stopsAll: true},
	{name: "remove a tenant", isDue: (*life).isCurrent, run: (*life).removeTenant, lines: 1},
}

func (l *life) upgrade() { l.changeVersion(l.current) }
func (l *life) goBack()  { l.changeVersion(l.released) }

func (l *life) mayGoBack() bool { return l.countWith(l.current) > 0 && l.edition != edition.Newest }

// changeVersion gives members another binary, one at a time. It sometimes leaves the last ones for later.
func (l *life) changeVersion(binary string) {
	due := l.having(func(m *machine) bool { return m.role != unused && m.Binary != binary })
	l.rand.Shuffle(len(due), func(i, j int) { due[i], due[j] = due[j], due[i] })
	if l.rand.IntN(4) == 0 {
		due = due[:1+l.rand.IntN(len(due))]
	}
	for _, m := range due {
		l.restartDrained(m, func() { m.Binary = binary })
	}
}

// restartDrained follows the steps of an upgrade for one machine, and calls change while it is stopped.
func (l *life) restartDrained(m *machine, change func()) {
	l.roles["m1"], l.roles["m2"] = m, pick(l, slices.DeleteFunc(l.running(), func(other *machine) bool { return other == m }))
	if l.roles["m2"].Binary == l.released {
		l.moveSitesOff(m) // an upgrade step of the changelog
	}
	steps := l.block("upgrading.md", "Upgrade a cluster", 0)
	l.follow(steps[0])
	l.checkEmpty(m)
	l.follow(steps[1:]...)
	change()
	l.followWithUsualStarts(l.block("upgrading.md", "Upgrade a cluster", 1), "")
}

func (l *life) moveSitesOff(m *machine) {
	for name := range l.tenants {
		if l.siteNode(name) == m.node() {
			l.mustAsk(l.roles["m2"], "apps", "relocate", "site", "--tenant", name, "--to", l.roles["m2"].node())
		}
	}
}

func (l *life) siteNode(tenant string) string {
	var view appspec.View
	l.eventuallyJSON(&view, "apps", "show", "site", "--tenant", tenant)
	return string(view.Release.LastingNode)
}

// streamNodes returns the node of each tenant's durable stream.
func (l *life) streamNodes() map[string]string {
	var views []yr.StreamView
	l.eventuallyJSON(&views, "list", "streams")
	nodes := map[string]string{}
	for _, v := range views {
		if v.Name == durableStream {
			nodes[string(v.Tenant)] = string(v.Node)
		}
	}
	return nodes
}

func (l *life) checkEmpty(m *machine) {
	for name := range l.tenants {
		require.NotEqual(l.t, m.node(), l.siteNode(name), "the drain has left the site of %s", name)
	}
	require.NotContains(l.t, slices.Collect(maps.Values(l.streamNodes())), m.node(), "the drain has left a durable stream")
}

func (l *life) drain() {
	m := pick(l, l.running())
	if siteMegabytes > 0 {
		m = l.having(func(m *machine) bool { return m.isRunning && m.node() == l.siteNode("shop") })[0]
	}
	l.roles["m1"], l.roles["m2"] = m, pick(l, l.running())
	l.follow(l.block("upgrading.md", "Upgrade a cluster", 0)[0])
	l.checkEmpty(m)
	l.follow(l.block("upgrading.md", "Upgrade a cluster", 1)[1])
}

func (l *life) nextEdition() edition.Edition {
	switch {
	case l.edition == "":
		return "0.5"
	case l.edition != edition.Newest && l.isCurrent():
		return edition.Newest
	}
	return ""
}

func (l *life) raiseEdition() {
	next := l.nextEdition()
	for _, line := range l.block("nodes.md", "The cluster's edition", 0) {
		l.follow(strings.ReplaceAll(line, string(edition.Newest), string(next)))
	}
	l.edition = next
	require.Contains(l.t, l.mustAsk(l.roles["m1"], "edition"), "has edition "+string(next))
}

func (l *life) turnTLSOn() {
	l.hasTLS = true
	l.followWithUsualStarts(l.block("nodes.md", "Turn TLS on", 0), "--tls")
}

// replaceMaster loses a master for good, with the lasting folders and the durable streams that it has.
func (l *life) replaceMaster() {
	gone, spare := l.roles["m3"], l.roles["spare"]
	l.moveSitesOff(gone)
	streams := l.streamNodes()
	l.client.close()
	l.powerOff(gone)
	gone.role, spare.Binary = unused, l.current
	l.giveToken(spare)
	hasFailure := l.failure != nil
	printed := l.follow(l.block("disaster-recovery.md", "A master is gone for good", 0)...)
	if !hasFailure {
		require.Contains(l.t, printed, "the cluster has 2 masters")
	}
	for name, node := range streams {
		if node == gone.node() {
			l.giveUpStream(name)
		}
	}
	require.NoError(l.t, os.RemoveAll(gone.data()))
	gone.resets++
}

// giveUpStream deletes a durable stream whose node is gone, if the cluster still knows it.
func (l *life) giveUpStream(tenant string) {
	l.eventually("the stream is given up", func() error {
		r := l.roles["m1"].ask("stream", "delete", durableStream, "--tenant", tenant)
		if r.Code != 0 && !strings.Contains(r.Err, "no such stream") {
			return fmt.Errorf("%s", r)
		}
		return nil
	})
	clear(l.tenants[tenant].stores[durableStream].acknowledged)
}

func (l *life) renumber(m *machine) {
	l.addresses++
	former := m.Host.Address
	require.NoError(l.t, m.Host.Renumber(fmt.Sprint("10.22.0.", 100+l.addresses)))
	require.NoError(l.t, l.computer.Lab.Heal())
	l.t.Logf("%s moves from %s to %s", m.node(), former, m.Host.Address)
	for _, other := range l.machines { // the operator corrects their configurations
		other.start = strings.ReplaceAll(strings.ReplaceAll(other.start, former+",", m.Host.Address+","), former+" ", m.Host.Address+" ")
	}
}

func (l *life) changeAddress() {
	m := pick(l, l.running())
	l.roles["m1"] = m
	l.follow("m1$ yr stop")
	l.renumber(m)
	l.followWithUsualStarts([]string{"m1$ yr start"}, "")
}

func (l *life) changeAddresses() {
	l.follow(l.block("disaster-recovery.md", "All masters have new addresses", 0)...)
	for _, m := range l.members() {
		l.renumber(m)
	}
	l.follow(l.block("disaster-recovery.md", "All masters have new addresses", 1)...)
}

// rotate leaves the old token in the files of the members' start commands, which the manual allows.
func (l *life) rotate() {
	l.follow(strings.TrimSuffix(l.block("security.md", "Replacing credentials", 0)[1], " --revoke-tokens"))
	former := l.token
	l.token = l.roles["m1"].StoredToken()
	require.NotEqual(l.t, former, l.token)
	for _, m := range l.running() {
		require.NotZero(l.t, m.ask("nodes", "--address", m.Bus(), "--token", former).Code, "%s accepts the old token", m.node())
		require.Equal(l.t, l.token, m.StoredToken(), "the token of %s", m.node())
	}
}

func (l *life) backUp() {
	l.client.mu.Lock()
	before := l.clone()
	l.client.mu.Unlock()
	l.follow(l.block("disaster-recovery.md", "Taking backups", 0)...)
	l.client.close()
	before.allowWritesOf(l.tenants) // the backup has some of the writes of its time
	before.lacksSettings = l.roles["m1"].Binary == l.released
	l.saved = &before
}

func (l *life) mayRestoreOlder() bool {
	return l.edition == edition.Newest && l.saved != nil && l.saved.edition != edition.Newest
}

func (l *life) restoreOlder() {
	l.follow(l.block("upgrading.md", "Go back to an older release", 0)...)
	for _, m := range l.machines {
		m.Binary = l.released
	}
	l.failure = nil // the faults of that release cannot be fixed any more
	l.restoreOntoMasters()
}

func (l *life) restore() {
	l.follow("a1 m1 m2 m3$ yr stop --no-handover")
	if l.token != l.saved.token || l.hasTLS != l.saved.hasTLS {
		l.follow("a1$ yr reset-node")
	}
	l.restoreOntoMasters()
}

// restoreOntoMasters begins with all nodes stopped.
func (l *life) restoreOntoMasters() {
	later := l.tenants
	l.state = l.saved.clone()
	l.allowWritesOf(later) // a node may have later files
	l.giveToken(l.members()...)
	lines := l.block("disaster-recovery.md", "Onto three masters", 0)
	if l.saved.lacksSettings || l.roles["m1"].Binary == l.released {
		lines[len(lines)-1] += ` -s 'values.backup.dir="/backup"' -s values.backup.interval_seconds=20`
	}
	l.follow(lines...)
	l.follow(l.block("production.md", "Start three masters", 2)[0])
	for name := range l.tenants {
		l.giveUpStream(name)
	}
}

// removeTenant gives the name to a successor, which must find nothing.
func (l *life) removeTenant() {
	l.client.close()
	removed := l.tenants["lab"]
	l.follow(l.block("security.md", "Tenants", 0)...)
	require.ErrorContains(l.t, l.client.write("lab", removed, secret), "status 401")
	l.addTenant("lab")
}

func (l *life) eventuallyJSON(into any, args ...string) {
	l.t.Helper()
	l.eventually(strings.Join(args, " "), func() error {
		r := l.running()[0].ask(append(args, "-o", "json")...)
		if r.Code != 0 {
			return fmt.Errorf("%s", r)
		}
		return json.Unmarshal([]byte(r.Out), into)
	})
}
