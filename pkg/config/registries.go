package config

import "strings"

// Registries says how the registries of images are reached. A host is HOST or HOST:PORT, as in an image's name.
type Registries struct {
	Mirrors   []Mirror // tried in order, before the registry itself
	PlainHTTP []string // hosts that need no TLS
	CertsDir  string   // has a directory for each host with an authority of its own

	PrivateHosts []string // private IP addresses to which registries may refer for blobs and tokens
}

// Mirror is a host that has the images of a registry.
type Mirror struct{ Registry, Host string }

func (r *reader) registries() Registries {
	key := func(name string) []string { return []string{"values", "registries", name} }
	isHost := func(text string) bool { return text != "" && !strings.ContainsAny(text, "/= ") }
	s := Registries{PlainHTTP: r.texts(key("plain_http")...), CertsDir: r.text(key("certs_dir")...)}
	for _, text := range r.texts(key("mirrors")...) {
		registry, host, _ := strings.Cut(text, "=")
		if !isHost(registry) || !isHost(host) {
			r.fail(wrong(key("mirrors"), text, "REGISTRY=MIRROR, each as HOST or HOST:PORT"))
		}
		s.Mirrors = append(s.Mirrors, Mirror{registry, host})
	}
	for _, host := range s.PlainHTTP {
		if !isHost(host) {
			r.fail(wrong(key("plain_http"), host, "HOST or HOST:PORT"))
		}
	}
	s.PrivateHosts = r.texts(key("private_hosts")...)
	for _, host := range s.PrivateHosts {
		if !isHost(host) {
			r.fail(wrong(key("private_hosts"), host, "IP or IP:PORT"))
		}
	}
	return s
}
