package keyring

// The records under "credentials/". They have no secret that a node's own key does not protect.

import (
	"context"
	"encoding/json"
	"iter"
	"strings"
	"time"

	"yr/pkg/credential"
	"yr/pkg/durable"
	"yr/pkg/peer"
	"yr/pkg/yr"
)

const (
	prefix = "credentials/"
	// rotationKey has the last rotation. It sorts first, so that a read in pages has no roster that is older.
	rotationKey   = prefix + "current"
	membersPrefix = prefix + "members/" // NODE: a credential.Holder
	revokedPrefix = prefix + "revoked/" // KEY: the name of its node

	recordsTimeout = 5 * time.Second // limits one request to the records
)

// roster says which keys belong to the cluster. Its maps are never changed.
type roster struct {
	Members map[peer.Key]credential.Holder `json:"members,omitempty"`
	Revoked map[peer.Key]bool              `json:"revoked,omitempty"`
}

// masters returns the members that may hand out new tokens.
func (r roster) masters() roster {
	masters := map[peer.Key]credential.Holder{}
	for key, m := range r.Members {
		if m.Master && !m.Leaving {
			masters[key] = m
		}
	}
	return roster{Members: masters}
}

// snapshot is a copy of the records, which is never changed.
type snapshot struct {
	records  map[string]durable.Record
	revision durable.Revision
}

func read(ctx context.Context, records durable.Store) (*snapshot, error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	s := &snapshot{records: map[string]durable.Record{}}
	for from := prefix; ; {
		page, err := records.Range(ctx, from, durable.PrefixEnd(prefix), 0)
		if err != nil {
			return nil, yr.Wrap("read the nodes' credentials", yr.Communication, err)
		}
		if from == prefix {
			s.revision = page.Revision
		}
		for _, r := range page.Records {
			s.records[r.Key], from = r, r.Key+"\x00"
		}
		if !page.More {
			return s, nil
		}
	}
}

// names yields the rest of each key that has a prefix.
func (s *snapshot) names(prefix string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for key := range s.records {
			if name, ok := strings.CutPrefix(key, prefix); ok && !yield(name) {
				return
			}
		}
	}
}

// unchanged is the condition that a record is as in the snapshot.
func (s *snapshot) unchanged(key string) durable.Condition {
	return durable.Condition{Key: key, Revision: s.records[key].Revision}
}

func (s *snapshot) member(node yr.Node) (m credential.Holder, ok bool) {
	ok = json.Unmarshal(s.records[membersPrefix+string(node)].Value, &m) == nil
	_, m.Leaving = s.records[credential.LeavingPrefix+string(node)]
	return m, ok
}

func (s *snapshot) roster() roster {
	r := roster{Members: map[peer.Key]credential.Holder{}, Revoked: map[peer.Key]bool{}}
	for node := range s.names(membersPrefix) {
		if m, ok := s.member(yr.Node(node)); ok {
			r.Members[peer.Key(m.Key)] = m
		}
	}
	for key := range s.names(revokedPrefix) {
		r.Revoked[peer.Key(key)] = true
	}
	return r
}

func (s *snapshot) rotation() (r rotation) {
	_ = json.Unmarshal(s.records[rotationKey].Value, &r) // it stays empty if there has been none
	return r
}

// ForgetNodes runs when a new cluster begins with an old cluster's records. Those may list nodes that were removed
// since, so every node registers its key again. The masters of a backup are gone, and with them an unfinished rotation.
func ForgetNodes(ctx context.Context, records durable.Store, fromBackup bool) error {
	for r, err := range durable.All(ctx, records, prefix) {
		isOfNode := strings.HasPrefix(r.Key, membersPrefix) || strings.HasPrefix(r.Key, credential.LeavingPrefix)
		if err == nil && (isOfNode || fromBackup && r.Key == rotationKey) {
			err = durable.Delete(ctx, records, r.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
