package services

// Session affinity for web applications. Unlike a Session, an affinity reserves no slots, and is transparent to the client.

import (
	"crypto/sha256"
	"encoding/hex"
	"time"

	core "yr/pkg/yr"
)

// TokenLength is the length of an instance's affinity token, in hexadecimal digits.
const TokenLength = 16

// Affinity routes a request to a specific instance. If that instance has ended, any instance serves the request.
type Affinity struct {
	Token string // from App.Token
	Key   string // chosen by the client; requests with the same key go to the same instance
}

// tokenOf derives an instance's affinity token. The token cannot be guessed, and stays the same under a new owner.
func tokenOf(h *host) string {
	sum := sha256.Sum256([]byte("affinity " + h.Socket + h.Secret))
	return hex.EncodeToString(sum[:TokenLength/2])
}

// boundTo returns the instance that a request's affinity names, or nil if that instance cannot serve. An instance of an earlier release
// serves until its last request ends.
func (q *requestQueue) boundTo(r *Request) *instance {
	in := q.v.s.byToken[r.Affinity.Token]
	if in == nil {
		in = q.keys.lookup(keyOf(r))
	}
	if in == nil || in.queue.v != q.v || in.queue.key != q.key {
		return nil
	}
	if in.broken || in.isUnready() || in.Ctx.Err() != nil || in.Err() != nil {
		return nil
	}
	return in
}

// keyOf returns a request's affinity key, hashed if it is long.
func keyOf(r *Request) string {
	if len(r.Affinity.Key) <= sha256.Size {
		return r.Affinity.Key
	}
	sum := sha256.Sum256([]byte(r.Affinity.Key))
	return string(sum[:])
}

// pickFor returns the instance for a request without a session, or nil if the request must wait.
//
// hot: once per request.
func (q *requestQueue) pickFor(r *Request, now time.Time) *instance {
	if r.Affinity == (Affinity{}) {
		return q.pick(1)
	}
	in := q.boundTo(r)
	switch {
	case in == nil:
		in = q.pick(1)
		if in == nil || r.Affinity.Key == "" {
			return in
		}
		in.countSession()
	case in.used >= in.revision.f.Service.Concurrency:
		return nil
	}
	if r.Affinity.Key != "" {
		r.key = q.keys.begin(keyOf(r), in, now)
	}
	in.touchAffinity(now)
	return in
}

// countSession makes the instance the last choice, among equally loaded instances, for the next session.
func (in *instance) countSession() {
	in.queue.sessions++
	in.lastSession = in.queue.sessions
}

// touchAffinity pins an instance for its function's idle time.
func (in *instance) touchAffinity(now time.Time) {
	if in.affinityUsed.IsZero() && !in.Draining() {
		in.Pins++
	} else if in.affinityUsed.IsZero() {
		return
	}
	in.affinityUsed = now
}

// expireAffinity drops unused keys, and unpins instances whose affinity sessions are idle, or whose node is draining.
func (q *requestQueue) expireAffinity(now time.Time) {
	q.keys.expire(now, max(affinityKeyTTL, seconds(q.v.f.Service.IdleTime)))
	for _, in := range q.Ready {
		idle := in.Running() == 0 && now.Sub(in.affinityUsed) >= seconds(q.v.f.Service.IdleTime)
		if !in.affinityUsed.IsZero() && (idle || in.Draining()) {
			in.affinityUsed = time.Time{}
			in.Pins--
		}
	}
}

// forgetAffinity removes the token and keys of an instance that has ended.
func (in *instance) forgetAffinity() {
	if s := in.revision.s; s.byToken[in.token] == in {
		delete(s.byToken, in.token)
	}
	in.queue.keys.forget(in)
}

// BeginSession pins the instance. Call it when a response gives the client the instance's token.
func (a *App) BeginSession() {
	a.s.mu.Lock()
	defer a.s.mu.Unlock()
	a.in.countSession()
	a.in.touchAffinity(time.Now())
}

// VersionOf returns which of an alias's versions has the instance that a request's affinity names.
func (s *Services) VersionOf(u core.URN, versions []string, r *Request) (core.URN, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u.Version = range versions {
		if v := s.versions[u]; v != nil {
			for _, q := range v.queues {
				if q.boundTo(r) != nil {
					return u, true
				}
			}
		}
	}
	return u, false
}
