package sim

import (
	"net/http"
	"testing"
	"time"

	"yr/pkg/edition"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

func TestWithoutAnEditionATenantKeepsAnUnusedName(t *testing.T) { takeUnusedName(t, false) }

func TestAnUnusedNameBecomesFree(t *testing.T) { takeUnusedName(t, true) }

func takeUnusedName(t *testing.T, raised bool) {
	simulate(t, "go test ./test/sim -run "+t.Name(), func(t *testing.T) {
		c := startAging(t, withoutEdition)
		if raised {
			_, err := c.founder.current().run.Membership().RaiseEdition(t.Context(), edition.Newest, false)
			check(err)
		}
		register := func(tenant yr.Tenant) error {
			var issued tokens.Issued
			c.send(http.MethodPost, "/yr/v1/tokens", tokens.Request{Tenant: tenant, Role: tokens.Developer}, &issued)
			return c.outside.request(t.Context(), c.agent, http.MethodPut, "/actors", map[string]any{
				"code":    map[string]any{"pickle": []byte("Room"), "processes": 1, "tenant": tenant},
				"classes": []any{map[string]any{"name": "Room", "actions": []string{"set"}, "idle": 2}},
			}, nil, "Authorization: Bearer "+issued.Text)
		}
		c.must(register("first"))
		c.send(http.MethodDelete, "/actors/Room", nil, nil)
		extraVirtualSeconds.Add(maxVirtualSeconds)
		for range 4 {
			c.skip(day)
			time.Sleep(renewalTime + time.Second)
		}
		c.must(register("second"))
		// For an administrator, the plain name means the class of the tenant that holds the claim.
		err := c.outside.request(t.Context(), c.agent, http.MethodPost, "/actors/Room/one/set", 1, nil)
		if (err == nil) != raised {
			c.violationf("a call by the plain name has the error %v", err)
		}
	})
}
