package gateway

import (
	"encoding/binary"
	"net"

	"golang.org/x/sys/unix"
)

// socketID is inet_diag_sockid of sock_diag(7): ports and addresses are in the network's byte order.
type socketID struct {
	FromPort, ToPort [2]byte
	From, To         [16]byte
	Interface        uint32
	Cookie           [2]uint32
}

// diagRequest is inet_diag_req_v2.
type diagRequest struct {
	Header           unix.NlMsghdr
	Family, Protocol uint8
	_                [2]byte
	States           uint32
	ID               socketID
}

// diagResponse is inet_diag_msg.
type diagResponse struct {
	Header        unix.NlMsghdr
	Family, State uint8
	_             [2]byte
	ID            socketID
	_             [3]uint32
	UID, Inode    uint32
}

// socketOwner returns the user who owns the other end of a TCP connection. The kernel knows this only for a process in the same
// network namespace.
func socketOwner(c net.Conn) (uid uint32, ok bool) {
	from, fromTCP := c.RemoteAddr().(*net.TCPAddr)
	to, toTCP := c.LocalAddr().(*net.TCPAddr)
	if !fromTCP || !toTCP {
		return 0, false
	}
	const all = ^uint32(0)
	q := diagRequest{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, States: all, ID: socketID{Cookie: [2]uint32{all, all}}}
	q.Header = unix.NlMsghdr{Len: uint32(binary.Size(q)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST} //nolint:gosec // 72
	if from.IP.To4() != nil {
		q.Family = unix.AF_INET
	}
	copy(q.ID.From[:], from.AddrPort().Addr().Unmap().AsSlice())
	copy(q.ID.To[:], to.AddrPort().Addr().Unmap().AsSlice())
	binary.BigEndian.PutUint16(q.ID.FromPort[:], from.AddrPort().Port())
	binary.BigEndian.PutUint16(q.ID.ToPort[:], to.AddrPort().Port())

	a, err := querySockDiag(&q)
	// Without such a connection the kernel reports a listener on that port, and it reports a closed socket as root's. Neither
	// identifies the caller.
	return a.UID, err == nil && a.Header.Type == unix.SOCK_DIAG_BY_FAMILY && a.State == unix.BPF_TCP_ESTABLISHED && a.Inode != 0
}

func querySockDiag(q *diagRequest) (a diagResponse, err error) {
	message, err := binary.Append(nil, binary.NativeEndian, q)
	if err != nil {
		return a, err
	}
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return a, err
	}
	defer unix.Close(fd)
	if err := unix.Sendto(fd, message, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return a, err
	}
	message = make([]byte, binary.Size(a))
	n, _, err := unix.Recvfrom(fd, message, unix.MSG_DONTWAIT) // the kernel responded during Sendto
	if err == nil {
		_, err = binary.Decode(message[:n], binary.NativeEndian, &a)
	}
	return a, err
}
