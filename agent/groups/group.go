package groups

import (
	"slices"
	"strconv"
	"time"

	"yr/pkg/wire"
	"yr/pkg/wire/wirepb"
	"yr/pkg/yr"
	"yr/scheduler"
)

// group is a resource group that this node owns.
type group struct {
	id          yr.ID // stands for the group in the names of its resources; its own name may be used again
	key         Key
	job         Job
	strategy    scheduler.Strategy
	bundles     []bundleState
	state       state
	reason      string // what a pending group waits for
	failure     error  // set if the group has failed
	since       time.Time
	expires     time.Time // the deadline for reserving all bundles; zero if there is none
	waiters     []reply   // requests that wait for the creation
	record      []byte    // what the registry holds for its name; nil: it is being claimed
	placing     bool      // a placement request is in flight
	retryAt     time.Time // the earliest time of the next placement request
	wasComplete bool      // all bundles were reserved once, so losing one does not release the others
	waitForNode bool      // see wirepb.ResourceGroup
	stored      bool      // it is detached, and its record has been written
}

// bundleState is the owner's state of a bundle.
type bundleState struct {
	need   yr.Resources
	node   yr.Node // where it is, or is being reserved; "": nowhere yet
	ip     string
	held   bool // the node has confirmed the reservation
	pinned bool // see Pin

	retryAt time.Time // set when the node refuses a worker
}

type state uint32

const (
	pending state = iota
	created
	failed
)

func (s state) String() string { return [...]string{"pending", "created", "failed"}[s] }

func (g *group) label() string { return `"` + g.key.Name + `"` }

// create begins a group; the answer comes when all of its bundles are reserved.
func (t *Table) create(from reply, j Job, m *wirepb.ResourceGroup, timeout time.Duration) error {
	if j == nil {
		return yr.E("create resource group", yr.ParamInvalid, "a node makes no groups for another one")
	}
	if m.GetDetached() {
		j, timeout = DetachedJob{j.Account()}, 0
	}
	g, err := parseGroup(j, m)
	if err == nil && m.GetDetached() {
		err = t.checkDetached(g)
	}
	if err != nil {
		return err
	}
	op := "create resource group " + g.label()
	if j.Ended() {
		return yr.E(op, yr.ScheduleCancelled, "its job has ended")
	}
	if old := t.groups[g.key]; old != nil && old.state != failed {
		if len(m.GetId()) == 0 || string(m.GetId()) != string(old.id[:]) {
			return yr.E(op, yr.InstanceDuplicated, "there is one of that name already; remove it, or choose another name")
		}
		old.waiters = append(old.waiters, from) // a retry after a broken connection
		t.notifyWaiters(old)
		return nil
	}
	made := hasNodes(m) && !m.GetDetached()
	if made && !t.host.Recovering() {
		return yr.E(op, yr.ScheduleCancelled, "it has ended while the connection was broken")
	}
	g.since, g.waiters = t.host.Now(), []reply{from}
	if timeout > 0 {
		g.expires = g.since.Add(timeout)
	}
	t.groups[g.key] = g
	if g.id.IsZero() {
		g.id = t.opt.Tag.NewID()
	}
	if made {
		t.restore(g, m)
	}
	t.claim(g)
	return nil
}

func hasNodes(m *wirepb.ResourceGroup) bool {
	return slices.ContainsFunc(m.GetBundles(), func(b *wirepb.Bundle) bool { return b.GetNode() != "" })
}

// parseGroup validates a creation request and returns the new group.
func parseGroup(j Job, m *wirepb.ResourceGroup) (*group, error) {
	name := m.GetName()
	if err := checkName("create resource group", name); err != nil {
		return nil, err
	}
	if n := len(m.GetBundles()); n == 0 || n > maxBundles {
		return nil, yr.E("create resource group "+name, yr.ParamInvalid, "it has %d bundles; there can be 1 to %d", n, maxBundles)
	}
	g := &group{key: Key{j.Tenant(), name}, job: j, strategy: scheduler.Strategy(m.GetStrategy())}
	g.waitForNode = m.GetWaitForNode()
	for _, b := range m.GetBundles() {
		need := make(yr.Resources, len(b.GetResources()))
		for k, v := range b.GetResources() {
			if v != 0 {
				need[k] = yr.Amount(v)
			}
		}
		g.bundles = append(g.bundles, bundleState{need: need})
	}
	if len(m.GetId()) > 0 {
		id, err := yr.ParseID(string(m.GetId()))
		if err != nil {
			return nil, yr.Wrap("create resource group "+name, yr.ParamInvalid, err)
		}
		g.id = id
	}
	return g, nil
}

