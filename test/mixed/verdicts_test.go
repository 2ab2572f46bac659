// This file tests the judge without a cluster. The program runs on node a, and m is the master.

package mixed

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

type verdicts map[string]struct {
	report report
	events []event
	want   bool
}

func (v verdicts) check(t *testing.T, secondHolders bool) {
	t.Helper()
	for name, row := range v {
		j := judge{tenant: "shop", home: "a", masters: []string{"m"}, secondHolders: secondHolders, events: row.events}
		assert.Equal(t, row.want, j.explained(row.report), name)
	}
}

var stock = key{"shop", "stock"}

// held returns a placement in which these nodes, one for each letter, have the slot and the large value of stock.
func held(slot, value string) placement {
	return placement{
		at: 99, members: []string{"a", "b", "c"},
		slots:  []slotMap{{stock.slot(): strings.Split(slot, "")}},
		values: map[key][]string{stock: strings.Split(value, "")},
		hosts:  map[workload][]string{{"shop", "services"}: {"s"}, {"bank", "services"}: {"c"}},
	}
}

// on returns a fault of these nodes, one for each letter, from 100 to 110.
func (p placement) on(nodes string, cost effect) (events []event) {
	for _, node := range nodes {
		events = append(events, event{"", string(node), cost, 100, 110, p})
	}
	return events
}

var on = held("", "").on

// after returns two faults, of which the first has ended at an instant.
func after(ended instant, first, second []event) []event {
	events := slices.Concat(first, second)
	events[0].before.at, events[0].began, events[0].ended = ended-11, ended-10, ended
	return events
}

// failed returns an error of work on node b.
func failed(kind string, code int) report {
	return report{Kind: kind, Outcome: "error", Code: code, Began: 90, Ended: 105, Nodes: []string{"b"}}
}

// lost returns the loss of a value of stock, which is small unless it has a writer.
func lost(writer string, written instant) report {
	return report{Outcome: "lost", Key: stock, Writer: writer, Began: written, Acknowledged: written, Ended: 500}
}

func TestOnlyAMatchingFaultExplainsAnOutcome(t *testing.T) {
	between := func(began, ended instant) report {
		r := failed("graph", 3002)
		r.Began, r.Ended = began, ended
		return r
	}
	both := func(b, c effect) []event { return append(on("b", b), on("c", c)...) }
	dependent := failed("shuffle", 4306)
	dependent.Text = "no such object"
	leaves := func(node string) []event { return []event{{leaveName, node, moves, 100, 110, placement{}}} }
	verdicts{
		"an error at a death":                 {failed("graph", 3002), on("b", dies), true},
		"an error without a fault":            {failed("graph", 3002), nil, false},
		"an error at a short pause":           {failed("graph", 3002), on("b", delays), false},
		"an actor's host at a stop":           {failed("actors", 3001), on("b", stops), true},
		"an actor's host at a drain":          {failed("actors", 3001), on("b", moves), false},
		"an error at a drain":                 {failed("graph", 3002), on("b", moves), false},
		"no connection to a node that leaves": {failed("session", 4002), leaves("a"), true},
		"the same when another node leaves":   {failed("session", 4002), leaves("b"), false},
		"the same at a drain":                 {failed("session", 4002), on("a", moves), false},
		"a connected program at a leave":      {failed("calls", 4002), leaves("a"), false},
		"a write to a full disk":              {failed("keys", 4204), on("b", refuses), true},
		"a call beside a full disk":           {failed("calls", 4204), on("b", refuses), false},
		"an error before the fault":           {between(90, 99), on("b", dies), false},
		"an error long after the fault":       {between(116, 120), on("b", dies), false},
		"an error in spite of retries":        {failed("calls", 3002), on("b", dies), false},
		"the same when its own daemon fails":  {failed("calls", 3002), on("a", crashes), true},
		"a hang":                              {failed("graph", 4005), on("a", dies), false},
		"an error without a code":             {failed("graph", 0), on("a", dies), false},
		"wrong bytes":                         {report{Outcome: "wrong", Code: 3002, Ended: 105}, on("a", dies), false},
		"a program killed with its node":      {report{Outcome: "killed", Ended: 105}, on("a", dies), true},
		"a program killed on a healthy node":  {report{Outcome: "killed", Ended: 105}, on("b", dies), false},
		"a request in an outage":              {failed("keys", 421002), on("b", silences), true},
		"a request at a short pause":          {failed("keys", 421002), on("b", delays), false},
		"a call in an outage":                 {failed("graph", 3002), on("a", silences), false},
		"an instance in an outage":            {failed("instances", 1007), on("b", silences), false},
		"a stream in an outage":               {failed("streams", 423005), on("b", silences), false},
		"a program killed in an outage":       {report{Outcome: "killed", Ended: 105}, on("a", silences), false},
		"an object lost at a crash":           {failed("shuffle", 4299), on("a", crashes), false},
		"an argument lost at a crash":         {dependent, on("a", crashes), false},
		"the same beside a death":             {dependent, append(on("b", dies), on("a", crashes)...), true},
		"the same with its lineage intact":    {dependent, both(dies, crashes), false},
	}.check(t, false)
}

