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
func (p *line) boundTo(r *Request) *instance {
	in := p.v.s.byToken[r.Affinity.Token]
	if in == nil {
		in = p.byKey[keyOf(r)]
	}
	if in == nil || in.p.v != p.v || in.p.key != p.key || in.broken || in.Life.Err() != nil || in.Err() != nil {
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
func (p *line) pickFor(r *Request, now time.Time) *instance {
	if r.Affinity == (Affinity{}) {
		return p.pick(1)
	}
	in := p.boundTo(r)
	switch {
	case in == nil:
		if in = p.pick(1); in == nil || r.Affinity.Key == "" {
			return in
		}
		if key := keyOf(r); len(p.byKey) < MaxAffinityKeys || p.byKey[key] != nil {
			p.byKey[key] = in
		}
	case in.used >= in.job.f.Service.Concurrency:
		return nil
	}
	in.visit(now)
	return in
}

// visit keeps an instance from being scaled in for the idle time of its function.
func (in *instance) visit(now time.Time) {
	if in.visited.IsZero() && !in.Leaving() {
		in.Pins++
	} else if in.visited.IsZero() {
		return
	}
	in.visited = now
}

// expireVisits lets go of instances whose sessions are idle, or whose node is being drained.
func (p *line) expireVisits(now time.Time) {
	for _, in := range p.Ready {
		idle := in.Running() == 0 && now.Sub(in.visited) >= seconds(p.v.f.Service.IdleTime)
		if !in.visited.IsZero() && (idle || in.Leaving()) {
			in.visited = time.Time{}
			in.Pins--
		}
	}
}

// forgetAffinity is told that an instance has ended.
func (in *instance) forgetAffinity() {
	if s := in.job.s; s.byToken[in.token] == in {
		delete(s.byToken, in.token)
	}
	maps.DeleteFunc(in.p.byKey, func(_ string, bound *instance) bool { return bound == in })
}

// BeginSession says that the answer gives the client the instance's token.
func (a *App) BeginSession() {
	a.s.mu.Lock()
	defer a.s.mu.Unlock()
	a.in.visit(time.Now())
}

// VersionOf returns the version, among those that an alias may lead to, that has the instance of an affinity.
func (s *Services) VersionOf(u core.URN, versions []string, r *Request) (core.URN, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u.Version = range versions {
		if v := s.versions[u]; v != nil {
			for _, p := range v.lines {
				if p.boundTo(r) != nil {
					return u, true
				}
			}
		}
	}
	return u, false
}
