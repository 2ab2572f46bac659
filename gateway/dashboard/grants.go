package dashboard

import (
	"crypto/rand"
	"crypto/sha256"
	"sync"
	"time"

	"yr/pkg/yr"
)

const (
	// SessionLifetime is how long a browser stays logged in.
	SessionLifetime = 12 * time.Hour

	maxGrants     = 10_000
	maxPerSubject = 100 // per credential; one more replaces the oldest
	grantPrefix   = "yrd_"
)

// A grant lets a random secret stand for a credential.
type grant struct {
	credential string
	expires    time.Time
}

// grants are kept in memory, under the digests of their secrets.
type grants struct {
	lifetime time.Duration

	mu  sync.Mutex
	all map[[sha256.Size]byte]grant
}

func newGrants(lifetime time.Duration) *grants {
	return &grants{lifetime: lifetime, all: map[[sha256.Size]byte]grant{}}
}

func (gs *grants) add(credential string) (secret string, expires time.Time, _ error) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	var oldest [sha256.Size]byte
	now, same := time.Now(), 0
	for key, g := range gs.all {
		if !now.Before(g.expires) {
			delete(gs.all, key)
		} else if g.credential == credential {
			same++
			if same == 1 || g.expires.Before(gs.all[oldest].expires) {
				oldest = key
			}
		}
	}
	if same >= maxPerSubject {
		delete(gs.all, oldest)
	}
	if len(gs.all) >= maxGrants {
		return "", expires, yr.E("log in", yr.RateLimited, "this dashboard has %d logins, which is its limit; log out elsewhere or use another master", maxGrants)
	}
	secret, expires = grantPrefix+rand.Text(), now.Add(gs.lifetime)
	gs.all[sha256.Sum256([]byte(secret))] = grant{credential, expires}
	return secret, expires, nil
}

func (gs *grants) find(secret string) (grant, bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	g := gs.all[sha256.Sum256([]byte(secret))]
	return g, time.Now().Before(g.expires)
}

// take finds a grant and removes it.
func (gs *grants) take(secret string) (grant, bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	key := sha256.Sum256([]byte(secret))
	g := gs.all[key]
	delete(gs.all, key)
	return g, time.Now().Before(g.expires)
}
