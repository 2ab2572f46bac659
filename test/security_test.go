package test

import (
	"context"
	"crypto/tls"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"yr/gateway/httpapi"
	"yr/pkg/certs"
	"yr/sdk/go/datasystem"
	"yr/test/harness"
)

func setAll(settings ...string) (args []string) {
	for _, s := range settings {
		args = append(args, "-s", s)
	}
	return args
}

func endpointsOf(t *testing.T, c *harness.Cluster) httpapi.MasterInfo {
	api := c.API()
	defer api.Close()
	info, err := api.MasterInfo(t.Context())
	require.NoError(t, err)
	return info
}

// issued makes an authority and a certificate for 127.0.0.1, and returns clients that believe it.
func issued(t *testing.T) (dir string, browser, holder *tls.Config) {
	dir = t.TempDir()
	files := certs.Files{CA: dir + "/ca.crt", Cert: dir + "/module.crt", Key: dir + "/module.key"}
	ca, err := certs.NewAuthority(dir, time.Now())
	require.NoError(t, err)
	pair, err := ca.Issue(certs.Request{Name: "one", Hosts: []string{"127.0.0.1"}, Now: time.Now()})
	require.NoError(t, err)
	require.NoError(t, pair.Write(files.Cert, files.Key))
	live, err := certs.Open(files, certs.LiveOptions{CheckHosts: true})
	require.NoError(t, err)
	holder, err = live.Client()
	require.NoError(t, err)
	return dir, &tls.Config{RootCAs: holder.RootCAs, MinVersion: tls.VersionTLS12, MaxVersion: tls.VersionTLS12}, holder //nolint:gosec // the oldest version that must work
}

// gatewayAt asks an address or URL, over TLS unless that is nil.
func gatewayAt(c *harness.Cluster, address string, secure *tls.Config) *harness.Frontend {
	f := c.Frontend()
	f.Address = address[strings.LastIndex(address, "/")+1:]
	if secure != nil {
		f.Client.Transport.(*http.Transport).DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			return (&tls.Dialer{Config: secure}).DialContext(ctx, network, address)
		}
	}
	return f
}

func TestHTTPS(t *testing.T) {
	t.Parallel()
	dir, browser, holder := issued(t)
	base, list := `values.fs.tls.base_path="`+dir+`"`, "GET "+harness.FunctionsPath

	t.Run("only the frontend, for clients with certificates", func(t *testing.T) {
		c := harness.Start(t, append(setAll(base, `values.frontend.client_auth_type="RequireAndVerifyClientCert"`), "--frontend_ssl_enable", "true")...)
		at := endpointsOf(t, c)
		f := gatewayAt(c, at.Frontend, holder)
		require.Contains(t, c.MustYr("deploy", f.Code+"/handlers.py:run", "--name", "demo/f"), "https://"+at.Frontend+"/invocations/default/demo/f/")
		f.Run("f", "6*7").Is("42")
		require.Zero(t, gatewayAt(c, at.Frontend, browser).Ask(list, nil).Status)
		require.Contains(t, gatewayAt(c, at.Frontend, nil).Ask(list, nil).Body, "use https")
		gatewayAt(c, at.MetaService, nil).Ask(list, nil).OK()

		token := f.Token()[strings.LastIndex(f.Token(), " ")+1:]
		file := harness.Folder(t, map[string]string{"c.toml": base}) + "/c.toml"
		require.Contains(t, c.MustYr("nodes", "-c", file, "--address", at.FrontendURL, "--token", token), "ready")
		require.Contains(t, c.Yr("nodes", "--address", at.FrontendURL, "--token", token).Err, "values.fs.tls.base_path")
		c.Run(`
url, token, at = sys.argv[1:]
files = yr.UserTLSConfig(f"{at}/ca.crt", f"{at}/module.crt", f"{at}/module.key")
with fails(Exception, "token"):
    yr.init(yr.Config(server_address=url, enable_mtls=True, tls_config=files))
yr.init(yr.Config(server_address=url, enable_mtls=True, tls_config=files, auth_token=token))
assert yr.get(yr.put(1)) == 1
`, at.FrontendURL, token, dir)
	})

	t.Run("only the meta service, with no authority", func(t *testing.T) {
		c := harness.Start(t, setAll(`values.meta_service={ssl_enable=true, cert_file="`+dir+`/module.crt", key_file="`+dir+`/module.key"}`)...)
		gatewayAt(c, endpointsOf(t, c).MetaService, browser).Ask(list, nil).OK()
		c.Frontend().Ask(list, nil).OK()
	})

	t.Run("a cluster with TLS, and another certificate for visitors", func(t *testing.T) {
		site, visitor, _ := issued(t)
		c := harness.Start(t, setAll(base, "values.fs.tls.enable=true",
			`values.frontend={public_port=0, client_auth_type="NoClientCert", cert_file="`+site+`/module.crt", key_file="`+site+`/module.key"}`)...)
		at := endpointsOf(t, c)
		require.Contains(t, c.MustYr("status"), "public: https://")
		gatewayAt(c, at.MetaService, browser).Register("f", harness.JSON{"public": true})
		gatewayAt(c, at.PublicURL, visitor).Run("f", "6*7").Is("42")
		code := harness.Folder(t, map[string]string{"shop.py": guardedApp})
		own := commandLine(t, c.Yr)("deploy "+code+"/shop.py:app --public", 0, `https://\S+:18\d{3}`)
		require.Equal(t, "|/cart", gatewayAt(c, own, visitor).Ask("GET /cart", nil).OK())
		for _, address := range []string{at.Frontend, at.MasterAddress} {
			data, err := datasystem.Dial(t.Context(), datasystem.Options{Address: address})
			require.NoError(t, err)
			require.NoError(t, data.Close())
		}
		c.Run(`
import warnings
warnings.simplefilter("error", RuntimeWarning)
yr.init(yr.Config(server_address=sys.argv[1]))
yr.create_stream_producer("s", yr.ProducerConfig(encrypt_stream=True)).close()
yr.kv_write("k", b"v", write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)
`, at.Frontend)
	})

	t.Run("no certificate", func(t *testing.T) {
		c := harness.New(t)
		r := c.Yr("start", "--master", "--frontend_ssl_enable", "true")
		require.Zero(t, r.Code, r)
		c.Attach()
		require.Contains(t, r.Err, "warning: values.frontend.port stays closed")
		require.Empty(t, endpointsOf(t, c).Frontend)
	})
}