func TestOnlyAFaultOfAUsedNodeExplainsAnError(t *testing.T) {
	graph, service := failed("graph", 3002), failed("services", 3002)
	read := report{Kind: "keys", Outcome: "error", Code: 421002, Key: stock, Began: 101, Ended: 105}
	stored, large := read, read
	stored.Masters = true
	large.Writer, large.Acknowledged = "e", 50
	p := held("bc", "d")
	verdicts{
		"the program's node":            {graph, on("a", crashes), true},
		"a worker's node":               {graph, on("b", crashes), true},
		"a crash of another node":       {graph, on("c", crashes), false},
		"a death of other nodes":        {graph, on("cm", dies), false},
		"the same beside an outage":     {graph, append(on("b", silences), on("c", dies)...), false},
		"a full disk of another node":   {failed("streams", 4204), on("c", refuses), false},
		"lineage, and another node":     {failed("shuffle", 4299), append(on("c", dies), on("a", crashes)...), false},
		"after a drain of its node":     {graph, after(95, on("b", moves), on("c", dies)), true},
		"after a drain of another":      {graph, after(95, on("d", moves), on("c", dies)), false},
		"a drain before the work":       {graph, after(88, on("b", moves), on("c", dies)), false},
		"the service's host":            {service, on("s", dies), true},
		"another tenant's host":         {service, on("c", dies), false},
		"a host of other work":          {graph, on("s", dies), false},
		"the master of a stream's name": {failed("streams", 421002), on("m", silences), true},
		"a stream lost with the master": {failed("streams", 423005), on("m", dies), false},
		"a key's primary":               {read, p.on("b", silences), true},
		"a key's replica":               {read, p.on("c", silences), true},
		"nodes without the key":         {read, p.on("dm", silences), false},
		"the master of a stored key":    {stored, p.on("m", silences), true},
		"a large value's holder":        {large, p.on("d", silences), true},
		"a large value's past holder":   {large, p.on("e", silences), false},
	}.check(t, false)
}

func TestTheErrorAboutALostWorkerTellsItsNode(t *testing.T) {
	call, instance, other := failed("containers", 3001), failed("streams", 1007), failed("graph", 3002)
	call.Text = "call f: its worker ended while it ran (the node is shutting down (node c)); see `yr logs`"
	instance.Text = "instance i: its process ended (the daemon of node c was restarted); see `yr logs`"
	other.Text = "node c was lost"
	verdicts{
		"a call's worker":             {call, on("c", stops), true},
		"an instance's worker":        {instance, on("c", dies), true},
		"a fault of another node":     {call, on("d", stops), false},
		"a drain of that node":        {call, on("c", moves), false},
		"another error with its name": {other, on("c", dies), false},
	}.check(t, false)
}

func TestTheErrorAboutALostQueueTellsItsNode(t *testing.T) {
	request, call := failed("services", 3002), failed("graph", 3002)
	request.Text = "node c was lost while it had the request, which may have run: it has fallen silent"
	call.Text = request.Text
	verdicts{
		"an outage of that node":  {request, on("c", silences), true},
		"a fault of another node": {request, on("d", silences), false},
		"a drain of that node":    {request, on("c", moves), false},
		"other work":              {call, on("c", dies), false},
	}.check(t, false)
}

