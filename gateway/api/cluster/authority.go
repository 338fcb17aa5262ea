package cluster

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// The routes about the CAs of the nodes and of the registry.
var (
	GetAuthority = api.Op[api.None, AuthorityStatus]{
		ID: "getAuthority", Method: "GET", Path: "/ca",
		Needs:   api.NeedsOperate,
		Summary: "The CA that signs the nodes' certificates.",
	}
	RotateAuthority = api.Op[api.None, AuthorityStatus]{
		ID: "rotateAuthority", Method: "POST", Path: "/ca/rotate",
		Needs: api.NeedsOperate, Audit: "ca rotate", OwnAudit: true,
		Summary: "Start to replace the cluster's CA.",
	}
	GetRegistryCA = api.Op[api.None, RegistryCA]{
		ID: "getRegistryCA", Method: "GET", Path: "/ca/registry",
		Needs:   api.NeedsOperate,
		Summary: "The CA that clients must trust, if the cluster issues the registry's certificate.",
	}
	ReplaceRegistryCA = api.Op[api.None, RegistryCA]{
		ID: "replaceRegistryCA", Method: "POST", Path: "/ca/registry/replace",
		Needs: api.NeedsOperate, Audit: "ca registry replace",
		Summary: "Replace the registry's CA. Clients with the old one keep working, unless there are new names.",
	}
)

// AuthorityStatus describes the cluster's certificate authority, as one node sees it.
type AuthorityStatus struct {
	// State is settled, spreading while the nodes learn to trust a new authority, or
	// renewing while they get certificates from it.
	State    string `json:"state"`
	Revision uint64 `json:"revision"`
	// Authorities are all trusted ones; the first signs.
	Authorities []AuthorityInfo `json:"authorities"`
	Nodes       []HoldingInfo   `json:"nodes"`
	// Waiting says what the next step of a rotation waits for.
	Waiting []string `json:"waiting,omitempty"`
}

// AuthorityInfo is one certificate of the authority.
type AuthorityInfo struct {
	// Fingerprint is the SHA-256 of the certificate, in hex.
	Fingerprint string    `json:"fingerprint"`
	Signs       bool      `json:"signs"`
	Created     time.Time `json:"created"`
	Expires     time.Time `json:"expires"`
}

// HoldingInfo describes one node's certificate as far as it is known.
type HoldingInfo struct {
	Node string `json:"node"`
	// Issuer is the fingerprint of the authority that signed it; empty if unknown.
	Issuer  string     `json:"issuer,omitempty"`
	Expires *time.Time `json:"expires,omitempty"`
	// Down says that the node is down, so that the rotation does not wait for it.
	Down bool `json:"down,omitempty"`
}

// RegistryCA is the CA from which the nodes issue the certificates that clients see.
type RegistryCA struct {
	Fingerprint string    `json:"fingerprint" doc:"The SHA-256 of the certificate, in hexadecimal."`
	Names       []string  `json:"names" doc:"The addresses and domains that it may sign for. A domain includes all names below it."`
	Expires     time.Time `json:"expires"`
	Certificate string    `json:"certificate" doc:"In PEM."`
	CrossSigned bool      `json:"cross_signed" doc:"The previous CA has signed it, so clients that trust that one can still connect."`
}

// DescribeRegistryCA gives a CA the form of the API.
func DescribeRegistryCA(ca *x509.Certificate) RegistryCA {
	names := append([]string{}, ca.PermittedDNSDomains...)
	names = slices.DeleteFunc(names, func(name string) bool { return name == "invalid" }) // It stands for no domain.
	for _, permitted := range ca.PermittedIPRanges {
		names = append(names, permitted.String())
	}
	return RegistryCA{
		Fingerprint: fmt.Sprintf("%x", sha256.Sum256(ca.Raw)), Names: names, Expires: ca.NotAfter,
		Certificate: string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: ca.Raw})),
	}
}
