package peer

import (
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"yr/pkg/yr"
)

const (
	// inlineMost is the largest answer that is written together with its header.
	inlineMost = 32 << 10
	// copySize is how much is read and sent at a time. The protocol of chunks.go depends on it.
	copySize = 256 << 10
)

var copyBuffers = sync.Pool{New: func() any { b := make([]byte, answerHeader+copySize+sumLen); return &b }}

// acceptBulk serves a connection on which a peer asks for bytes.
func (p *Peers) acceptBulk(g *accepted, t *transcript) error {
	own := p.own(0)
	var err error
	switch {
	case p.opt.Source == nil:
		err = refuse(refusedUnknown, "node %q serves no bytes", p.opt.Node)
	case own.incarnation == 0:
		err = refuse(refusedEarly, "node %q has not joined the cluster yet", p.opt.Node)
	}
	if aerr := p.answer(g.sock, t, own, 0, err); err != nil || aerr != nil {
		return errors.Join(err, aerr)
	}
	if t.checksums {
		g.sock.addChecksums(protocolBulk)
	}
	for {
		// The asking side closes idle connections first.
		_ = g.sock.SetReadDeadline(time.Now().Add(2 * p.pace.idle))
		request, from, err := readRequest(g.sock)
		if err != nil {
			if errors.Is(err, os.ErrDeadlineExceeded) {
				return nil
			}
			return err
		}
		if err := p.serveRequest(g.sock, request, from); err != nil {
			return err
		}
	}
}

// readRequest reads one request.
func readRequest(r io.Reader) (request []byte, from uint64, err error) {
	var h [requestHeader]byte
	if _, err := io.ReadFull(r, h[:]); err != nil {
		return nil, 0, err
	}
	n := int(le.Uint16(h[:]))
	if n > MaxRequest {
		return nil, 0, malformed("a request of %d bytes is over the limit of %d", n, MaxRequest)
	}
	request = make([]byte, n)
	_, err = io.ReadFull(r, request)
	return request, le.Uint64(h[2:]), err
}

// serveRequest answers one request. Its error is the connection's.
func (p *Peers) serveRequest(sock *socket, request []byte, from uint64) error {
	f, offset, length, release, err := p.opt.Source.Open(request)
	if err == nil && release != nil {
		defer release()
	}
	if err == nil && (length < 0 || from > uint64(length)) {
		err = yr.E("peer: fetch", yr.ParamInvalid, "byte %d of %d was asked for", from, length)
	}
	_ = sock.SetWriteDeadline(time.Now().Add(p.pace.stall))
	if err != nil {
		_, err = sock.Write(errorAnswer(err))
		return err
	}
	h := make([]byte, answerHeader)
	le.PutUint64(h[8:], uint64(length))                //nolint:gosec // not negative
	at, rest := offset+int64(from), length-int64(from) //nolint:gosec // within length
	if sock.chunked {
		return p.sendChunks(sock, h, newChunkHash(request, length-rest, length), f, at, rest)
	}
	if rest <= inlineMost {
		h = append(h, make([]byte, rest)...) //nolint:makezero // h is the header
		if err := readAt(f, h[answerHeader:], at); err != nil {
			return err
		}
		_, err := sock.Write(h)
		return err
	}
	if _, err := sock.Write(h); err != nil {
		return err
	}
	return p.copyFile(sock, f, at, rest)
}

// errorAnswer carries a Source's error with its public code.
func errorAnswer(err error) []byte {
	op, msg := "peer: fetch", err.Error()
	var e *yr.Error
	if errors.As(err, &e) {
		op, msg = e.Op, e.Msg
		if e.Err != nil {
			msg += ": " + e.Err.Error()
		}
	}
	text := printable(op, maxText/4) + "\x00" + printable(msg, maxText/2)
	b := make([]byte, answerHeader, answerHeader+len(text))
	b[0] = answerError
	if to, ok := errors.AsType[Referral](err); ok {
		b[0], text = answerReferral, printable(string(to.Node), maxName)
	}
	le.PutUint16(b[2:], uint16(len(text)))             //nolint:gosec // below maxText
	le.PutUint32(b[4:], uint32(int32(yr.CodeOf(err)))) //nolint:gosec // a code is 32 bits
	return append(b, text...)
}

// readAt fills b from the file, or says that the file is shorter than promised.
func readAt(f *os.File, b []byte, at int64) error {
	if len(b) == 0 {
		return nil
	}
	if _, err := f.ReadAt(b, at); err != nil {
		return yr.Wrap("peer: read what was asked for", yr.DiskFailed, err)
	}
	return nil
}

// copyFile sends a copy of the bytes, so their memory may be reused when it returns. After sendfile, the socket would
// refer to the file's pages until the reader has received them.
func (p *Peers) copyFile(sock *socket, f *os.File, at, n int64) error {
	buf := copyBuffers.Get().(*[]byte)
	defer copyBuffers.Put(buf)
	for n > 0 {
		_ = sock.SetWriteDeadline(time.Now().Add(p.pace.stall))
		part := (*buf)[:min(n, copySize)]
		if err := readAt(f, part, at); err != nil {
			return err
		}
		if _, err := sock.Write(part); err != nil {
			return err
		}
		at += int64(len(part))
		n -= int64(len(part))
	}
	return nil
}
