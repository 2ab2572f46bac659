package s3client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"yr/pkg/config"
)

// standIn is a store and a token service. It is the client's transport, so no test opens a connection.
// The key of a role is the caller's key followed by ">" and the role.
type standIn struct {
	lifetime time.Duration // of a role's keys
	assumed  int
	key      string // of the last request to the store
}

func (s *standIn) RoundTrip(r *http.Request) (*http.Response, error) {
	_, key, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	key, _, _ = strings.Cut(key, "/")
	w := httptest.NewRecorder()
	switch {
	case r.URL.Host != "store.test" && r.URL.Host != "roles.test":
		panic("a request for " + r.URL.Host)
	case r.URL.Host == "store.test" && key != "":
		s.key = key
		w.WriteHeader(http.StatusNoContent)
	case r.URL.Host == "store.test", r.FormValue("RoleArn") == "forbidden":
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, "<Error><Code>AccessDenied</Code><Message>Access Denied</Message></Error>")
	default:
		s.assumed++
		key += r.FormValue("WebIdentityToken") + ">" + r.FormValue("RoleArn") + r.FormValue("ExternalId")
		//nolint:gosec // no browser reads this
		fmt.Fprintf(w, `<%[1]sResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><%[1]sResult><Credentials>`+
			`<AccessKeyId>%s</AccessKeyId><SecretAccessKey>s</SecretAccessKey><Expiration>%s</Expiration>`+
			`</Credentials></%[1]sResult></%[1]sResponse>`, r.FormValue("Action"), key, time.Now().Add(s.lifetime).Format(time.RFC3339))
	}
	return w.Result(), nil
}

// withConfig returns a function that makes a request as a user with that config file and the profile "base".
func (s *standIn) withConfig(t *testing.T, chosen, text string) (request func() error) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("AWS_PROFILE", chosen)
	t.Chdir(home)
	require.NoError(t, os.Mkdir(".aws", 0o700))
	//nolint:gosec // keys of the stand-in
	files := map[string]string{"config": text, "credentials": "[base]\naws_access_key_id=user\naws_secret_access_key=s", "web": "pod\n"}
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(".aws", name), []byte(text), 0o600))
	}
	client, err := New(config.Bucket{Endpoint: "store.test", RoleEndpoint: "http://roles.test", Region: "here"}, s)
	require.NoError(t, err)
	return func() error { return client.RemoveObject(t.Context(), "bucket", "k", minio.RemoveObjectOptions{}) }
}

const withRole = "[default]\nrole_arn=writer\n"

func TestProfiles(t *testing.T) {
	for _, row := range []struct{ name, chosen, config, key, says string }{
		{name: "keys", chosen: "base", key: "user"},
		{name: "keys before a role", chosen: "base", config: "[profile base]\nrole_arn=writer", key: "user"},
		{name: "a role", config: withRole + "source_profile=base\nexternal_id=7", key: "user>writer7"},
		{name: "two roles", config: withRole + "source_profile=a\n[profile a]\nrole_arn=a\nsource_profile=base", key: "user>a>writer"},
		{name: "a web identity", config: withRole + "web_identity_token_file=.aws/web", key: "pod>writer"},
		{name: "a refused role", config: "[default]\nrole_arn=forbidden\nsource_profile=base", says: "cannot assume the role forbidden: Access Denied"},
		{name: "a circle", config: withRole + "source_profile=default", says: `leads back to "default"`},
		{name: "a missing source", config: withRole + "source_profile=absent", says: `"absent" is missing`},
		{name: "a source that is no profile", config: withRole + "credential_source=Environment", says: "obs_use_role"},
		{name: "a second factor", config: withRole + "source_profile=base\nmfa_serial=1", says: "mfa_serial"},
		{name: "a missing profile", chosen: "absent", says: `"absent" is missing`},
		{name: "half a pair of keys", config: "[default]\naws_access_key_id=user", says: "aws_secret_access_key"},
		{name: "a malformed file", config: "[default]\nhunter2", says: "config has a line"},
		{name: "no credentials", config: "[default]\nregion=here", says: "was not signed"},
		{name: "no profile", says: "was not signed"},
	} {
		t.Run(row.name, func(t *testing.T) {
			s := &standIn{lifetime: time.Hour}
			err := s.withConfig(t, row.chosen, row.config)()
			if row.says == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, row.says)
				require.NotContains(t, err.Error(), "hunter2")
			}
			require.Equal(t, row.key, s.key)
		})
	}
}

func TestTheKeysOfARoleAreRenewedWhenTheyExpire(t *testing.T) {
	s := &standIn{lifetime: -time.Minute}
	request := s.withConfig(t, "", withRole+"source_profile=base")
	require.NoError(t, request())
	s.lifetime, s.assumed = time.Hour, 0
	require.NoError(t, request())
	require.NoError(t, request())
	require.Equal(t, 1, s.assumed)
}
