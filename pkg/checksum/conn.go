// Package checksum detects damaged bytes on connections without TLS. TCP's own checksum has 16 bits, and does not
// cover what happens inside a network card or a proxy.
//
// Each direction of a connection is a sequence of blocks:
//
//	u32 length | u32 complement of length | u32 CRC-32 | length bytes
//
// The CRC is zlib's, which every SDK can compute, and covers all bytes of that direction so far. It therefore also
// detects a missing or repeated block. The complement keeps a reader from waiting for the bytes of a damaged length.
package checksum

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"yr/pkg/yr"
)

const (
	// MaxBlock is the largest length of a block.
	MaxBlock = 256 << 10

	headerLen = 12
	// firstBuffer is small because a node can have thousands of quiet connections. The buffer grows when reads fill it.
	firstBuffer = 2 << 10
)

// ErrMismatch is the error for damaged bytes.
var ErrMismatch = yr.E("receive", yr.Communication,
	"the bytes do not match their checksum; if this repeats, check the network and the memory of both machines")

var (
	le           = binary.LittleEndian
	mismatches   atomic.Uint64
	writeBuffers = sync.Pool{New: func() any { return new([]byte) }}
)

// Update adds b to a checksum. The checksum of no bytes is 0.
func Update(sum uint32, b []byte) uint32 { return crc32.Update(sum, crc32.IEEETable, b) }

// Verify returns ErrMismatch, and counts it, if two checksums differ.
func Verify(computed, received uint32) error {
	if computed == received {
		return nil
	}
	mismatches.Add(1)
	return ErrMismatch
}

// Mismatches returns how often this process has received damaged bytes.
func Mismatches() uint64 { return mismatches.Load() }

// Conn is a connection whose Read returns only verified bytes.
type Conn struct {
	net.Conn

	writeMu  sync.Mutex // guards the next two fields
	writeSum uint32
	writeErr error // a block was written in part, so no other can follow

	readMu   sync.Mutex // guards the remaining fields
	readSum  uint32
	readErr  error  // a mismatch, which ends the stream
	buffer   []byte // holds verified and pending
	verified []byte // not yet returned by Read
	pending  []byte // received but not verified; begins with a header
	filled   bool   // the last read reached the end of the buffer
}

// NewConn adds checksums to a connection. Both ends must do so at the same position of the stream.
func NewConn(conn net.Conn) *Conn { return &Conn{Conn: conn} }

// NetConn returns the underlying connection, as tls.Conn does.
func (c *Conn) NetConn() net.Conn { return c.Conn }

// CloseWrite ends the direction in which this end sends.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Write implements net.Conn.
//
// hot: once per flush of a link.
func (c *Conn) Write(b []byte) (written int, err error) {
	c.writeMu.Lock()
	defer c.writeMu.Unlock()
	block := writeBuffers.Get().(*[]byte)
	defer writeBuffers.Put(block)
	for written < len(b) && c.writeErr == nil {
		payload := b[written:min(len(b), written+MaxBlock)]
		sum := Update(c.writeSum, payload)
		*block = appendBlock((*block)[:0], payload, sum)
		if n, err := c.Conn.Write(*block); err != nil {
			if n > 0 {
				c.writeErr = err
			}
			return written, err
		}
		c.writeSum = sum
		written += len(payload)
	}
	return written, c.writeErr
}

func appendBlock(dst, payload []byte, sum uint32) []byte {
	length := uint32(len(payload)) //nolint:gosec // at most MaxBlock
	dst = le.AppendUint32(dst, length)
	dst = le.AppendUint32(dst, ^length)
	dst = le.AppendUint32(dst, sum)
	return append(dst, payload...)
}

// Read implements net.Conn. It may be called again after a timeout.
//
// hot: once per read of a link.
func (c *Conn) Read(b []byte) (n int, err error) {
	c.readMu.Lock()
	defer c.readMu.Unlock()
	for n < len(b) && err == nil {
		switch {
		case len(c.verified) > 0:
			copied := copy(b[n:], c.verified)
			c.verified = c.verified[copied:]
			n += copied
		case c.readErr == nil && c.verifyBlock():
		case n > 0:
			return n, nil
		case c.readErr != nil:
			err = c.readErr
		default:
			err = c.receive()
		}
	}
	return n, err
}

// verifyBlock moves the first pending block to verified. It returns false if the block is incomplete or damaged.
func (c *Conn) verifyBlock() bool {
	if len(c.pending) < headerLen {
		return false
	}
	length := le.Uint32(c.pending)
	c.readErr = Verify(^length, le.Uint32(c.pending[4:]))
	if c.readErr == nil && length > MaxBlock {
		c.readErr = yr.E("receive", yr.FrameMalformed, "a block of %d bytes is over the limit of %d", length, MaxBlock)
	}
	end := headerLen + int(length)
	if c.readErr != nil || len(c.pending) < end {
		return false
	}
	c.readSum = Update(c.readSum, c.pending[headerLen:end])
	c.readErr = Verify(c.readSum, le.Uint32(c.pending[8:]))
	if c.readErr != nil {
		return false
	}
	c.verified, c.pending = c.pending[headerLen:end], c.pending[end:]
	return true
}

// receive reads more of an incomplete block.
func (c *Conn) receive() error {
	if c.buffer == nil || c.filled && len(c.buffer) < headerLen+MaxBlock {
		c.buffer = make([]byte, min(max(firstBuffer, 4*len(c.buffer)), headerLen+MaxBlock))
	}
	have := copy(c.buffer, c.pending)
	n, err := c.Conn.Read(c.buffer[have:])
	c.pending = c.buffer[:have+n]
	c.filled = len(c.pending) == len(c.buffer)
	switch {
	case n > 0:
		return nil // the next read repeats an error
	case have > 0 && errors.Is(err, io.EOF):
		return io.ErrUnexpectedEOF
	}
	return err
}
