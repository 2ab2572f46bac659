package daemon

// Wires pkg/keyring into a node, and writes the certificates that are derived from the cluster's tokens.

import (
	"context"
	"path/filepath"
	"slices"
	"time"

	"yr/gateway"
	"yr/master/client"
	"yr/pkg/certs"
	"yr/pkg/config"
	"yr/pkg/datadir"
	"yr/pkg/edition"
	"yr/pkg/keyring"
	"yr/pkg/retry"
	"yr/pkg/secrets"
	"yr/pkg/telemetry"
	"yr/pkg/tokens"
	"yr/pkg/yr"
)

const (
	syncProtocol        = "sync-credentials" // apply the present step of the rotation
	masterNamesProtocol = "master-names"     // which masters are there, running or not?

	syncTimeout   = 20 * time.Second // a master may restart its etcd
	renewInterval = time.Second
	etcdTLSDir    = "etcd-tls"
)

// loadKeyring comes before any connection. Temporary nodes and dscli's workers have no key, and keep their token.
func (d *Daemon) loadKeyring() (err error) {
	s := &d.plan.Settings
	o := keyring.Options{Token: s.Token, Master: d.plan.Master, Install: d.installCertificates}
	if !d.plan.Temporary && s.Data == nil {
		o.Dir = s.DataDir
	}
	d.keyring, err = keyring.Load(o)
	return err
}

func (d *Daemon) installCertificates(ring tokens.Ring) error {
	s := &d.plan.Settings
	if hasEtcdPeers := d.plan.Master && !d.plan.Temporary && d.host.Registry == nil; hasEtcdPeers && !s.EtcdTLS.Enabled {
		id, err := certs.Trusting(ring.Accepted(), func(token string) (*certs.Identity, error) {
			return certs.FromToken(token, []string{"yr-master", s.HostIP})
		})
		if err != nil {
			return err
		}
		if _, err := id.Write(filepath.Join(s.DataDir, etcdTLSDir)); err != nil {
			return err
		}
	}
	dir := filepath.Join(s.DataDir, datadir.TLSDir)
	isDerived := s.TLSFromToken && s.TLS.CertFile == certs.FilesIn(dir).Cert
	if !isDerived || len(ring.All()) == 1 { // `yr start` has issued the certificate of a single token
		return nil
	}
	issued, err := certs.Inspect(s.TLS.CertFile)
	if err != nil {
		return err
	}
	id, err := certs.Trusting(ring.Accepted(), func(token string) (*certs.Identity, error) {
		return certs.ForNode(token, string(s.NodeID), issued[0].Hosts)
	})
	if err != nil {
		return err
	}
	isShort := func(token string) bool { return certs.CheckToken(token) != nil } // its certificate would help to guess it
	if err := id.Endorse(ring.Current, slices.DeleteFunc(slices.Clone(ring.Former), isShort)); err != nil {
		return err
	}
	_, err = id.Write(dir)
	return err
}

// etcdCertificates are the files with which masters' etcds prove themselves to each other.
func etcdCertificates(s *config.Settings) certs.Files {
	if s.EtcdTLS.Enabled {
		return certs.Files{CA: s.EtcdTLS.CAFile, Cert: s.EtcdTLS.CertFile, Key: s.EtcdTLS.KeyFile}
	}
	return certs.FilesIn(filepath.Join(s.DataDir, etcdTLSDir))
}

// openSecrets opens the encrypted records, and the service that replaces their key.
func (d *Daemon) openSecrets(ctx context.Context, logs *telemetry.Logs, records *secrets.Store) error {
	if d.keyring.Key() == nil {
		return d.open(ctx, "secrets", records)
	}
	d.edition.adopt(d.client.Edition())
	d.credentials = keyring.NewService(keyring.ServiceOptions{
		Node: d.plan.Settings.NodeID, Restarted: d.child.Restarts() > 0, Keyring: d.keyring, Records: records, Peers: d.peers,
		Cluster: keyringCluster{d.client, d}, Revokes: d.edition.applies(edition.NodeCredentials), Log: logs.For("function_master"),
	})
	if err := d.credentials.Join(ctx); err != nil {
		return err
	}
	if err := d.open(ctx, "secrets", records); err != nil {
		return err
	}
	if err := d.open(ctx, "credentials", d.credentials); err != nil {
		return err
	}
	if d.keyring.Ring().Current != d.plan.Settings.Token {
		d.warn("a rotation has replaced the given token, so this node uses the present one, which is in %s",
			filepath.Join(d.plan.Settings.DataDir, datadir.TokenFile))
	}
	life, stop := context.WithCancel(context.Background())
	d.closers = append(d.closers, closer{"requests about credentials", func(context.Context) error { stop(); return nil }})
	serveMasters(life, d, syncProtocol, d.syncCredentials)
	return nil
}

func (d *Daemon) syncCredentials(ctx context.Context, none struct{}) (struct{}, error) {
	if err := d.credentials.Sync(ctx); err != nil {
		return none, err
	}
	return none, d.reloadEtcdAuthority(ctx)
}

func (d *Daemon) reloadEtcdAuthority(ctx context.Context) error {
	if d.masters == nil || d.masters.cluster.Member() == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	return d.masters.cluster.Member().ReloadAuthority(ctx)
}

// followRenewals gives the new authority to the etcd of a master that has missed a rotation.
func (d *Daemon) followRenewals(life context.Context) {
	for {
		select {
		case <-life.Done():
			return
		case <-d.keyring.Renewed():
			if err := d.reloadEtcdAuthority(life); err != nil && life.Err() == nil {
				logf("the registry is not ready after its authority was replaced: %v", err)
			}
		}
	}
}

// renewWhileUnreachable asks the masters for a new token while the leader cannot connect to this joining node.
// A rotation may have ended since this node connected, and that connection stays open, so no handshake would show it.
func (d *Daemon) renewWhileUnreachable(joining context.Context) {
	for d.keyring.Key() != nil && retry.Sleep(joining, renewInterval) {
		if d.client.Unreachable() == "" {
			continue
		}
		for _, address := range d.voters() {
			_ = d.peers.RenewFrom(joining, address) // the registration reports what remains wrong
		}
	}
}

// gatewayCredentials is nil on a node without a key.
func (d *Daemon) gatewayCredentials() gateway.Credentials {
	if d.credentials == nil {
		return nil
	}
	return d.credentials
}

type masterNames struct {
	Names []yr.Node `json:"names"`
}

func (d *Daemon) masterNames(ctx context.Context, _ struct{}) (answer masterNames, _ error) {
	known, err := d.masters.cluster.Facts().Masters(ctx)
	for _, m := range known {
		answer.Names = append(answer.Names, m.Node)
	}
	if len(known) == 0 { // the first leader has not written the list yet
		answer.Names = []yr.Node{d.plan.Settings.NodeID}
	}
	return answer, err
}

// keyringCluster implements keyring.Cluster.
type keyringCluster struct {
	*client.Client
	d *Daemon
}

func (c keyringCluster) MasterAddresses() []string { return c.d.voters() }

func (c keyringCluster) MasterNames(ctx context.Context) ([]yr.Node, error) {
	var answer masterNames
	err := c.d.caller.askAnyMaster(ctx, c.d.voters(), masterNamesProtocol, struct{}{}, &answer)
	return answer.Names, err
}

func (c keyringCluster) Leads() bool {
	_, leads := leadership{c.d.masters}.Leading()
	return leads
}

func (c keyringCluster) AskToSync(ctx context.Context, address string) error {
	return c.d.caller.askMaster(ctx, address, syncProtocol, syncTimeout, struct{}{}, &struct{}{})
}
