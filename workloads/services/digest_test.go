package services

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/sdk/go/yr"
	"yr/workloads/pool"
)

// A new field of the spec changes the digest, unless withoutNewerFields has it. An upgrade would then replace every instance.
func TestADigestIsThatOfTheLastRelease(t *testing.T) {
	spec := pool.Spec{Job: "j", Tenant: "shop", Module: "m", Env: map[string]string{"A": "b"}, Options: yr.InvokeOptions{CPU: 100}}
	require.Equal(t, "48f3623a41b7e3b62695c0affa6d184ab3e7323d8192cb40def6aa2058a975fc", digest(spec), "0.5.0 computes this")
}