// gatewayPaths are all paths that the source of the HTTP handlers names, so that a new route is walked too.
func gatewayPaths(t *testing.T) map[string]bool {
	literal, wildcard := regexp.MustCompile(`"(?:[A-Z]+ )?(/[\w/{}.$-]*)"`), regexp.MustCompile(`\{.*?\}`)
	paths := map[string]bool{}
	source := os.DirFS(filepath.Join(harness.Root(), "gateway"))
	require.NoError(t, fs.WalkDir(source, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(source, name)
		for _, found := range literal.FindAllStringSubmatch(string(text), -1) {
			for _, prefix := range []string{"", "/multinode", "/yr/v1/tasks", "/api/jobs", harness.FunctionsPath} {
				paths[strings.TrimSuffix(prefix+wildcard.ReplaceAllString(found[1], "x"), "/")] = true
			}
		}
		return err
	}))
	return paths
}

func TestThePublicPort(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, "--insecure", "-s", "values.frontend.public_port=0")
	own, public := c.Frontend(), gatewayAt(c, endpointsOf(t, c).PublicURL, nil)
	own.Register("open", harness.JSON{"public": true})
	own.Register("closed", nil)
	own.Register("site", harness.JSON{"public": true, "handler": "webapps:fast"})
	token := own.Token()

	public.Run("open", "6*7").Is("42")
	require.Contains(t, c.MustYr("deploy", own.Code+"/handlers.py:run", "--name", "demo/shown", "--public"), public.Address+"/invocations/default/demo/shown/")
	public.Ask("GET /apps/demo/site/docs", nil).OK()
	public.Run("closed", "6*7", token).Is("42")
	for _, refused := range []harness.Answer{public.Run("closed", "1"), public.Run("absent", "1"), public.Run("open", "1", "X-Log-Type: tail")} {
		require.Equal(t, http.StatusUnauthorized, refused.Status, refused.Body)
		require.NotContains(t, refused.Body, c.Prefix)
	}
	result := "GET " + harness.FunctionsPath + "/async-results/x"
	require.Contains(t, public.Ask(result, nil, token).Body, "async result not found")
	require.Contains(t, public.Ask(result, nil).Body, "only calls")

	paths := gatewayPaths(t)
	for _, known := range []string{"/api/jobs", harness.FunctionsPath, "/yr/v1/session", "/yr/v1/endpoint", "/multinode/projects", "/metrics", "/health"} {
		require.True(t, paths[known], known)
	}
	for path := range paths {
		for _, method := range []string{"GET ", "POST ", "PUT ", "DELETE "} {
			for _, headers := range [][]string{nil, {token}} {
				a := public.Ask(method+path, nil, headers...)
				require.Equal(t, http.StatusNotFound, a.Status, method+path)
				require.Contains(t, a.Body, "only calls", method+path)
			}
		}
	}

	_, port, _ := net.SplitHostPort(public.Address)
	r := harness.New(t).Yr("start", "--master", "-s", "values.frontend.public_port="+port)
	require.NotZero(t, r.Code)
	require.Contains(t, r.Err, "(values.frontend.public_port) is in use")
	beside := harness.New(t)
	r = beside.Yr("start", "--master", "-s", "values.frontend.public_port="+port, "-s", `values.host_ip="127.0.0.2"`)
	beside.Attach()
	require.Contains(t, r.Err, "of 127.0.0.1 belongs to another program")

	daemon := c.Child()
	require.NoError(t, syscall.Kill(daemon, syscall.SIGKILL))
	c.Restarted(daemon)
	public.Client.CloseIdleConnections()
	require.Contains(t, public.Ask("GET /api/jobs", nil).Body, "only calls")
}

