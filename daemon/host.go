package daemon

import (
	"context"
	"net"
	"os"
	"time"

	"github.com/hashicorp/raft-wal/types"
	"golang.org/x/sys/unix"

	"yr/agent"
	"yr/agent/launch"
	"yr/master/pools/provider"
	"yr/pkg/cluster"
	"yr/pkg/clustertime"
	"yr/pkg/config"
	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/suspend"
)

// Host holds a daemon's dependencies outside its process. Main passes the parent process and leaves the other fields zero, which selects
// the real network, disk, etcd, processes and clock. The simulation in test/sim replaces them all.
type Host struct {
	Parent Parent

	Dial      func(ctx context.Context, network, address string) (net.Conn, error) // connects to other nodes
	Registry  cluster.KV                                                           // replaces the embedded or outside etcd
	Records   func(durable.Store) durable.Store                                    // wraps the client of the records
	LogFiles  types.VFS                                                            // holds the segments of the Raft log
	DiskFault engine.Fault                                                         // may delay or fail the other writes of the records
	DiskSpace func() (free, total int64)                                           // measures the disk of the data directory
	Launcher  func(launch.Options) Launcher                                        // makes the launcher of workers
	WallClock func() time.Time                                                     // dates stored things, and begins the cluster time
	Uptime    func() clustertime.Uptime                                            // measures how long a cluster was stopped
	Suspended suspend.Counter                                                      // measures how long the machine was suspended
	Provider  func(*config.Pool) provider.Provider                                 // makes the provider of a pool's machines

	// ReserveFault can keep the daemon from writing new blobs to shared memory. It may be nil.
	ReserveFault func() error
}

// Parent keeps listeners and shared memory while the daemon restarts. The methods are those of supervise.Child.
type Parent interface {
	Restarts() int
	ParentGone() <-chan struct{}
	EndDescendants(timeout time.Duration)

	Listen(name, network, address string) (net.Listener, error)
	Listener(name string) (ln net.Listener, inherited bool, err error)

	Keep(name string, f *os.File) error
	Drop(name string) error
	Names() []string
	File(name string) (*os.File, bool)
}

// Launcher runs the workers of a node. The methods are those of launch.Launcher.
type Launcher interface {
	agent.Launcher
	component
	MemoryUsed() map[string]float64
	Unpacked() (dirs []string)
}

// machineUptime reads the monotonic clocks that all processes of this machine share.
func machineUptime() clustertime.Uptime {
	var awake, sinceBoot unix.Timespec
	if unix.ClockGettime(unix.CLOCK_MONOTONIC, &awake) != nil || unix.ClockGettime(unix.CLOCK_BOOTTIME, &sinceBoot) != nil {
		return clustertime.Uptime{}
	}
	return clustertime.Uptime{Boot: bootID(), Elapsed: time.Duration(awake.Nano()), SinceBoot: time.Duration(sinceBoot.Nano())}
}
