package operator

import (
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
)

// RegistryCA is the CA from which the nodes issue the certificates that clients see.
type RegistryCA struct {
	Fingerprint string    `json:"fingerprint" doc:"The SHA-256 of the certificate, in hexadecimal."`
	Names       []string  `json:"names" doc:"The addresses and domains that it may sign for. A domain includes all names below it."`
	Expires     time.Time `json:"expires"`
	Certificate string    `json:"certificate" doc:"In PEM."`
	CrossSigned bool      `json:"cross_signed" doc:"The previous CA has signed it, so clients that trust that one can still connect."`
}

// The routes about the registry's CA.
var (
	GetRegistryCAOp = api.Op[api.None, RegistryCA]{ID: "getRegistryCA", Method: "GET", Path: "/ca/registry", Needs: api.NeedsOperate,
		Summary: "The CA that clients must trust, if the cluster issues the registry's certificate."}
	ReplaceRegistryCAOp = api.Op[api.None, RegistryCA]{ID: "replaceRegistryCA", Method: "POST", Path: "/ca/registry/replace", Needs: api.NeedsOperate,
		Audit: "ca registry replace", Summary: "Replace the registry's CA. Clients with the old one keep working, unless there are new names."}
)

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
