package cli

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"runtime"

	"yr/gateway/httpapi"
)

// Dashboard prints a link that logs a browser in, and opens it if asked to.
func Dashboard(ctx context.Context, w Where, open bool, out *Output) error {
	c, err := w.Ask()
	if err != nil {
		return err
	}
	defer c.Close()
	token := cmp.Or(w.Token, os.Getenv("YR_TOKEN"))
	if token == "" && w.Config != nil {
		s, err := w.Config.Settings()
		if err != nil {
			return err
		}
		token = s.Token
	}
	link, err := c.DashboardLogin(ctx, cmp.Or(token, w.ClusterToken()))
	if err != nil {
		return err
	}
	if open {
		opener := "xdg-open"
		if runtime.GOOS == "darwin" {
			opener = "open"
		}
		if err := exec.Command(opener, link.URL).Start(); err != nil {
			out.Warnf("no browser could be started (%v); open the link yourself", err)
		}
	}
	return out.Value(link, func() {
		out.Printf("%s\nThis link logs in once, within %.0f minutes.\n", link.URL, httpapi.DashboardCodeLifetime.Minutes())
	})
}