func TestAKeyIsLostOnlyWithTheNodesOfItsSlot(t *testing.T) {
	small, read := lost("", 10), lost("", 10)
	read.Seen = 200
	p := held("bc", "")
	alone, copied := held("c", "").on("c", dies), held("cd", "").on("c", dies)
	moving := held("bd", "")
	moving.slots = append(moving.slots, p.slots...)
	verdicts{
		"both of its nodes":          {small, p.on("bc", dies), true},
		"a read after their death":   {read, p.on("bc", dies), false},
		"a write after their death":  {lost("", 200), p.on("bc", dies), false},
		"one of its nodes":           {small, p.on("b", dies), false},
		"one of them and another":    {small, p.on("bd", dies), false},
		"two other nodes":            {small, p.on("ad", dies), false},
		"no observed map":            {small, placement{}.on("bc", dies), false},
		"a slot that has just moved": {small, moving.on("bc", dies), true},
		"nodes of different maps":    {small, moving.on("cd", dies), false},
		"an outage of both":          {small, p.on("bc", silences), false},
		"a crash and a death":        {small, append(p.on("b", crashes), p.on("c", dies)...), false},
		"an outage and a death":      {small, append(p.on("b", silences), alone...), true},
		"the same after a new copy":  {small, append(p.on("b", silences), copied...), false},
		"before it was copied again": {small, after(95, p.on("b", dies), alone), true},
		"after it was copied back":   {small, after(95, p.on("b", dies), p.on("c", dies)), false},
		"it was never copied again":  {small, after(50, p.on("b", dies), alone), false},
		"the cluster dropped a copy": {small, after(95, p.on("d", dies), alone), false},
	}.check(t, false)
}

func TestALargeValueIsLostOnlyWithItsHolders(t *testing.T) {
	old, recent := lost("b", 10), lost("d", 99.5)
	one, moved, two := held("am", "b"), held("am", "c"), held("am", "bc")
	offer := []event{{name: overflowName + "c", node: "b", effect: overflows}}
	verdicts{
		"its holder":                  {old, one.on("b", dies), true},
		"two other nodes":             {old, one.on("cd", dies), false},
		"a stop of its holder":        {old, one.on("b", stops), false},
		"an outage of its holder":     {old, one.on("b", silences), false},
		"it was missing before":       {old, held("am", "").on("b", dies), false},
		"where a drain has put it":    {old, after(50, one.on("b", moves), moved.on("c", dies)), true},
		"another node after a drain":  {old, after(50, one.on("b", moves), moved.on("d", dies)), false},
		"its writer after a move":     {old, moved.on("b", dies), false},
		"where it was just offered":   {old, after(100, offer, one.on("c", dies)), true},
		"where it was once offered":   {old, after(50, offer, one.on("c", dies)), false},
		"the writer of a new value":   {recent, one.on("d", dies), true},
		"the previous value's holder": {recent, one.on("b", dies), false},
	}.check(t, false)

	refused := report{Kind: "keys", Outcome: "error", Code: 1002, Key: stock, Writer: "a", Began: 101, Ended: 105}
	verdicts{
		"both holders":                {old, two.on("bc", dies), true},
		"one holder and another node": {old, two.on("bd", dies), false},
		"an outage and a death":       {old, append(two.on("c", silences), two.on("b", dies)...), false},
		"before it was copied again":  {old, after(95, two.on("c", dies), one.on("b", dies)), true},
		"it was never copied again":   {old, after(50, two.on("c", dies), one.on("b", dies)), false},
		"the cluster dropped a copy":  {old, after(95, two.on("d", dies), one.on("b", dies)), false},
		"the writer of a new value":   {recent, two.on("d", dies), false},
		"the same and another node":   {recent, two.on("de", dies), true},
		"no node for a second copy":   {refused, two.on("bc", stops), true},
		"one node for a second copy":  {refused, two.on("b", stops), false},
	}.check(t, true)
}

func TestAReplicatedKeyIsReportedLostOnlyAfterTwoNodesHaveFailed(t *testing.T) {
	small, large := lost("", 10), lost("b", 10)
	small.Replicated, large.Replicated = true, true
	missing := small
	missing.Missing, missing.Seen = true, 200
	early := missing
	early.Ended = 50
	p := held("am", "bc")
	verdicts{
		"one node of its slot":            {small, p.on("a", dies), false},
		"both nodes of its slot":          {small, p.on("am", dies), true},
		"one holder of its value":         {large, p.on("b", dies), false},
		"both holders of its value":       {large, p.on("bc", dies), true},
		"a missing key after one death":   {missing, p.on("b", dies), false},
		"a missing key after any two":     {missing, p.on("de", dies), true},
		"a missing key before those":      {early, p.on("de", dies), false},
		"a missing key after two outages": {missing, p.on("am", silences), false},
	}.check(t, false)
}
