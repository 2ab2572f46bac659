package credential

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"yr/pkg/durable"
	"yr/pkg/durable/engine"
	"yr/pkg/yr"
)

func TestACredentialIsValidOnceForOneNodeAndForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const token = "the cluster's token"
		records := engine.NewMemory()
		require.NoError(t, records.Open(t.Context()))
		defer records.Close(t.Context())
		write := func(w durable.Write) {
			_, err := records.Apply(t.Context(), durable.Txn{Do: []durable.Write{w}})
			require.NoError(t, err)
		}
		issue := func(node yr.Node, token string) Credential {
			write(Allow(node, time.Hour))
			c, err := Parse(Credential{Node: node, Masters: []string{"a:1"}}.Sign(token) + "\n")
			require.NoError(t, err)
			return c
		}
		send := func(r Request) (Response, error) { return Serve(t.Context(), records, token, r) }
		refused := func(c Credential, why string) {
			_, err := c.Redeem(send)
			assert.ErrorIs(t, err, ErrRefused, why)
		}

		used := issue("used", token)
		got, err := used.Redeem(func(r Request) (Response, error) {
			lost, _ := send(r)
			assert.NotContains(t, string(lost.Token), token)
			return send(r)
		})
		require.NoError(t, err)
		assert.Equal(t, token, got)
		refused(used, "a second use")

		revoked, expired := issue("revoked", token), issue("expired", token)
		used.Node = "expired"
		refused(used, "another node")
		refused(issue("foreign", "another token"), "another cluster")
		write(Revoke("revoked"))
		refused(revoked, "revoked")
		time.Sleep(time.Hour + time.Minute)
		refused(expired, "expired")

		_, err = issue("damaged", token).Redeem(func(r Request) (Response, error) {
			response, err := send(r)
			response.Proof = nil
			return response, err
		})
		assert.ErrorContains(t, err, "not from the cluster")
	})
}

func TestOtherTextsAreNoCredentials(t *testing.T) {
	whole := Credential{Node: "a", Masters: []string{"a:1"}}.Sign("token")
	for _, text := range []string{"", "token", whole[:len(whole)-4], textPrefix + "e30"} {
		_, err := Parse(text)
		assert.ErrorContains(t, err, "not a credential", text)
	}
}