// checkName refuses the two names that openYuanrong has for no group at all.
func checkName(op, name string) error {
	if name == "" || name == "primary" {
		return yr.E(op, yr.ParamInvalid, "invalid resource group name, name: %s, please set the name other than primary or empty.", name)
	}
	return nil
}

// restore reserves a group's bundles on the nodes that had them before a restart. Their workers reconnect by themselves.
func (t *Table) restore(g *group, m *wirepb.ResourceGroup) {
	g.wasComplete = true
	for i, b := range m.GetBundles() {
		g.bundles[i].node = yr.Node(b.GetNode())
	}
	for i := range g.bundles {
		if g.bundles[i].node != "" {
			t.reserveAt(g, i, yr.ID{})
		}
	}
}

// claim registers the group's name, which is unique in the cluster.
func (t *Table) claim(g *group) {
	if g.state == pending {
		g.reason = "its name is being claimed"
	}
	t.host.Claim(g.key, g.id, len(g.bundles), func(record []byte, holder yr.Node, err error) {
		op := "create resource group " + g.label()
		switch {
		case err != nil && g.stored: // no creator would try again
			t.host.After(retryInterval, func() { t.store(g, func() { t.claim(g) }) })
		case err == nil && holder != "":
			t.fail(g, yr.E(op, yr.InstanceDuplicated, "there is one of that name already, made on node %s; remove it, or choose another name", holder))
			t.disown(g) // another group has the name
		case err != nil:
			t.fail(g, yr.Wrap(op, yr.Internal, err))
		case t.groups[g.key] != g: // it was removed meanwhile
			t.host.Drop(g.key, record)
		case isDetached(g.job) && !g.stored:
			g.record = record
			t.storeNew(g)
		default:
			g.record = record
			t.place(g)
		}
	})
}

// Place retries the placement of pending groups, and fails those whose deadline has passed.
func (t *Table) Place() {
	if len(t.groups) == 0 || t.host.Recovering() {
		return
	}
	now := t.host.Now()
	if now.Sub(t.retriesSince) >= retryInterval {
		t.retries, t.retriesSince = 0, now
	}
	var due []*group
	for _, g := range t.groups {
		if g.state != pending {
			continue
		}
		if !g.expires.IsZero() && t.host.Now().After(g.expires) {
			t.fail(g, yr.E("create resource group "+g.label(), yr.GroupFailed,
				"its bundles could not all be reserved within %s: %s", g.expires.Sub(g.since).Round(time.Millisecond), g.reason))
			continue
		}
		if t.retries < maxRetries && t.mayPlace(g) {
			due = append(due, g)
		}
	}
	slices.SortFunc(due, func(a, b *group) int { return a.retryAt.Compare(b.retryAt) })
	for _, g := range due {
		if t.retries >= maxRetries {
			return
		}
		t.retries++
		t.place(g)
	}
}

// Unplaced reports whether a group of this node has bundles that wait for a node.
func (t *Table) Unplaced(k Key, id yr.ID) bool {
	g := t.groups[k]
	return g != nil && g.id == id && g.state == pending && len(g.missing()) > 0
}

// Unmet returns the bundles that wait for nodes, by group.
func (t *Table) Unmet() (list []scheduler.Demand) {
	for _, g := range t.groups {
		if t.Unplaced(g.key, g.id) {
			list = append(list, scheduler.Demand{
				Kind: scheduler.KindGroup, Name: g.key.Name, Shape: t.placementRequest(g, g.missing()),
				Count: 1, Waiting: 1, Age: t.host.Now().Sub(g.since),
			})
		}
	}
	return list
}

// Retry places an unplaced group without delay.
func (t *Table) Retry(k Key) {
	g := t.groups[k]
	g.retryAt = time.Time{}
	t.place(g)
}

