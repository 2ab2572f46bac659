package config

import (
	"crypto/tls"
	"path/filepath"
	"strings"
)

// HTTPS holds the TLS settings of the frontend or the meta service.
type HTTPS struct {
	TLS
	Clients tls.ClientAuthType
}

// URL returns the URL of an address with the configured scheme, or "" for an empty address.
func (h HTTPS) URL(address string) string {
	switch {
	case address == "":
		return ""
	case h.Enabled:
		return "https://" + address
	}
	return "http://" + address
}

// clientAuthTypes are the values of client_auth_type, in lower case.
var clientAuthTypes = map[string]tls.ClientAuthType{
	"noclientcert": tls.NoClientCert, "verifyclientcertifgiven": tls.VerifyClientCertIfGiven, "requireandverifyclientcert": tls.RequireAndVerifyClientCert,
}

// https reads values.frontend or values.meta_service. Released versions ignored these
// keys, so an invalid value causes only a warning, and the safer choice applies.
func (r *reader) https(table string, cluster TLS) HTTPS {
	at := "values." + table + "."
	said := r.text("values", table, "ssl_enable")
	h := HTTPS{TLS: cluster}
	if !isOff(said) {
		h.Enabled = true
	} else if said != "" && cluster.Enabled {
		r.noEffect(at+"ssl_enable=false", "with values.fs.tls.enable every port speaks HTTPS; put a proxy in front for plain HTTP")
	}
	for _, own := range []struct {
		name string
		file *string
	}{{"cert_file", &h.CertFile}, {"key_file", &h.KeyFile}} {
		if path := r.text("values", table, own.name); path != "" {
			*own.file = r.resolvePath(r.text("values", "fs", "tls", "base_path"), path)
		}
	}
	kind := r.text("values", table, "client_auth_type")
	clients, known := clientAuthTypes[strings.ToLower(kind)]
	switch {
	case !h.Enabled:
		instead := "the port speaks plain HTTP; set " + at + "ssl_enable=true"
		r.unused(instead, at, "cert_file", "key_file")
		if !known || clients != tls.NoClientCert {
			r.unused(instead, at, "client_auth_type")
		}
	case known:
		h.Clients = clients
	case kind != "":
		h.Clients = tls.RequireAndVerifyClientCert
		r.warn("%sclient_auth_type=%.40q counts as RequireAndVerifyClientCert; the other values are NoClientCert and VerifyClientCertIfGiven", at, kind)
	case cluster.Enabled:
		h.Clients = tls.VerifyClientCertIfGiven // as on the node's other ports
	}
	return h
}

// resolvePath resolves a relative path against base.
func (r *reader) resolvePath(base, path string) string {
	if !filepath.IsAbs(path) {
		path = filepath.Join(base, path)
	}
	path, err := filepath.Abs(path)
	if err != nil {
		r.fail(err)
	}
	return path
}

// publicPort returns the public port, with Chosen set if the port is configured.
func (r *reader) publicPort() Port {
	key := []string{"values", "frontend", "public_port"}
	return Port{Number: r.port(key...).Number, Chosen: r.text(key...) != ""}
}
