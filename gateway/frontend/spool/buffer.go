package spool

import (
	"errors"
	"io"
	"os"
	"sync"

	"yr/pkg/yr"
)

// ErrTooLarge says that a Buffer has reached its own limit.
var ErrTooLarge = errors.New("the body is larger than its buffer")

// Buffer is a queue of bytes. It is safe for concurrent use, and must be closed.
type Buffer struct {
	spool   *Spool
	service account
	limit   int64 // of size

	mu     sync.Mutex
	head   []byte   // the first bytes; its capacity is counted as memory
	file   *os.File // the bytes after head, or nil
	size   int64    // bytes that were appended since the buffer was last empty
	read   int64    // how many of those were read
	closed bool
}

// NewBuffer returns an empty buffer for up to limit bytes.
func (s *Spool) NewBuffer(service yr.URN, limit int64) *Buffer {
	return &Buffer{spool: s, service: account{service.Tenant, service.Name}, limit: limit}
}

// Append adds all of p, or adds nothing and says why.
func (b *Buffer) Append(p []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.closed:
		return os.ErrClosed
	case b.size+int64(len(p)) > b.limit:
		return ErrTooLarge
	case b.file == nil && b.growHead(len(b.head)+len(p)):
		b.head = append(b.head, p...)
	default:
		if err := b.appendToFile(p); err != nil {
			return err
		}
	}
	b.size += int64(len(p))
	return nil
}

func (b *Buffer) growHead(needed int) bool {
	if needed <= cap(b.head) {
		return true
	}
	grown := min(2*needed, inMemory)
	if needed > grown || b.spool.memory.take(b.service, int64(grown-cap(b.head))) != nil {
		return false
	}
	b.head = append(make([]byte, 0, grown), b.head...)
	return true
}

func (b *Buffer) appendToFile(p []byte) error {
	if err := b.spool.disk.take(b.service, int64(len(p))); err != nil {
		return err
	}
	err := b.openFile()
	if err == nil {
		_, err = b.file.WriteAt(p, b.size-int64(len(b.head)))
	}
	if err != nil {
		b.spool.disk.release(b.service, int64(len(p)))
	}
	return err
}

func (b *Buffer) openFile() (err error) {
	if b.file != nil {
		return nil
	}
	if err := b.spool.files.take(b.service, 1); err != nil {
		return err
	}
	if b.file, err = os.CreateTemp(b.spool.dir, ".body-"); err != nil {
		b.spool.files.release(b.service, 1)
		return err
	}
	return os.Remove(b.file.Name()) // so that a crash frees the space
}

// Read takes the oldest bytes. It returns io.EOF while the buffer is empty.
func (b *Buffer) Read(p []byte) (n int, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch offset := b.read - int64(len(b.head)); {
	case b.closed:
		return 0, os.ErrClosed
	case b.read == b.size:
		return 0, io.EOF
	case offset < 0:
		n = copy(p, b.head[b.read:])
	default:
		n, err = b.file.ReadAt(p[:min(int64(len(p)), b.size-b.read)], offset)
	}
	b.read += int64(n)
	if b.read == b.size {
		b.empty()
	}
	return n, err
}

func (b *Buffer) empty() {
	if b.file != nil {
		_ = b.file.Close()
		b.spool.files.release(b.service, 1)
		b.spool.disk.release(b.service, b.size-int64(len(b.head)))
	}
	b.head, b.file, b.size, b.read = b.head[:0], nil, 0, 0
}

// Close frees the buffer's memory and its file.
func (b *Buffer) Close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.empty()
	b.spool.memory.release(b.service, int64(cap(b.head)))
	b.head, b.closed = nil, true
}
