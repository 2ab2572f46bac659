package daemon

// The node's own address: whether other nodes can connect to it, and whether the machine still has it.

import (
	"context"
	"errors"
	"net"
	"syscall"

	"yr/master"
	"yr/pkg/yr"
)

// mayLoseAddress reports whether the node has an address of a real network interface other than loopback.
func (d *Daemon) mayLoseAddress() bool {
	return d.host.Dial == nil && !net.ParseIP(d.plan.Settings.HostIP).IsLoopback()
}

// listenForSelf opens the port for the node's connections to itself.
func (d *Daemon) listenForSelf() {
	if !d.mayLoseAddress() {
		return
	}
	if ln := d.binder.listenLocal("self", 0); ln != nil {
		d.peers.ServeSelf(ln)
	}
}

// addressFindings reports an IP address that the machine no longer has.
func (d *Daemon) addressFindings() []yr.Finding {
	ip := net.ParseIP(d.plan.Settings.HostIP)
	if ip == nil || !d.mayLoseAddress() {
		return nil
	}
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: ip})
	if err == nil {
		_ = socket.Close()
	}
	if !errors.Is(err, syscall.EADDRNOTAVAIL) {
		return nil
	}
	return []yr.Finding{{
		Check:  "network",
		Found:  "this machine no longer has the address of " + d.address() + ", so only its own programs reach the node",
		Advice: "stop and start the node, with the new address if you set values.host_ip; until then use 127.0.0.1 in URLs",
	}}
}

// probeNewMaster checks both ports of a master before its etcd becomes a member. The error is transient, so the new
// master shows it and tries again.
func (d *Daemon) probeNewMaster(ctx context.Context, a admission) error {
	unreachable := func(address string, cause error) error {
		return yr.E("add a master", yr.Communication, "the master at %s cannot connect to the new master at %s (%v); %s",
			d.address(), address, cause, master.UnreachableAdvice)
	}
	etcdCtx, cancel := context.WithTimeout(ctx, master.ProbeTimeout)
	defer cancel()
	if err := d.peers.ProbeClosedPort(etcdCtx, a.Address); err != nil {
		return unreachable(a.Address, err)
	}
	if a.Bus == "" {
		return nil
	}
	busCtx, cancel := context.WithTimeout(ctx, master.ProbeTimeout)
	defer cancel()
	if err := d.peers.Probe(busCtx, a.Node, a.Bus); err != nil {
		return unreachable(a.Bus, err)
	}
	return nil
}
