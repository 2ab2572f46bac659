package images

// Credentials, and the private addresses to which a registry may refer a pull.

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
)

// Resolve implements authn.Keychain. If the credential program is not installed, the pull is anonymous.
func (e *endpoint) Resolve(target authn.Resource) (authn.Authenticator, error) {
	auth, err := authn.DefaultKeychain.Resolve(target)
	if err != nil && strings.Contains(err.Error(), exec.ErrNotFound.Error()) { // the library keeps only the text
		e.noCredentials = err
		return authn.Anonymous, nil
	}
	return auth, err
}

// referrals implements values.registries.private_hosts. The registry library refuses redirects and token servers at
// private IP addresses, and has no option for exceptions. So it sees an allowed address under a name.
type referrals struct {
	next  http.RoundTripper
	hosts []string
}

func aliasOf(index int) string { return fmt.Sprintf("private-host-%d.invalid", index) }

// RoundTrip implements http.RoundTripper.
func (t referrals) RoundTrip(request *http.Request) (*http.Response, error) {
	for i, host := range t.hosts {
		if request.URL.Host == aliasOf(i) {
			request = request.Clone(request.Context())
			request.URL.Host, request.Host = host, host
		}
	}
	response, err := t.next.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	for i, host := range t.hosts {
		for _, values := range [][]string{response.Header.Values("Location"), response.Header.Values("WWW-Authenticate")} {
			for k := 0; k < len(values) && host != request.URL.Host; k++ {
				values[k] = strings.Replace(values[k], "://"+host+"/", "://"+aliasOf(i)+"/", 1)
			}
		}
	}
	return response, nil
}
