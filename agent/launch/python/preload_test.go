package python

import (
	"testing"

	"github.com/stretchr/testify/require"

	"yr/agent/launch/language"
	"yr/pkg/yr"
)

func TestPreloadedModulesAreSharedOnlyWithinAJob(t *testing.T) {
	p := New(Options{Interpreter: "python3"})
	p.Open(language.Host{Env: map[string]string{preloadVariable: "inherited"}})
	template := func(job yr.Job, instance, modules string) language.Template {
		env := map[string]string{"INSTANCE_ID": instance, preloadVariable: modules}
		return p.Template(&language.Spec{Job: job, Env: env})
	}
	require.Equal(t, template("a", "1", "pandas").Key, template("a", "2", "pandas").Key)
	require.NotEqual(t, template("a", "1", "pandas").Key, template("b", "1", "pandas").Key)
	require.Contains(t, template("a", "1", "pandas").Env, "OMP_NUM_THREADS=1")

	require.True(t, template("a", "1", "").Ordinary)
	require.NotContains(t, template("a", "1", "").Env, preloadVariable+"=inherited")
}
