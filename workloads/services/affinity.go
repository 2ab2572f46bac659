package services

// Session affinity of web applications. Unlike a Session it reserves no slots, and the client need not know of it.

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"time"

	core "yr/pkg/yr"
)

const (
	// TokenLength is that of the token of an instance, in hexadecimal digits.
	TokenLength = 16
	// MaxAffinityKeys bounds the keys that one version of a function remembers. Further keys have no affinity.
	MaxAffinityKeys = 100_000
)

// Affinity names the instance that a request needs. If that has ended, any instance takes the request.
type Affinity struct {
	Token string // as App.Token gave it
	Key   string // chosen by the client: requests with the same key go to the instance that had the first
}

// tokenOf cannot be guessed, and is the same for the next owner of the instance.
func tokenOf(h *host) string {
	sum := sha256.Sum256([]byte("affinity " + h.Socket + h.Secret))
	return hex.EncodeToString(sum[:TokenLength/2])
}

// boundTo returns the instance of a request's affinity while that can serve it. An instance of an earlier
// release does so until its last request has ended.
func (q *requestQueue) boundTo(r *Request) *instance {
	in := q.v.s.byToken[r.Affinity.Token]
	if in == nil {
		in = q.byKey[keyOf(r)]
	}
	if in == nil || in.queue.v != q.v || in.queue.key != q.key || in.broken || in.Ctx.Err() != nil || in.Err() != nil {
		return nil
	}
	return in
}

// keyOf bounds the size of a key.
func keyOf(r *Request) string {
	if len(r.Affinity.Key) <= sha256.Size {
		return r.Affinity.Key
	}
	sum := sha256.Sum256([]byte(r.Affinity.Key))
	return string(sum[:])
}

// pickFor returns the instance for a request without a session; nil if it must wait.
//
// hot: once per request.
func (q *requestQueue) pickFor(r *Request, now time.Time) *instance {
	if r.Affinity == (Affinity{}) {
		return q.pick(1)
	}
	in := q.boundTo(r)
	switch {
	case in == nil:
		if in = q.pick(1); in == nil || r.Affinity.Key == "" {
			return in
		}
		if key := keyOf(r); len(q.byKey) < MaxAffinityKeys || q.byKey[key] != nil {
			q.byKey[key] = in
		}
	case in.used >= in.revision.f.Service.Concurrency:
		return nil
	}
	in.touchAffinity(now)
	return in
}

// touchAffinity keeps an instance from being scaled in for the idle time of its function.
func (in *instance) touchAffinity(now time.Time) {
	if in.affinityUsed.IsZero() && !in.Draining() {
		in.Pins++
	} else if in.affinityUsed.IsZero() {
		return
	}
	in.affinityUsed = now
}

// expireAffinity lets go of instances whose sessions are idle, or whose node is being drained.
func (q *requestQueue) expireAffinity(now time.Time) {
	for _, in := range q.Ready {
		idle := in.Running() == 0 && now.Sub(in.affinityUsed) >= seconds(q.v.f.Service.IdleTime)
		if !in.affinityUsed.IsZero() && (idle || in.Draining()) {
			in.affinityUsed = time.Time{}
			in.Pins--
		}
	}
}

// forgetAffinity is told that an instance has ended.
func (in *instance) forgetAffinity() {
	if s := in.revision.s; s.byToken[in.token] == in {
		delete(s.byToken, in.token)
	}
	maps.DeleteFunc(in.queue.byKey, func(_ string, bound *instance) bool { return bound == in })
}

// BeginSession says that the answer gives the client the instance's token.
func (a *App) BeginSession() {
	a.s.mu.Lock()
	defer a.s.mu.Unlock()
	a.in.touchAffinity(time.Now())
}

// VersionOf returns the version, among those that an alias may lead to, that has the instance of an affinity.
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