func (t *Table) mayPlace(g *group) bool {
	isRegistered := g.record != nil && (g.stored || !isDetached(g.job))
	return isRegistered && !g.placing && !t.host.Recovering() && !t.host.Now().Before(g.retryAt) && t.Unplaced(g.key, g.id)
}

// place requests a placement for the bundles that have no node.
func (t *Table) place(g *group) {
	if !t.mayPlace(g) {
		return
	}
	missing := g.missing()
	query := t.placementRequest(g, missing)
	g.placing = true
	request := Request{Group: query, Key: g.key, ID: g.id, Owner: g.job.Account()}
	for _, i := range missing {
		request.Indexes = append(request.Indexes, uint32(i)) //nolint:gosec // below maxBundles
	}
	t.opt.Capacity.PlaceGroup(request, func(plan scheduler.GroupPlan, err error) {
		g.placing = false
		if err != nil {
			plan = scheduler.GroupPlan{Verdict: scheduler.Wait, Reason: "the leader could not be asked for room: " + yr.Reason(err)}
		}
		if t.groups[g.key] == g && g.state == pending {
			t.applyPlan(g, missing, query, plan)
		}
	})
}

// missing are the bundles that have no node.
func (g *group) missing() (list []int) {
	for i := range g.bundles {
		if g.bundles[i].node == "" {
			list = append(list, i)
		}
	}
	return list
}

// placementRequest builds the placement request for the missing bundles. STRICT_SPREAD excludes the nodes of the other bundles.
func (t *Table) placementRequest(g *group, missing []int) scheduler.Group {
	q := scheduler.Group{Strategy: g.strategy}
	var rules []scheduler.Affinity
	if g.strategy == scheduler.StrictSpread && len(missing) < len(g.bundles) {
		var taken []string
		for i := range g.bundles {
			if n := g.bundles[i].node; n != "" {
				taken = append(taken, string(n))
			}
		}
		rules = []scheduler.Affinity{{Kind: scheduler.OfNode, Type: scheduler.Required, Conditions: []scheduler.Condition{
			{Label: "NODE_ID", Op: scheduler.NotIn, Values: taken},
		}}}
	}
	for _, i := range missing {
		q.Bundles = append(q.Bundles, scheduler.Request{ID: t.opt.Tag.NewID(), Need: g.bundles[i].need, Tenant: g.key.Tenant, Affinities: rules})
	}
	return q
}

// applyPlan asks every node of a plan to reserve its part.
func (t *Table) applyPlan(g *group, missing []int, query scheduler.Group, plan scheduler.GroupPlan) {
	if mayWait := g.stored || g.waitForNode && plan.Code == yr.ResourceConfigError; mayWait && plan.Verdict == scheduler.Never {
		plan.Verdict = scheduler.Wait
	}
	switch plan.Verdict {
	case scheduler.Never:
		t.fail(g, yr.E("create resource group "+g.label(), plan.Code, "%s", plan.Reason))
		return
	case scheduler.Wait:
		g.reason, g.retryAt = plan.Reason, t.host.Now().Add(retryInterval)
		return
	case scheduler.Placed:
	}
	t.retries = max(0, t.retries-1) // the next group may fit too
	g.reason = "its bundles are being reserved"
	for k, i := range missing {
		g.bundles[i].node = plan.Bundles[k].Node
	}
	g.placing = true
	t.store(g, func() {
		g.placing = false
		for k, i := range missing {
			if t.groups[g.key] == g && g.bundles[i].node != "" { // a refusal releases all bundles
				t.reserveAt(g, i, query.Bundles[k].ID)
			}
		}
	})
}

// reserveAt asks a node to reserve one bundle.
func (t *Table) reserveAt(g *group, i int, request yr.ID) {
	b := &g.bundles[i]
	node := b.node
	if node == t.opt.Node {
		err := t.reserve(&reservation{key: Bundle{g.id, i}, name: g.key.Name, job: g.job}, b.need)
		t.opt.Capacity.Confirm(request)
		t.onReserved(g, i, node, t.opt.NodeIP, err)
		return
	}
	m := &wirepb.Reserve{Group: g.id[:], Name: g.key.Name, Bundle: uint32(i), Need: b.need.Thousandths(), Request: request[:]} //nolint:gosec // below maxBundles
	t.host.Reserve(node, g.job, m, func(answer *wirepb.Reserved, err error) {
		if code := yr.Code(answer.GetStatus().GetCode()); err == nil && code != yr.OK {
			err = yr.E("reserve", code, "%s", answer.GetStatus().GetMessage())
		}
		t.onReserved(g, i, node, answer.GetNodeIp(), err)
	})
}

