package signers

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"slices"

	"github.com/sigstore/sigstore/pkg/signature"
	"github.com/sigstore/sigstore/pkg/signature/options"
)

// The sizes of RSA keys: smaller ones are weak, and larger ones make each check slow.
const minRSABits, maxRSABits = 2048, 8192

// key verifies signatures with a public key, in each of the ways in which releases of cosign use that kind of key. It asks for no
// entry in a log, since closed sites have none.
type key struct{ ways []signature.Verifier }

func loadKey(text string) (k *key, summary string, err error) {
	block, rest := pem.Decode([]byte(text))
	if block == nil || block.Type != "PUBLIC KEY" || len(bytes.TrimSpace(rest)) > 0 {
		return nil, "", errors.New("the key is not one public key in PEM: give a file like cosign.pub, which begins with -----BEGIN PUBLIC KEY-----")
	}
	public, err := x509.ParsePKIXPublicKey(block.Bytes)
	if err != nil {
		return nil, "", fmt.Errorf("the key can't be read: %w", err)
	}
	ways := [][]signature.LoadOption{{options.WithHash(crypto.SHA256)}}
	switch public := public.(type) {
	case *ecdsa.PublicKey:
		summary = "ECDSA " + public.Params().Name
		if hash, found := map[int]crypto.Hash{384: crypto.SHA384, 521: crypto.SHA512}[public.Params().BitSize]; found {
			ways = append(ways, []signature.LoadOption{options.WithHash(hash)})
		}
	case *rsa.PublicKey:
		if bits := public.N.BitLen(); bits < minRSABits || bits > maxRSABits {
			return nil, "", fmt.Errorf("the RSA key has %d bits: use one with %d to %d", bits, minRSABits, maxRSABits)
		}
		summary = fmt.Sprint("RSA ", public.N.BitLen())
		ways = append(ways, []signature.LoadOption{options.WithHash(crypto.SHA256), options.WithRSAPSS(&rsa.PSSOptions{Hash: crypto.SHA256})})
	case ed25519.PublicKey:
		summary, ways = "Ed25519", append(ways, []signature.LoadOption{options.WithED25519ph()})
	default:
		return nil, "", errors.New("the key is of a kind that can't sign images: use ECDSA, RSA or Ed25519")
	}
	k = &key{}
	for _, way := range ways {
		verifier, err := signature.LoadVerifierWithOpts(public, way...)
		if err != nil {
			return nil, "", fmt.Errorf("the key can't be used: %w", err)
		}
		k.ways = append(k.ways, verifier)
	}
	return k, fmt.Sprintf("%s, SHA-256 %x", summary, sha256.Sum256(block.Bytes)), nil
}

func (k *key) hasSigned(message, signed []byte) bool {
	return slices.ContainsFunc(k.ways, func(way signature.Verifier) bool {
		return way.VerifySignature(bytes.NewReader(signed), bytes.NewReader(message)) == nil
	})
}
