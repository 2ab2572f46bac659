package config

import (
	"net"
	"net/mail"
	"net/url"
)

const defaultHTTPSPort = 443

// ACME says how the public port gets certificates for the hosts of web applications.
type ACME struct {
	Email     string // of the account; empty: ACME is off
	Directory string // the authority's URL
	CAFile    string // verifies that URL; empty: the system's authorities do
	ListenIP  string // of the public port and HTTPPort; empty: every address
	HTTPPort  Port   // answers challenges and redirects
}

// Enabled reports whether ACME is configured.
func (a ACME) Enabled() bool { return a.Email != "" }

// acme reads values.acme, which also gives the public port a default.
func (r *reader) acme(public *Port) ACME {
	key := func(name string) []string { return []string{"values", "acme", name} }
	a := ACME{
		Email: r.text(key("email")...), Directory: r.text(key("directory")...), CAFile: r.text(key("ca_file")...),
		ListenIP: r.text(key("listen_ip")...), HTTPPort: Port{Number: r.port(key("http_port")...).Number, Chosen: true},
	}
	if !a.Enabled() {
		return ACME{}
	}
	if parsed, err := mail.ParseAddress(a.Email); err != nil || parsed.Address != a.Email {
		r.fail(wrong(key("email"), a.Email, "an address such as you@example.com"))
	}
	if u, err := url.Parse(a.Directory); err != nil || u.Scheme != "https" || u.Host == "" {
		r.fail(wrong(key("directory"), a.Directory, "the https:// URL of an ACME directory"))
	}
	if a.ListenIP != "" && net.ParseIP(a.ListenIP) == nil {
		r.fail(wrong(key("listen_ip"), a.ListenIP, "an IP address, or nothing for all of them"))
	}
	if a.CAFile != "" {
		a.CAFile = r.resolvePath("", a.CAFile)
	}
	if !public.Chosen {
		*public = Port{Number: defaultHTTPSPort, Chosen: true}
	}
	if public.Number != 0 && public.Number == a.HTTPPort.Number {
		r.fail(wrong(key("http_port"), r.text(key("http_port")...), "another port than values.frontend.public_port"))
	}
	return a
}
