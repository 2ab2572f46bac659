package calls

import (
	"cmp"
	"maps"
	"slices"

	"yr/pkg/yr"
)

// A result that its caller has not read is lost in a crash of a daemon, unless a worker or a peer still has a copy.
// The caller then resends the call, which must not run again. So the node keeps one bit for each finished call, in
// memory that outlives the daemon.

const (
	// FinishedSize is the size of that memory. Only the used part is resident.
	FinishedSize = 4 << 20

	// A page is an ID without its last two hexadecimal digits, and then one bit for each value of those digits.
	pageKeyLen = yr.IDLen - 2
	pageSize   = pageKeyLen + 256/8

	// generationLen is the largest number of results that a session can have left unread.
	generationLen = 2 * DriverCredit
)

type (
	pageKey [pageKeyLen]byte
	page    [pageSize]byte
)

// finishedSet has at least the last generationLen finished calls of each session. When its memory is full, it drops
// the sessions that have been idle longest.
type finishedSet struct {
	unused   []byte
	free     []*page
	sessions map[yr.Prefix]*finishedCalls
	added    uint64

	lastSession *finishedCalls // with lastPage, it saves most calls the lookups
	lastPage    *page
}

// finishedCalls is the pages of one session.
type finishedCalls struct {
	current, previous map[pageKey]*page
	count             int    // of the calls in current
	usedAt            uint64 // the value of finishedSet.added
}

func newFinishedSet(memory []byte) *finishedSet {
	if memory == nil {
		memory = make([]byte, 1024*pageSize)
	}
	return &finishedSet{unused: memory, sessions: make(map[yr.Prefix]*finishedCalls)}
}

// load reads the pages that an earlier daemon has left.
func (f *finishedSet) load() {
	for ; len(f.unused) >= pageSize; f.unused = f.unused[pageSize:] {
		p := (*page)(f.unused)
		if p[0] == 0 {
			f.release(p)
			continue
		}
		pages := f.session(yr.Prefix(p[:])).previous
		if other := pages[pageKey(p[:])]; other != nil { // of the other generation
			for i := range p {
				p[i] |= other[i]
			}
			f.release(other)
		}
		pages[pageKey(p[:])] = p
	}
}

func (f *finishedSet) session(prefix yr.Prefix) *finishedCalls {
	if f.sessions[prefix] == nil {
		f.sessions[prefix] = &finishedCalls{current: make(map[pageKey]*page), previous: make(map[pageKey]*page)}
	}
	return f.sessions[prefix]
}

func bitOf(id *yr.ID) (index int, mask byte) {
	value := func(digit byte) byte { return digit&0xf + digit>>6*9 }
	n := value(id[pageKeyLen])<<4 | value(id[pageKeyLen+1])
	return pageKeyLen + int(n/8), 1 << (n % 8)
}

// hot: once per call.
func (f *finishedSet) add(id *yr.ID) {
	if f.lastPage == nil || string(f.lastPage[:pageKeyLen]) != string(id[:pageKeyLen]) {
		f.selectPage(id)
	}
	index, mask := bitOf(id)
	f.lastPage[index] |= mask
	s := f.lastSession
	f.added++
	s.count++
	s.usedAt = f.added
	if s.count == generationLen {
		f.releaseAll(s.previous)
		s.current, s.previous, s.count = s.previous, s.current, 0
	}
}

func (f *finishedSet) selectPage(id *yr.ID) {
	for len(f.free) == 0 && len(f.unused) < pageSize {
		f.dropIdleSessions()
	}
	s, key := f.session(id.Prefix()), pageKey(id[:])
	p := s.current[key]
	if p == nil {
		if last := len(f.free) - 1; last >= 0 {
			p, f.free = f.free[last], f.free[:last]
		} else {
			p, f.unused = (*page)(f.unused), f.unused[pageSize:]
		}
		copy(p[:], key[:])
		s.current[key] = p
	}
	f.lastSession, f.lastPage = s, p
}

func (f *finishedSet) has(id yr.ID) bool {
	index, mask := bitOf(&id)
	isSet := func(p *page) bool { return p != nil && p[index]&mask != 0 }
	s, key := f.sessions[id.Prefix()], pageKey(id[:])
	return s != nil && (isSet(s.current[key]) || isSet(s.previous[key]))
}

// dropIdleSessions drops a quarter of the sessions. A node does not learn when those of other nodes end.
func (f *finishedSet) dropIdleSessions() {
	byUse := slices.SortedFunc(maps.Keys(f.sessions), func(a, b yr.Prefix) int {
		return cmp.Compare(f.sessions[a].usedAt, f.sessions[b].usedAt)
	})
	for _, prefix := range byUse[:len(byUse)/4+1] {
		f.drop(prefix)
	}
}

func (f *finishedSet) drop(session yr.Prefix) {
	if s := f.sessions[session]; s != nil {
		f.releaseAll(s.current)
		f.releaseAll(s.previous)
		delete(f.sessions, session)
	}
}

func (f *finishedSet) releaseAll(pages map[pageKey]*page) {
	for _, p := range pages {
		f.release(p)
	}
	clear(pages)
}

func (f *finishedSet) release(p *page) {
	*p = page{}
	f.free, f.lastPage = append(f.free, p), nil
}
