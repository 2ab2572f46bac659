//go:build linux && !client

package cli

// The edition's rule about TLS. Nodes with and without TLS refuse each other, so the rule turns TLS on only in a new
// cluster. Every other node does what it did before, or what the running masters do.

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"yr/gateway/httpapi"
	"yr/gateway/nodeclient"
	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/datadir"
	"yr/pkg/edition"
)

// askEditionTimeout allows for a master that has opened its ports and is still starting.
const askEditionTimeout = 30 * time.Second

// errMastersUseTLS makes a start repeat itself with TLS.
var errMastersUseTLS = errors.New("the cluster's edition has turned TLS on")

// editionAsksForTLS reports whether the edition makes this start use certificates from the token.
func editionAsksForTLS(ctx context.Context, s *config.Settings) bool {
	if s.Overrides(edition.TLS) || s.Data != nil || certs.RequiresTLS(s.Token) {
		return false
	}
	m, err := datadir.ReadMembership(s.DataDir)
	if err != nil { // the daemon reports it
		return false
	}
	if m.TLS {
		return true
	}
	hasRule := s.Edition.Has(edition.TLS) || m.Edition.Has(edition.TLS)
	if certs.CheckToken(s.Token) != nil && (!hasRule || len(s.Join) > 0) { // the masters cannot have such certificates
		return false
	}
	trust := certs.PinOf(s.Token).Client()
	masters := slices.Concat(s.Join, others(s.Masters, s.MasterIndex), m.Masters)
	if master, ok := probeMasters(ctx, masters, trust); ok {
		return master.usesTLS && (hasRule || askEdition(ctx, master.address, trust).Has(edition.TLS))
	}
	return s.LeavesToEdition(edition.TLS) && editionOfFirstExposure(s, m).Has(edition.TLS)
}

// editionOfFirstExposure returns the edition of a node that has never run on a network, and otherwise none.
func editionOfFirstExposure(s *config.Settings, m datadir.Membership) edition.Edition {
	if host, _, _ := net.SplitHostPort(m.Address); net.ParseIP(host).IsLoopback() {
		return m.Edition
	}
	// A first start that was interrupted has left its certificate beside the registry.
	ranWithoutTLS := exists(filepath.Join(s.DataDir, datadir.RegistryDir)) && !exists(filepath.Join(s.DataDir, tlsDir))
	if m.Identity != "" || ranWithoutTLS {
		return ""
	}
	return s.Edition
}

// mastersStartedWithTLS reports whether a node without TLS has failed to join because it started before its masters,
// and so could not learn that their edition turns TLS on.
func mastersStartedWithTLS(ctx context.Context, s *config.Settings) bool {
	if s.TLS.Enabled || s.Overrides(edition.TLS) || s.Data != nil || certs.CheckToken(s.Token) != nil {
		return false
	}
	trust := certs.PinOf(s.Token).Client()
	return slices.ContainsFunc(slices.Concat(s.Join, others(s.Masters, s.MasterIndex)), func(address string) bool {
		master, _ := probeMasters(ctx, []string{address}, trust)
		return master.usesTLS && askEdition(ctx, address, trust).Has(edition.TLS)
	})
}

type probedMaster struct {
	address string
	usesTLS bool
}

// probeMasters returns the first master that shows a certificate from the token, or responds without TLS.
func probeMasters(ctx context.Context, addresses []string, trust *tls.Config) (first probedMaster, ok bool) {
	ctx, cancel := context.WithTimeout(ctx, tlsProbeTimeout)
	defer cancel()
	responses := make(chan probedMaster, len(addresses))
	var probing sync.WaitGroup
	for _, address := range addresses {
		probing.Go(func() {
			conn, err := (&tls.Dialer{Config: trust}).DialContext(ctx, "tcp", address)
			if err == nil {
				_ = conn.Close()
			} else if !errors.As(err, new(tls.RecordHeaderError)) {
				return
			}
			responses <- probedMaster{address: address, usesTLS: err == nil}
			cancel()
		})
	}
	probing.Wait()
	close(responses)
	first, ok = <-responses
	return first, ok
}

// askEdition returns no edition if the master cannot tell.
func askEdition(ctx context.Context, address string, trust *tls.Config) edition.Edition {
	ctx, cancel := context.WithTimeout(ctx, askEditionTimeout)
	defer cancel()
	master := nodeclient.TCP(address, "", trust)
	defer master.Close()
	var info httpapi.MasterInfo
	_ = master.Get(ctx, httpapi.MasterInfoPath, nil, &info)
	return edition.Edition(info.Edition)
}
