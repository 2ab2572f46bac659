//go:build long

// This file has the outages, which destroy nothing, and the faults that overlap with them.

package mixed

import (
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
	"yr/test/harness/lab"
)

// An outage silences nodes until the function that it returns is called.
type outage func(nodes ...*harness.Node) (end func())

func (s *soak) freeze(nodes ...*harness.Node) (end func()) {
	s.begin("long pause", silences, nodes...)
	for _, n := range nodes {
		n.Host.Pause()
	}
	return func() {
		for _, n := range nodes {
			n.Host.Resume()
		}
	}
}

// partition cuts nodes off from the others. They still reach each other.
func (s *soak) partition(nodes ...*harness.Node) (end func()) {
	s.begin("partition", silences, nodes...)
	require.NoError(s.t, s.Lab.Partition(hostsOf(nodes), hostsOf(s.Others(nodes...))))
	return func() { require.NoError(s.t, s.Lab.Heal()) }
}

// isolate cuts nodes off from the others and from each other.
func (s *soak) isolate(nodes ...*harness.Node) (end func()) {
	s.begin("no network", silences, nodes...)
	require.NoError(s.t, s.Lab.Isolate(hostsOf(nodes)...))
	return func() { require.NoError(s.t, s.Lab.Heal()) }
}

func hostsOf(nodes []*harness.Node) (hosts []*lab.Host) {
	for _, n := range nodes {
		hosts = append(hosts, n.Host)
	}
	return hosts
}

func (s *soak) anyOutage() outage { return []outage{s.freeze, s.partition}[s.random.IntN(2)] }

// silence has an outage last longer than the unreachable timeout, and far less than the dead timeout.
func (s *soak) silence(begin outage, nodes ...*harness.Node) {
	end := begin(nodes...)
	time.Sleep(s.seconds(7, 15))
	end()
	s.settle()
}

// membership returns the machine that decides which nodes are members.
func (s *soak) membership() *harness.Node {
	if s.dataOnly() {
		return s.extra()
	}
	return s.Leader()
}

// overlapOutages pauses one node while another is cut off. The first outage ends first.
func (s *soak) overlapOutages() {
	pair := s.anyNodes(2)
	heal := s.partition(pair[0])
	time.Sleep(s.seconds(1, 8))
	resume := s.freeze(pair[1])
	time.Sleep(s.seconds(1, 8))
	heal()
	time.Sleep(s.seconds(1, 8))
	resume()
	s.settle()
}

// duringOutage strikes one node while another is silent, and starts it afterwards if it has ended.
func (s *soak) duringOutage(strike func(...*harness.Node)) {
	pair := s.anyNodes(2)
	end := s.anyOutage()(pair[0])
	time.Sleep(s.seconds(1, 8))
	strike(pair[1])
	time.Sleep(s.seconds(1, 8))
	end()
	if !slices.Contains(s.Alive(), pair[1]) {
		s.start(pair[1])
	}
	s.settle()
}
