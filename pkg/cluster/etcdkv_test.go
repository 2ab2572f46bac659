package cluster

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestARequestEndsWithItsContextOrItsOwnTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kv := etcdKV{connect: func(context.Context) (connection, error) { return connection{reign: t.Context()}, nil }}
		for _, timeout := range []time.Duration{2 * time.Second, time.Hour} {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			began := time.Now()
			_, request, done, err := kv.client(ctx)
			require.NoError(t, err)
			<-request.Done()
			require.Equal(t, min(timeout, requestTimeout), time.Since(began))
			done()
			cancel()
		}
	})
}
