package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"yr/gateway/httpapi"
	"yr/pkg/session"
	"yr/pkg/textfile"
	"yr/pkg/yr"
)

// multinodeLogin is the file that the multinode command reads.
type multinodeLogin struct {
	URL string `json:"api_url"`
	Key string `json:"api_key"`
}

func multinodeFile() (string, error) {
	home, err := os.UserHomeDir()
	return filepath.Join(home, ".multinode", "config.json"), err
}

// MultinodeLogin points this user's multinode commands and programs at a cluster.
func MultinodeLogin(ctx context.Context, w Where, out *Output) error {
	c, err := w.Ask()
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.Projects(ctx); err != nil { // the token is right, and the node has tasks
		return err
	}
	base, err := frontendURL(ctx, w, c)
	if err != nil {
		return err
	}
	if w.Token == "" && w.Config != nil {
		s, _ := w.Config.Settings() // Ask has read them
		w.Token = s.Token
	}
	login := multinodeLogin{base + httpapi.MultinodePath, w.ClusterToken()}
	path, err := multinodeFile()
	if err != nil {
		return err
	}
	text, _ := json.Marshal(login) //nolint:gosec // the file is there for the key
	if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), session.WriteAtomic(path, text, 0o600)); err != nil {
		return yr.Wrap("log in", yr.DiskFailed, err)
	}
	out.Printf("multinode uses %s from now on; the cluster's token is in %s\n", login.URL, path)
	if strings.HasPrefix(base, "https://") {
		return writeCABundle(w, path, out)
	}
	return nil
}

func readMultinodeLogin() (login multinodeLogin, err error) {
	path, err := multinodeFile()
	if err != nil {
		return login, err
	}
	text, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return login, nil
	}
	if err = cmp.Or(err, json.Unmarshal(text, &login)); err != nil {
		return login, yr.E("read "+path, yr.ParamInvalid, "%v; `yr multinode login` writes it anew", err)
	}
	return login, nil
}

// RunMultinode replaces this process with a command whose Docker engine is the cluster that multinode is logged in to. It logs in first if
// there is no such cluster, or if one was named.
func RunMultinode(ctx context.Context, w Where, named bool, argv []string, out *Output) error {
	program, err := exec.LookPath(argv[0])
	if err != nil {
		return yr.E("multinode", yr.ParamInvalid, "%v; `pip install multinode` installs the client", err)
	}
	login, err := readMultinodeLogin()
	if named || err == nil && login.Key == "" {
		if err = MultinodeLogin(ctx, w, &Output{Out: out.Err}); err == nil {
			login, err = readMultinodeLogin()
		}
	}
	if err != nil {
		return err
	}
	u, err := url.Parse(strings.TrimRight(login.URL, "/"))
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || !strings.HasSuffix(u.Path, httpapi.MultinodePath) {
		return yr.E("multinode", yr.ParamInvalid, "it is logged in to %.100q, which is no node of yr; `yr multinode login` changes that", login.URL)
	}
	engine, err := dockerHost(u)
	noProxy := strings.TrimPrefix(cmp.Or(os.Getenv("no_proxy"), os.Getenv("NO_PROXY"))+","+u.Hostname(), ",")
	for name, value := range map[string]string{
		"DOCKER_HOST":       engine,
		"DOCKER_TLS_VERIFY": "", "DOCKER_CERT_PATH": "", "no_proxy": noProxy, "NO_PROXY": noProxy,
	} {
		err = cmp.Or(err, os.Setenv(name, value))
	}
	if err := cmp.Or(err, withoutDockerConfig()); err != nil {
		return err
	}
	return syscall.Exec(program, argv, os.Environ())
}

// withoutDockerConfig keeps Docker's client from sending the user's logins to registries with a build.
func withoutDockerConfig() error {
	path, err := multinodeFile()
	if err != nil {
		return err
	}
	dir := filepath.Join(filepath.Dir(path), "docker")
	return cmp.Or(os.MkdirAll(dir, 0o700), session.WriteAtomic(filepath.Join(dir, "config.json"), []byte("{}"), 0o600), os.Setenv("DOCKER_CONFIG", dir))
}
