package certs

// The certificates of a node whose cluster replaces its token, or has replaced it.

import (
	"crypto/x509"
	"encoding/pem"
)

// maxEndorsements bounds the chain that a node sends in each handshake.
const maxEndorsements = 16

// Trusting issues an identity from the first token, which trusts the authorities of all the tokens.
func Trusting(tokens []string, issue func(token string) (*Identity, error)) (own *Identity, _ error) {
	for _, token := range tokens {
		id, err := issue(token)
		switch {
		case err != nil:
			return nil, err
		case own == nil:
			own = id
		default:
			own.CA = append(own.CA, id.CA...)
		}
	}
	return own, nil
}

// Endorse extends the chain of an identity from ForNode, so that clients with the Pin of a former token accept it.
// Tenants' tokens carry such pins. The former authorities sign the present one, which gives them no rights.
func (id *Identity) Endorse(token string, former []string) error {
	for _, old := range former[max(0, len(former)-maxEndorsements):] {
		root, key := pinnedTemplate(old), authorityKey(old)
		root.MaxPathLen, root.MaxPathLenZero = 1, false
		endorsement, err := x509.CreateCertificate(nil, pinnedTemplate(token), root, authorityKey(token).Public(), key)
		if err != nil {
			return err
		}
		selfSigned, err := x509.CreateCertificate(nil, root, root, key.Public(), key)
		if err != nil {
			return err
		}
		for _, der := range [][]byte{endorsement, selfSigned} {
			id.Cert = append(id.Cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
		}
	}
	return nil
}
