package certs

import "crypto/tls"

// httpsSuites are the TLS 1.2 cipher suites with forward secrecy and AES-GCM.
var httpsSuites = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
}

// WebServer returns the versions and cipher suites of HTTPS ports, without a certificate.
func WebServer() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, CipherSuites: httpsSuites}
}

// HTTPS returns a function that supplies a web server's TLS configuration for each connection. It reloads the
// files as Live does. The authority is not read unless clients are asked for certificates.
func HTTPS(files Files, clients tls.ClientAuthType) (func() *tls.Config, error) {
	if clients == tls.NoClientCert {
		files.CA = files.Cert
	}
	live, err := Open(files, LiveOptions{})
	if err != nil {
		return nil, err
	}
	return func() *tls.Config {
		cfg, _ := live.Server() // after a successful open, Live falls back on the last valid files
		cfg.ClientAuth, cfg.CipherSuites = clients, httpsSuites
		return cfg
	}, nil
}
