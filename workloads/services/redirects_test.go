package services_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"yr/pkg/edition"
	"yr/pkg/yr"
	"yr/test/inprocess"
	"yr/test/inprocess/servicetest"
)

func TestFrontPagesAreComparedBehindTheirRedirects(t *testing.T) {
	behindHTTPS := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			if r.Header.Get("X-Forwarded-Proto") == "https" {
				w.WriteHeader(status)
			} else {
				http.Redirect(w, r, "https://secure.invalid/", http.StatusMovedPermanently)
			}
		}
	}
	login := http.RedirectHandler("https://login.invalid/", http.StatusFound)
	loop := http.RedirectHandler("/", http.StatusFound)
	for what, c := range map[string]struct {
		old, next        http.Handler
		refusal, warning string
	}{
		"a page":                    {old: login, next: behindHTTPS(200)},
		"an error after a redirect": {old: login, next: behindHTTPS(500), refusal: "status 500"},
		"a new loop":                {old: behindHTTPS(200), next: loop, refusal: "more than 5 times"},
		"a new redirect elsewhere":  {old: behindHTTPS(200), next: login, refusal: "to login.invalid"},
		"an old redirect elsewhere": {old: login, next: login, warning: "the release is unchecked"},
	} {
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			serving := func(h http.Handler) servicetest.Code {
				return servicetest.Code{App: func(*inprocess.Worker) http.Handler { return h }}
			}
			cluster := servicetest.New(t)
			node := cluster.Node("a")
			node.Deploy(name, yr.Service{Interface: yr.InterfaceASGI}, serving(c.old))
			next := cluster.Function(name, yr.Service{}, serving(c.next))
			next.Environment = map[string]string{edition.Variable: "0.5"}
			warning, err := node.CheckAndCompare(t.Context(), next)
			if c.refusal != "" {
				require.ErrorContains(t, err, c.refusal)
				return
			}
			require.NoError(t, err)
			require.Contains(t, warning, c.warning)
			require.Equal(t, c.warning == "", warning == "", warning)
		})
	}
}
