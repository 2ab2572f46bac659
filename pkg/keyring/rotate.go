package keyring

// A rotation is one record. The leader moves it to the next step when every reachable node has applied the present one.

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"yr/pkg/certs"
	"yr/pkg/credential"
	"yr/pkg/durable"
	"yr/pkg/peer"
	"yr/pkg/retry"
	"yr/pkg/secrets"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

const rotateOp = "rotate the credentials"

type step string

const (
	accepting step = "accept" // nodes use the old token, and also accept the new one
	using     step = "use"    // nodes use the new token, and still accept the old one
	retiring  step = "retire" // nodes refuse the old token
	finished  step = "finished"
)

// rotation is the value of rotationKey.
type rotation struct {
	credential.Rotation
	From    string                `json:"from"` // the fingerprint of the old token
	To      string                `json:"to"`
	Step    step                  `json:"step"`
	Begun   time.Time             `json:"begun"`
	Sealed  map[peer.Key]envelope `json:"sealed,omitempty"`  // the new token for each master; other nodes ask a master
	Problem string                `json:"problem,omitempty"` // why the leader's last attempt at Step has failed
}

func (r rotation) isRunning() bool { return r.To != "" && r.Step != finished }

func (r rotation) progress() string {
	switch {
	case !r.isRunning():
		return ""
	case r.Problem == "":
		return fmt.Sprintf("step %q", r.Step)
	}
	return fmt.Sprintf("step %q: %s", r.Step, r.Problem)
}

// advance brings a node's tokens to the rotation's step. It never takes them back, because a snapshot may be outdated.
func (r rotation) advance(ring tokens.Ring, token string) tokens.Ring {
	if !ring.Knows(token) {
		ring.Next = token
	}
	if r.Step != accepting && ring.Next == token {
		ring = tokens.Ring{Current: token, Former: append(slices.Clone(ring.Former), ring.Current), Overlap: true}
	}
	if r.Step != accepting && r.Step != using && ring.Current == token {
		ring.Overlap = false
	}
	return ring
}

// obtain returns the new token of a rotation.
func (s *Service) obtain(ctx context.Context, r rotation) (string, error) {
	k := s.opt.Keyring
	if token, ok := k.Ring().Find(r.To); ok {
		return token, nil
	}
	if e, ok := r.Sealed[s.key]; ok && tokens.Fingerprint(k.Ring().Current) == r.From {
		token, err := k.unseal(e, "rotation "+r.To)
		return string(token), err
	}
	const rounds = 5 // the masters learn of the rotation, and of a new node, at the same moment as this node
	for range rounds {
		for _, address := range s.opt.Cluster.MasterAddresses() {
			err := s.opt.Peers.RenewFrom(ctx, address)
			if token, ok := k.Ring().Find(r.To); ok {
				return token, nil
			} else if yr.CodeOf(err) == yr.DiskFailed {
				return "", err
			}
		}
		retry.Sleep(ctx, pollInterval)
	}
	return "", yr.E(rotateOp, yr.Communication, "no master has given node %s the new token", s.opt.Node)
}

// Rotate replaces the token, the authorities and the records' key, and returns when the old ones are refused.
// If a rotation is running, it waits for that one first, whose token a node that was removed since may have.
func (s *Service) Rotate(ctx context.Context, request credential.Rotation) (none credential.Holders, _ error) {
	ctx, cancel := context.WithTimeout(ctx, credential.RotateTimeout)
	defer cancel()
	if err := s.requireKeys(ctx, "rotating the credentials"); err != nil {
		return none, err
	}
	if err := s.followChangedToken(ctx, replacingKey); err != nil { // its first step would delete the rotation
		return none, err
	}
	if err := s.Sync(ctx); err != nil {
		return none, err
	}
	if err := s.awaitRest(ctx); err != nil {
		return none, err
	}
	err := s.update(ctx, func(now *snapshot) (durable.Txn, error) { return s.beginning(ctx, now, request) })
	if err != nil {
		return none, err
	}
	if err := s.awaitRest(ctx); err != nil {
		return none, err
	}
	return s.Holders(ctx)
}

// awaitRest waits until no rotation runs.
func (s *Service) awaitRest(ctx context.Context) error {
	progress := "an unknown step, because this node cannot read the records"
	for ok := true; ok; ok = retry.Sleep(ctx, pollInterval) {
		r, err := s.readRotation(ctx)
		if err != nil {
			continue
		}
		if progress = r.progress(); progress == "" {
			return nil
		}
	}
	return yr.E(rotateOp, yr.DeadlineExceeded, "a rotation is still at %s; it goes on, and `yr credentials` shows it", progress)
}

func (s *Service) readRotation(ctx context.Context) (rotation, error) {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	r, _, err := s.opt.Records.Get(ctx, rotationKey)
	return (&snapshot{records: map[string]durable.Record{rotationKey: r}}).rotation(), err
}

// PrepareBackup leaves no record under a former key. It fails during a rotation, when the operator may not have the
// token that would open the backup.
func (s *Service) PrepareBackup(ctx context.Context) error {
	if err := s.followChangedToken(ctx, finished); err != nil {
		return err
	}
	return s.CheckNoRotation(ctx)
}

