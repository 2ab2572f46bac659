package access

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"yr/pkg/yr"
)

// newPair returns the Owners of the node that makes IDs, and of one that asks it while reachable returns nil.
func newPair(t *testing.T, reachable func(context.Context) error) (home, asker *Owners) {
	home = New(Options{Tag: yr.Tag([]byte("one"))})
	asker = New(Options{Tag: yr.Tag([]byte("two")), AskHome: func(ctx context.Context, id yr.ID, tenant yr.Tenant) error {
		if err := reachable(ctx); err != nil {
			return err
		}
		return home.Respond(id, tenant)
	}})
	home.Load(t.TempDir())
	asker.Load(t.TempDir())
	return home, asker
}

func TestSessionsAndRequestsAdmitOnlyWhatIsKnownToBeTheTenants(t *testing.T) {
	homes := map[string]error{
		"responds": nil, "is silent": errors.New("no response"), "is lost": yr.E("locate", yr.ObjectNotFound, "lost"),
	}
	missing := map[Kind]yr.Code{Object: yr.ObjectNotFound, Instance: yr.InstanceNotFound, Work: yr.ObjectNotFound}
	nobodyKnows := func(context.Context) (yr.Tenant, error) { return "", nil }
	for state, failure := range homes {
		for _, owner := range []yr.Tenant{"shop", "bank", ""} {
			for kind, want := range missing {
				t.Run(fmt.Sprintf("home %s, owner %q, kind %d", state, owner, kind), func(t *testing.T) {
					home, asker := newPair(t, func(context.Context) error { return failure })
					id := home.opt.Tag.NewID()
					if owner != "" {
						home.Record(id.Prefix(), owner)
					}
					switch {
					case state == "is silent":
						want = yr.Unavailable
					case state == "responds" && owner == "shop":
						want = yr.OK
					case state == "responds" && owner == "bank":
						want = yr.Unauthorized
					}
					err := asker.Check(Question{id, kind, "shop"})
					if kind == Work {
						err = asker.CheckWork(t.Context(), id.String(), "shop", nobodyKnows)
					}
					require.Equal(t, want, yr.CodeOf(err), err)
					require.Equal(t, want == yr.Unavailable, errors.Is(err, ErrUndecided))
				})
			}
		}
	}
}

func TestChecksDoNotWaitWhileAnAnswerIsAwaited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		returns := time.Now().Add(3 * time.Minute)
		home, asker := newPair(t, func(ctx context.Context) error {
			if time.Now().Before(returns) {
				<-ctx.Done()
			}
			return ctx.Err()
		})
		prefix := home.opt.Tag.NewPrefix()
		home.Record(prefix, "shop")
		awaited := make(chan error)
		go func() { awaited <- asker.Await(t.Context(), Question{ID: prefix.ID(1), Tenant: "shop"})(prefix.ID(2)) }()
		synctest.Wait()
		for now := time.Now(); now.Before(returns); now = time.Now() {
			require.ErrorIs(t, asker.Check(Question{ID: prefix.ID(3), Tenant: "shop"}), ErrUndecided)
			require.Equal(t, now, time.Now())
			time.Sleep(time.Second)
		}
		require.NoError(t, <-awaited)
		require.NoError(t, asker.Check(Question{ID: prefix.ID(3), Tenant: "shop"}))
	})
}
