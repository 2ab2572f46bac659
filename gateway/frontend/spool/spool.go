// Package spool holds the bodies that travel between slow visitors and web applications, in memory and in files
// without names. A tenant may use half of each limit, and a service a quarter.
package spool

import (
	"fmt"
	"sync"

	"yr/pkg/descriptors"
	"yr/pkg/space"
	"yr/pkg/yr"
)

// Limits of one Buffer, in bytes.
const (
	inMemory = 64 << 10
	MaxBody  = 1 << 30
)

// Limits of a node.
const (
	maxMemory = 128 << 20
	maxDisk   = 8 << 30
	maxFiles  = 16384
)

// Spool has the buffers of one node. It is safe for concurrent use.
type Spool struct {
	dir                 string
	memory, disk, files budget
}

// New returns a Spool whose files are in dir. They use at most half of the room that free leaves, which may be nil.
func New(dir string, free *space.Disk) *Spool {
	s := &Spool{dir: dir}
	files := descriptors.AtMostHalf(2*maxFiles) / 2 // the connections of clients may have half of the descriptors
	s.memory.unit, s.memory.capacity = "bytes of memory", func(int64) int64 { return maxMemory }
	s.files.unit, s.files.capacity = "files", func(int64) int64 { return files }
	s.disk.unit, s.disk.capacity = "bytes on disk", func(used int64) int64 {
		if free == nil || free.Status().Total == 0 {
			return maxDisk
		}
		return min(maxDisk, max(0, free.Status().Free+used-free.FilesLimit())/2)
	}
	return s
}

// InUse reports whether any buffer holds bytes.
func (s *Spool) InUse() bool { return s.memory.inUse() || s.files.inUse() }

// account is a service, or a tenant if the service is empty, or the node if both are.
type account struct {
	tenant  yr.Tenant
	service string
}

// levels returns the accounts that a service's use counts for. Each may use half as much as the one before it.
func (a account) levels() [3]account { return [...]account{{}, {tenant: a.tenant}, a} }

var levelNames = [...]string{"node", "tenant", "service"}

// budget counts the use of one limit.
type budget struct {
	unit     string
	capacity func(used int64) int64 // of the node

	mu   sync.Mutex
	used map[account]int64 // has no zeros
}

func (b *budget) take(service account, amount int64) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	capacity := b.capacity(b.used[account{}])
	for level, a := range service.levels() {
		if limit := capacity >> level; b.used[a]+amount > limit {
			return fmt.Errorf("the buffers of the %s have reached their limit of %d %s", levelNames[level], limit, b.unit)
		}
	}
	b.add(service, amount)
	return nil
}

func (b *budget) release(service account, amount int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.add(service, -amount)
}

func (b *budget) add(service account, amount int64) {
	if b.used == nil {
		b.used = map[account]int64{}
	}
	for _, a := range service.levels() {
		b.used[a] += amount
		if b.used[a] == 0 {
			delete(b.used, a)
		}
	}
}

func (b *budget) inUse() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.used) > 0
}
