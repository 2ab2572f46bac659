package yr

// Uploads the program's code, so that its workers run this build on every node.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"yr/pkg/code"
	"yr/pkg/edition"
	"yr/pkg/retry"
	core "yr/pkg/yr"
)

const (
	uploadOp        = "upload the program's code"
	uploadTimeout   = 10 * time.Minute // for one package
	uploadRetryTime = 10 * time.Second // covers a restart of the daemon, or the election of a leader
	leaderWaitTime  = 5 * time.Minute  // for the masters, if the program cannot run without its upload
	uploadPause     = 200 * time.Millisecond
)

// uploadCode uploads the code paths, and the executable of Go workers if there is one.
func (c *Client) uploadCode(ctx context.Context, paths []string, executable string) (err error) {
	nodeIgnoresUploads := c.session.Welcome().GetEdition() == ""
	if nodeIgnoresUploads || core.IsOff(os.Getenv(code.UploadVariable)) {
		return nil
	}
	required := c.session.Edition().Has(edition.CodeFollows) || executable != ""
	if c.code, err = c.uploadParts(ctx, paths, executable, required); err == nil {
		return nil
	}
	err = fmt.Errorf("%w; if every node has this build at the same paths, set %s=0", err, code.UploadVariable)
	err = core.Wrap(uploadOp, core.UserCodeLoad, err)
	if required {
		return err
	}
	c.session.ReportOldRule(edition.CodeFollows)
	fmt.Fprintf(os.Stderr, "yr: %v. %s\n", err, edition.CodeFollows.Advice())
	return nil
}

func (c *Client) uploadParts(ctx context.Context, paths []string, executable string, required bool) (parts []code.Part, _ error) {
	sources, err := code.Find(paths)
	if err == nil && executable != "" {
		var program code.Source
		program, err = code.Executable(executable, runningFile(executable))
		sources = append(sources, program)
	}
	if err != nil {
		return nil, err
	}
	for _, source := range sources {
		zip, err := source.Pack()
		if err == nil {
			err = c.storePackage(ctx, source.URI, zip, required)
		}
		if err != nil {
			return nil, err
		}
		parts = append(parts, source.Part)
	}
	return parts, nil
}

// runningFile returns where an executable is read. A later build may have replaced this program's own file.
func runningFile(executable string) string {
	const running = "/proc/self/exe"
	if own, err := os.Readlink(running); err == nil && strings.TrimSuffix(own, " (deleted)") == executable {
		return running
	}
	return executable
}

// storePackage uploads a zip unless the tenant has it. A required upload waits for masters that the node cannot reach.
func (c *Client) storePackage(ctx context.Context, uri string, zip []byte, required bool) error {
	ctx, cancel := context.WithTimeout(ctx, uploadTimeout)
	defer cancel()
	path := "/api/packages/" + strings.Replace(uri, "://", "/", 1) + "?tenant=" + url.QueryEscape(c.session.Tenant())
	for began := time.Now(); ; {
		err := c.requestPackage(ctx, http.MethodGet, path, nil)
		if errors.Is(err, core.ObjectNotFound) {
			err = c.requestPackage(ctx, http.MethodPut, path, zip)
		}
		mayPass := errors.Is(err, core.Communication) && time.Since(began) <= uploadRetryTime
		awaitsLeader := required && errors.As(err, new(noLeaderError)) && time.Since(began) <= leaderWaitTime
		if !mayPass && !awaitsLeader || !retry.Sleep(ctx, uploadPause) {
			return err
		}
	}
}

func (c *Client) requestPackage(ctx context.Context, method, path string, zip []byte) error {
	response, err := c.session.HTTP(ctx, method, path, nil, zip)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return nil
	}
	failure := struct {
		Code    core.Code `json:"code"`
		Message string    `json:"message"`
	}{core.UserCodeLoad, response.Status}
	_ = json.NewDecoder(response.Body).Decode(&failure) // any other body leaves the status
	err = core.E(method, failure.Code, "%s", failure.Message)
	if slices.Contains([]core.Code{core.Communication, core.InitConnection, core.DeadlineExceeded}, failure.Code) {
		return noLeaderError{err}
	}
	return err
}

// noLeaderError is the response of a node to which the masters have not responded.
type noLeaderError struct{ error }

func (e noLeaderError) Unwrap() error { return e.error }

// withCode returns options whose runtime_env names the uploads.
func (c *Client) withCode(o InvokeOptions) *InvokeOptions {
	if len(c.code) > 0 {
		env := map[string]any{"code": c.code}
		maps.Copy(env, o.RuntimeEnv)
		o.RuntimeEnv = env
	}
	return &o
}