func TestAccessKeysOfPythonClients(t *testing.T) {
	t.Parallel()
	c := harness.Start(t, "-s", `ds_worker.args={tenant_access_key="app", tenant_secret_key="hunter2"}`)
	p := c.Python(`
from yr.datasystem import DsClient, KVClient, ObjectClient, StreamClient
for kind in DsClient, KVClient, ObjectClient, StreamClient:
    for keys in {}, {"access_key": "app", "secret_key": "wrong"}:
        with fails(RuntimeError, "Not authorized"):
            kind("", 0, **keys).init()
    kind("", 0, access_key="app", secret_key="hunter2").init()
yr.init()
assert yr.get(yr.invoke(lambda: 1).invoke()) == 1
os.environ.update(DATASYSTEM_ACCESS_KEY="app", DATASYSTEM_SECRET_KEY="hunter2")
kv = KVClient(req_timeout_ms=60000)
kv.init()
kv.set("k", b"v")
say("written")
input()
assert kv.get(["k"]) == [b"v"]
`)
	p.Says("written")
	daemon := c.Child()
	require.NoError(t, syscall.Kill(daemon, syscall.SIGKILL))
	c.Restarted(daemon)
	p.Tell("")
	p.MustEnd()
	c.Command("env", "-C", t.TempDir(), harness.Binary(t), "ds", "bench", "-S", c.Address(), "-G", c.Address(),
		"-n", "2", "-s", "8B", "-c", "1", "--access_key", "app", "--secret_key", "hunter2").MustEnd()
	require.NotContains(t, c.Logs(), "hunter2")
}

func TestPromisesWithoutEffectWarn(t *testing.T) {
	t.Parallel()
	c := harness.New(t)
	r := c.Yr("start", "--master", "--quota_config_file", "absent.json", "-s", "values.limits.cgroups=false", "-s", `ds_worker.args.l2_cache_type="none"`)
	require.Zero(t, r.Code, r)
	c.Attach()
	require.Contains(t, r.Err, "warning: function_master.args.quota_config_file has no effect")
	r = c.Python(`
from yr.datasystem import KVClient
yr.init(yr.Config(enable_tls=True, enable_ds_encrypt=True, ds_public_key_path="a", runtime_public_key_path="b", runtime_private_key_path="c"))
yr.create_stream_producer("s", yr.ProducerConfig(encrypt_stream=True)).close()
limited = yr.invoke(lambda: 1).options(yr.InvokeOptions(mem_limit=500, cpu_limit=500))
yr.get([limited.invoke() for _ in range(3)])
yr.kv_write("k", b"v", write_mode=yr.WriteMode.WRITE_THROUGH_L2_CACHE)
KVClient(access_key="a", secret_key="b", client_private_key="c").init()
yr.finalize()
yr.init(yr.Config(server_address="http://" + sys.argv[1], verify_file_path="ca.crt", auth_token=open(sys.argv[2]).read().strip()))
`, c.Address(), filepath.Join(c.Session.DataDir, "token")).Wait()
	require.Zero(t, r.Code, r)
	for _, option := range []string{
		"Config.enable_tls", "Config.enable_ds_encrypt", "Config.verify_file_path", "encrypt_stream", "InvokeOptions.mem_limit", "InvokeOptions.cpu_limit",
		"WRITE_THROUGH_L2_CACHE", "access_key", "client_private_key",
	} {
		require.Len(t, regexp.MustCompile(`driver.py:\d+: RuntimeWarning: `+option+" has no effect: ").FindAllString(r.Err, -1), 1, "%s in %s", option, r.Err)
	}
}
