package dashboard

import (
	"context"
	"net/http"
	"net/url"

	"yr/gateway/fanout"
	"yr/gateway/httpapi"
	"yr/pkg/yr"
)

// Locate serves GET Path. The URL is empty if no master serves a dashboard.
func (d *Dashboard) Locate(w http.ResponseWriter, r *http.Request) {
	link, _ := d.find(r)
	httpapi.JSON(w, link)
}

// MakeLink serves POST LinksPath. The link has the rights of the token in the body, not those of the caller.
func (d *Dashboard) MakeLink(w http.ResponseWriter, r *http.Request) {
	withLogin(d.makeLink).ServeHTTP(w, r)
}

func (d *Dashboard) makeLink(r *http.Request, l httpapi.DashboardLogin) (httpapi.DashboardLink, error) {
	link, master := d.find(r)
	switch {
	case link.URL == "":
		return link, yr.E("dashboard", yr.ObjectNotFound, "no reachable master serves a dashboard; temporary clusters have none, and mode.master.dashboard=false turns it off")
	case d.options.URL == "":
		err := d.options.Fan.At(master).Exchange(r.Context(), http.MethodPost, httpapi.DashboardLinksPath, url.Values{"local": {"1"}}, l, &link)
		return link, err
	}
	if err := d.verify(r.Context(), l.Token); err != nil {
		return link, err
	}
	code, expires, err := d.codes.add(l.Token)
	return httpapi.DashboardLink{link.URL + "/#login=" + code, expires}, err
}

// find returns this node's dashboard, or else a master's dashboard and that master. With ?local=1 it queries no other node.
func (d *Dashboard) find(r *http.Request) (httpapi.DashboardLink, yr.NodeView) {
	if d.options.URL != "" || r.URL.Query().Has("local") {
		return httpapi.DashboardLink{URL: d.options.URL}, yr.NodeView{}
	}
	others, _ := d.options.Fan.Others(r.Context())
	for _, n := range others {
		if !n.Master {
			continue
		}
		var link httpapi.DashboardLink
		ctx, cancel := context.WithTimeout(r.Context(), fanout.NodeTimeout)
		err := d.options.Fan.At(n).Get(ctx, httpapi.DashboardPath, url.Values{"local": {"1"}}, &link)
		cancel()
		if err == nil && link.URL != "" {
			return link, n
		}
	}
	return httpapi.DashboardLink{}, yr.NodeView{}
}
