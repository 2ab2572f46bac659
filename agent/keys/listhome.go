package keys

// A home's part of one page of a listing. It lists whole slots, so the cursor holds when a slot moves between pages.

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"yr/pkg/wire"
	"yr/pkg/yr"
)

const (
	// maxStoredLists is how many slots a listing reads from the second level at a time.
	maxStoredLists = 32
	// listTime is the time, in ms, after which a home responds with the slots that it has read.
	listTime = 1000
	// maxListFrame has room for a page of the longest keys, so only a huge slot needs a second frame.
	maxListFrame = 12 << 20
)

// listing is a page that a home is collecting. It proceeds in rounds, each of which may wait for the second level.
type listing struct {
	*asked
	prefix  []byte
	limit   int    // keys that are wanted
	visited int    // keys that were sorted or examined
	next    uint64 // the first slot that is not listed
	problem listProblem
	found   []Listed
	// unsure has keys that a pending write or deletion may add or remove. A request for each waits for the outcome.
	unsure []Listed

	width   int // slots that the next round may read from the second level
	pending int // parts of this round that have not ended

	progressReport *deadline
}

// runList lists keys of the slots that are at home here.
func (n *Node) runList(a *asked) {
	var q wire.KeyItem
	next(a.items, &q)
	l := &listing{asked: a, prefix: q.Key, limit: int(q.Index), next: q.Number >> 48, width: 1}
	n.reportProgressLater(l)
	n.listRound(l)
}

// reportProgress tells the asker to keep waiting if the second level has delivered something lately.
func (n *Node) reportProgress(l *listing) {
	if n.home.lastStoredRead != 0 && n.now-n.home.lastStoredRead <= 2*listTime {
		n.reply(l.asked, 0, nil)
	}
}

func (n *Node) reportProgressLater(l *listing) {
	if n.secondLevel == nil {
		return
	}
	l.progressReport = n.late.add(n.now+listTime, func() {
		n.reportProgress(l)
		n.reportProgressLater(l)
	})
}

// fail notes that the page may lack keys, unless the problem is listComplete. The first problem counts.
func (l *listing) fail(problem listProblem) { l.problem = cmp.Or(l.problem, problem) }

func (l *listing) wantsMore() bool {
	return l.next < yr.Slots && l.visited < visits && len(l.found)+len(l.unsure) < l.limit
}

// checkMap fails a listing whose map this node does not have, because the homes may disagree about their slots.
func (n *Node) checkMap(l *listing) {
	if !n.seats.isMember || l.Map != n.seats.version() {
		l.fail(listMoving)
	}
}

// problemOf returns what keeps this node from listing a slot that is at home here.
func (n *Node) problemOf(s *slot) listProblem {
	switch {
	case !s.open && s.loading:
		return listLoading
	case !s.open:
		return listMoving
	case !n.mayServe(s):
		return listNoLeader
	}
	return listComplete
}

func (n *Node) listRound(l *listing) {
	n.checkMap(l)
	l.pending = 1
	n.replicas.promise.forget()
	for ; l.wantsMore() && l.pending <= l.width; l.next++ {
		at := yr.Slot(l.next) //nolint:gosec // below yr.Slots
		if s := &n.slots[at]; s.open && n.mayServe(s) {
			n.replicas.promise.oweChanges(s)
			n.listSlot(l, at)
		} else if s.role == roleHome {
			l.fail(cmp.Or(n.problemOf(s), listMoving))
		}
	}
	l.width = min(2*l.width, maxStoredLists)
	for key, r := range n.leases.recalls {
		if strings.HasPrefix(key, string(l.prefix)) {
			n.replicas.promise.recalls = append(n.replicas.promise.recalls, r)
		}
	}
	n.replicas.whenKnown(func(ok bool) {
		if !ok {
			l.fail(listUndecided)
		}
		n.endListPart(l)
	})
	n.replicas.promise.forget()
}