// onReserved handles the result of a reservation.
func (t *Table) onReserved(g *group, i int, node yr.Node, ip string, err error) {
	b := &g.bundles[i]
	if t.groups[g.key] != g || b.node != node || b.held {
		return
	}
	if err != nil {
		g.retryAt = t.host.Now().Add(retryInterval)
		if g.wasComplete { // work in the other bundles continues
			t.unreserve(g, i, "its group looks for room elsewhere")
			t.lost(g, i, yr.Reason(err))
			return
		}
		t.rollBack(g, yr.Reason(err))
		return
	}
	b.ip, b.held, b.retryAt = ip, true, time.Time{} // a refusal by its previous node says nothing of this one
	if slices.ContainsFunc(g.bundles, func(b bundleState) bool { return !b.held }) {
		return
	}
	g.state, g.wasComplete, g.reason, g.expires = created, true, "", time.Time{}
	t.notifyWaiters(g)
	t.host.Changed() // wakes the work that waits for the group
}

// rollBack releases the bundles of an incomplete group. Otherwise two groups could each hold what the other needs.
func (t *Table) rollBack(g *group, why string) {
	g.reason = why
	for i := range g.bundles {
		t.unreserve(g, i, "not all bundles of its group found room")
	}
	t.store(g, func() {})
}

// unreserve releases a bundle, or cancels its pending reservation.
func (t *Table) unreserve(g *group, i int, why string) {
	b := &g.bundles[i]
	node := b.node
	b.node, b.ip, b.held, b.pinned = "", "", false, false
	switch node {
	case "":
	case t.opt.Node:
		if v := t.reserved[Bundle{g.id, i}]; v != nil {
			t.end(v, why)
		}
	default:
		t.host.Tell(node, wire.Unreserve, &wirepb.Unreserve{Group: g.id[:], Bundle: uint32(i), Reason: why}) //nolint:gosec // below maxBundles
	}
}

// lost places a bundle again after its node has died or begun to drain.
func (t *Table) lost(g *group, i int, why string) {
	b := &g.bundles[i]
	b.node, b.ip, b.held, b.pinned = "", "", false, false
	if g.state == created {
		g.state, g.since = pending, t.host.Now()
	}
	g.reason = "bundle " + strconv.Itoa(i) + " is to be reserved anew: " + why
	t.store(g, func() {})
	t.host.Changed()
}

// fail marks a group as failed. Work that names the group gets the cause, until the job ends or the name is reused.
func (t *Table) fail(g *group, cause error) {
	if g.state == failed {
		return
	}
	if isDetached(g.job) { // no end of a job would remove it
		t.disown(g)
		t.discard(g)
	}
	t.clear(g, yr.Reason(cause))
	g.state, g.failure, g.reason = failed, cause, yr.Reason(cause)
	t.notifyWaiters(g)
	t.host.Changed()
}

// remove ends a group and whatever runs in it.
func (t *Table) remove(g *group, why string) {
	if t.groups[g.key] != g {
		return
	}
	delete(t.groups, g.key)
	cause := yr.E("resource group "+g.label(), yr.ScheduleCancelled, "%s", why)
	if g.state != failed {
		g.state, g.failure = failed, cause
	}
	t.notifyWaiters(g)
	t.host.EndGroup(g.key, why)
	t.clear(g, why)
}

// clear releases a group's bundles and its name.
func (t *Table) clear(g *group, why string) {
	for i := range g.bundles {
		t.unreserve(g, i, why)
	}
	if record := g.record; record != nil {
		g.record = nil
		t.host.Drop(g.key, record)
	}
}

// EndGroupsOf ends the groups of a job that is over.
func (t *Table) EndGroupsOf(j Job, why string) {
	for _, g := range t.groups {
		if g.job == j {
			t.remove(g, why)
		}
	}
}

// HasPending reports whether a group waits to be placed.
func (t *Table) HasPending() bool {
	for _, g := range t.groups {
		if g.state == pending {
			return true
		}
	}
	return false
}
