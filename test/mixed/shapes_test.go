//go:build long

// This file starts the nodes of each shape of the cluster.

package mixed

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/test/harness"
)

// dataOnly reports whether the nodes run no user code.
func (s shape) dataOnly() bool { return s.masters == 0 }

// chooseShapes returns the shapes that YR_SOAK_SHAPES names, or else one by the seed.
func chooseShapes(t *testing.T, seed uint64) (chosen []shape) {
	names := os.Getenv("YR_SOAK_SHAPES")
	switch names {
	case "":
		return []shape{choose(seed).shape}
	case "all":
		return shapes
	}
	for name := range strings.FieldsSeq(names) {
		i := slices.IndexFunc(shapes, func(s shape) bool { return s.name == name })
		require.NotEqual(t, -1, i, "YR_SOAK_SHAPES: %q is none of %+v", name, shapes)
		chosen = append(chosen, shapes[i])
	}
	return chosen
}

// extra returns the last machine, which is for the spare node or the outside etcd.
func (s *soak) extra() *harness.Node { return s.Nodes[s.nodes] }

const tlsToken = "yrtls1.0123456789abcdef0123456789abcdef"

func (s *soak) startCluster() {
	if s.has("tls") || s.has(editionOption) { // Only then do tenants' tokens name the cluster's authority.
		for _, n := range s.Nodes {
			n.Token = tlsToken
		}
	}
	if !s.dataOnly() {
		s.StartMasters(s.masters, s.settings(s.Nodes[0])...)
		for _, n := range s.Nodes[s.masters:s.nodes] {
			n.Join(s.settings(n)...)
		}
		return
	}
	clients := "http://" + s.etcdAddress()
	s.extra().Command("etcd", "--data-dir", "etcd", "--listen-client-urls", clients, "--advertise-client-urls", clients)
	for _, n := range s.Nodes[:s.nodes] {
		// A worker derives its name and its directory from its address.
		n.Name = n.Host.Address + "_" + dataPort
		n.Prefix = filepath.Join(n.Prefix, n.Name)
		require.NoError(s.t, os.Mkdir(n.Prefix, 0o700))
		s.start(n)
	}
}

const dataPort = "31501"

func (s *soak) etcdAddress() string { return s.extra().Host.Address + ":2379" }

// start starts nodes as before.
func (s *soak) start(nodes ...*harness.Node) {
	if !s.dataOnly() {
		s.Again(nodes...)
		return
	}
	for _, n := range nodes {
		n.Command(n.Binary, "ds", "start", "-w", "--second_holder", fmt.Sprint(s.has("second_holder")),
			"--worker_address", n.Host.Address+":"+dataPort, "--etcd_address", s.etcdAddress(),
			"--rocksdb_store_dir", filepath.Dir(n.Prefix), "--log_dir", filepath.Join(n.Prefix, "worker", "logs"),
			"--spill_directory", filepath.Join(n.Prefix, "spill"), "--shared_memory_size_mb", fmt.Sprint(2*storeMB)).MustEnd()
		n.Attach()
	}
}