func (n *Node) listSlot(l *listing, at yr.Slot) {
	var inTable map[string]bool // nil: the table has all keys with the prefix
	if n.slots[at].paged.mayHavePrefix(l.prefix) {
		inTable = map[string]bool{}
	}
	sorted := n.records.table.Prefix(at, l.prefix, func(key []byte, r Record) {
		if inTable != nil {
			inTable[string(key)] = true
		}
		n.listKey(l, at, key, &r, n.isUnconfirmed(&r) || r.Expires == tombstoneExpiry && n.isWriteThrough(r.Mode))
	})
	l.visited += sorted
	if inTable == nil {
		return
	}
	l.pending++
	n.secondLevel.List(at, l.prefix, func(key []byte, r *Record) {
		n.home.lastStoredRead = n.now
		if !inTable[string(key)] {
			r.Object = storedOnly
			n.listKey(l, at, key, r, !n.records.mayBePagedOut(at, key) || n.hasExpired(r))
		}
	}, func(err error) {
		n.turn()
		if err == nil {
			n.home.lastStoredRead = n.now
		} else {
			l.fail(listReadFailed)
		}
		n.checkMap(l)
		l.fail(n.problemOf(&n.slots[at]))
		n.endListPart(l)
		n.settle()
	})
}

func (n *Node) listKey(l *listing, at yr.Slot, key []byte, r *Record, unsure bool) {
	l.visited++
	if isForeign := key[0] == 0 || bytes.IndexByte(key, '$') != bytes.IndexByte(l.prefix, '$'); isForeign {
		return
	}
	listed := Listed{Key: bytes.Clone(key), Size: bindingOf(r).Size, Version: r.Version, at: uint64(at)}
	if unsure {
		l.unsure = append(l.unsure, listed)
	} else if !n.hasExpired(r) && n.unavailable(r) != yr.ObjectNotFound && !n.isAcceptedLoss(key, r) {
		l.found = append(l.found, listed)
	}
}

func (n *Node) endListPart(l *listing) {
	l.pending--
	switch {
	case l.pending > 0:
	case l.problem == listComplete && l.wantsMore() && n.now < l.at+listTime:
		n.listRound(l)
	case l.problem == listComplete && len(l.unsure) > 0:
		n.confirmListed(l)
	default:
		n.replyList(l)
	}
}

// confirmListed adds the unsure keys that exist, and responds.
func (n *Node) confirmListed(l *listing) {
	names := make([][]byte, len(l.unsure))
	for i := range l.unsure {
		names[i] = l.unsure[i].Key
	}
	n.askExist(names, func(outcomes []Outcome) {
		for _, o := range outcomes {
			if o.Code != yr.OK {
				l.fail(listUndecided)
			}
			l.unsure[o.Index].Size = o.Number
			l.found = append(l.found, l.unsure[o.Index])
		}
		n.replyList(l)
	})
}

// replyList sends the keys up to the end of the slot in which the limit is reached. Only its last frame has a count.
func (n *Node) replyList(l *listing) {
	n.late.remove(l.progressReport)
	if l.problem == listLoading {
		n.reportProgress(l)
	}
	slices.SortStableFunc(l.found, func(a, b Listed) int { return cmp.Compare(a.at, b.at) })
	var items []byte
	for i, k := range l.found {
		if i >= max(l.limit, 1) && k.at != l.found[i-1].at {
			l.next = k.at
			break
		}
		if len(items) > maxListFrame {
			n.reply(l.asked, 0, items)
			items = nil
		}
		//nolint:gosec // a slot and a size
		items = wire.AppendKeyItem(items, &wire.KeyItem{
			Key: k.Key, Index: uint32(k.at), Number: k.Version, Expires: int64(k.Size), Record: true,
		})
	}
	end := wire.KeyItem{Code: codeNext, Number: l.next << 48}
	if l.problem != listComplete {
		end.Index, end.Flags, end.Record = listIncomplete, uint8(l.problem), true
	}
	n.reply(l.asked, 1, wire.AppendKeyItem(items, &end))
}
