package container

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func TestTheSubnetCollidesWithNoRoute(t *testing.T) {
	for routes, want := range map[string]string{
		"0.0.0.0/0 128.0.0.0/1 10.0.2.0/24": "198.19.254.0/24",
		"198.18.0.0/15":                     "203.0.113.0/24",
		"198.0.0.0/8 203.0.113.7/32":        "172.30.254.0/24",
		strings.Join(subnets, " "):          "",
	} {
		var parsed []netip.Prefix
		for route := range strings.FieldsSeq(routes) {
			parsed = append(parsed, netip.MustParsePrefix(route))
		}
		if got, err := freeSubnet(parsed); want == "" {
			require.ErrorContains(t, err, "values.containers.subnet")
		} else {
			require.Equal(t, want, got.String(), routes)
		}
	}
}

func TestAChosenSubnetAndTheNodesSearchDomains(t *testing.T) {
	s := Spec{Subnet: netip.MustParsePrefix("10.9.8.0/24")}
	require.NoError(t, s.chooseSubnet())
	require.Equal(t, "nameserver 10.9.8.3\nsearch a.test b.test\noptions ndots:5\n",
		s.resolvConf("# search old\nnameserver 127.0.0.53\nsearch\ta.test b.test\noptions ndots:5"))
}

func TestFindAccount(t *testing.T) {
	root := t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(root, "etc"), 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(root, "users"), []byte("app:x:7:8::/home/app:"), 0o600))
	require.NoError(t, os.Symlink("/../users", filepath.Join(root, "etc/passwd")), "a link stays in the image")
	require.NoError(t, unix.Mkfifo(filepath.Join(root, "etc/group"), 0o600), "a pipe does not block")
	for name, want := range map[string]string{
		"": "0:0 /root", "root:root": "0:0 /root", "app": "7:8 /home/app", "7:9": "7:9 /home/app", "99": "99:0 /",
	} {
		account, err := FindAccount(root, name, 100)
		require.NoError(t, err)
		require.Equal(t, want, account.String()+" "+account.Home, name)
	}
	for name, want := range map[string]string{"daemon": "unable to find user", "100": "have 0 to 99", "app:100": "have 0 to 99"} {
		_, err := FindAccount(root, name, 100)
		require.ErrorContains(t, err, want)
	}
}