// AwaitRotation returns when no rotation runs, or when one has taken longer than `yr credentials rotate` waits.
func (s *Service) AwaitRotation(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, credential.RotateTimeout)
	defer cancel()
	_ = s.awaitRest(ctx)
}

// CheckNoRotation fails a backup during a rotation.
func (s *Service) CheckNoRotation(ctx context.Context) error {
	r, err := s.readRotation(ctx)
	if r.isRunning() {
		return yr.E("back up", yr.Communication, "the credentials are being rotated (%s); try again afterwards", r.progress())
	}
	return err
}

// beginning makes the new token, and returns the transaction that begins its rotation.
func (s *Service) beginning(ctx context.Context, now *snapshot, request credential.Rotation) (none durable.Txn, _ error) {
	if now.rotation().isRunning() {
		return none, yr.E(rotateOp, yr.AlreadyRunning, "another rotation has just begun; `yr credentials` shows it")
	}
	if err := s.apply(ctx, now); err != nil {
		return none, err
	}
	masters, err := s.opt.Cluster.MasterNames(ctx)
	if err != nil {
		return none, err
	}
	old := s.opt.Keyring.Ring().Current
	token := successor(old)
	r := rotation{
		Rotation: request, From: tokens.Fingerprint(old), To: tokens.Fingerprint(token), Step: accepting,
		Begun: time.Now().UTC(), Sealed: map[peer.Key]envelope{},
	}
	for _, name := range masters {
		m, ok := now.member(name)
		if !ok {
			return none, yr.E(rotateOp, yr.VersionMismatch, "master %s has no key of its own, and could not get the new "+
				"token; start it with yr %s, or run `yr masters remove %[1]s`", name, release)
		}
		key := peer.Key(m.Key)
		if r.Sealed[key], err = s.opt.Keyring.seal(key, "rotation "+r.To, []byte(token)); err != nil {
			return none, err
		}
	}
	return r.replace(now, s.audit("ROTATE", "credentials", "begun")), nil
}

// successor makes a token that asks for TLS if the old one does.
func successor(old string) string {
	var raw [16]byte
	_, _ = rand.Read(raw[:]) // never fails
	if certs.RequiresTLS(old) {
		return certs.TokenPrefix + hex.EncodeToString(raw[:])
	}
	return hex.EncodeToString(raw[:])
}

func (r rotation) replace(now *snapshot, also ...durable.Write) durable.Txn {
	return durable.Txn{
		If: []durable.Condition{now.unchanged(rotationKey)}, Do: append(also, durable.Write{Key: rotationKey, Value: encode(r)}),
	}
}

// rotateOneStep is the leader's work. The next leader may repeat any of it.
func (s *Service) rotateOneStep(ctx context.Context) error {
	now, err := read(ctx, s.opt.Records)
	if err != nil || !now.rotation().isRunning() {
		return err
	}
	r := now.rotation()
	next, err := s.completeStep(ctx, now)
	if err != nil {
		if r.Problem != err.Error() {
			r.Problem = err.Error()
			_, _ = s.commit(ctx, r.replace(now)) // only for people
		}
		retry.Sleep(ctx, retryInterval)
		return err
	}
	var also []durable.Write
	r.Step, r.Problem = next, ""
	if next == finished {
		r.Sealed = nil
		also = append(also, s.audit("ROTATE", "credentials", "the token, the authority and the records' key are replaced"))
	}
	_, err = s.commit(ctx, r.replace(now, also...))
	return err
}

func (s *Service) completeStep(ctx context.Context, now *snapshot) (next step, _ error) {
	if err := s.syncAll(ctx, now); err != nil {
		return "", err
	}
	r := now.rotation()
	switch r.Step {
	case accepting:
		return using, s.replaceKey(ctx, r)
	case using:
		return retiring, nil
	}
	if r.RevokeTokens {
		if err := tokens.RevokeBefore(ctx, s.opt.Records, now.records[rotationKey].Revision); err != nil {
			return "", err
		}
	}
	return finished, s.opt.Records.Reencrypt(ctx)
}

// syncAll asks one node after the other, so that only one master at a time restarts its registry.
func (s *Service) syncAll(ctx context.Context, now *snapshot) error {
	nodes, err := s.nodes(ctx)
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(nodes)) {
		if m, _ := now.member(name); m.Leaving || !nodes[name].State.IsReachable() {
			continue
		}
		if err := s.opt.Cluster.AskToSync(ctx, nodes[name].Address); err != nil {
			return fmt.Errorf("waiting for node %s: %w", name, err)
		}
	}
	return nil
}

// replaceKey puts the records under the new token, and only then stores that token in them.
func (s *Service) replaceKey(ctx context.Context, r rotation) error {
	ctx, cancel := context.WithTimeout(ctx, recordsTimeout)
	defer cancel()
	if err := s.learnFormerTokens(ctx); err != nil {
		return err
	}
	token, ok := s.opt.Keyring.Ring().Find(r.To)
	if !ok {
		return yr.E(rotateOp, yr.Communication, "the leader has not got the new token yet")
	}
	if err := s.opt.Records.ReplaceKey(ctx, token); err != nil {
		return err
	}
	_, err := durable.Put(ctx, s.opt.Records, secrets.TokensRecord, encode(s.opt.Keyring.Ring().All()))
	return err
}
