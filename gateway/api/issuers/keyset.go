package issuers

import (
	"bytes"
	"cmp"
	"crypto/fips140"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/go-jose/go-jose/v4"

	"github.com/atollregistry/atoll/metadata/yamltext"
	"github.com/atollregistry/atoll/proto"
)

const (
	maxKeys    = 32
	minRSABits = 2048
	maxRSABits = 8192
)

// ParseKeys returns the signing keys of a JSON Web Key Set. As RFC 7517 asks, it skips keys of unknown types.
func ParseKeys(text string) (keys []*proto.IssuerKey, err error) {
	var set struct{ Keys []json.RawMessage }
	if err := json.Unmarshal([]byte(text), &set); err != nil {
		err = fmt.Errorf("the keys are no JSON Web Key Set (%w): give the text that 'kubectl get --raw /openid/v1/jwks' prints", err)
		return nil, yamltext.Explain(strings.ReplaceAll(text, "\t", " "), err) // JSON allows tabs.
	}
	if len(set.Keys) > maxKeys {
		return nil, fmt.Errorf("the set has more than %d keys: leave out the old ones", maxKeys)
	}
	for i, encoded := range set.Keys {
		var key jose.JSONWebKey
		var err error
		fips140.WithoutEnforcement(func() { err = key.UnmarshalJSON(encoded) }) // It takes the SHA-1 thumbprint of a certificate.
		if errors.Is(err, jose.ErrUnsupportedKeyType) || key.Use == "enc" {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("key %d of the set is damaged: %.200s", i+1, err.Error())
		}
		public, err := encodePublic(key)
		if err != nil {
			return nil, fmt.Errorf("key %d of the set: %w", i+1, err)
		}
		keys = append(keys, &proto.IssuerKey{Id: key.KeyID, Public: public})
	}
	if len(keys) == 0 {
		return nil, errors.New(`the set has no key for signatures: it must be like {"keys": [{"kty": "RSA", ...}]}`)
	}
	slices.SortFunc(keys, compareKeys)
	return keys, nil
}

func compareKeys(a, b *proto.IssuerKey) int {
	return cmp.Or(strings.Compare(a.GetId(), b.GetId()), bytes.Compare(a.GetPublic(), b.GetPublic()))
}

func encodePublic(key jose.JSONWebKey) ([]byte, error) {
	if !key.IsPublic() {
		return nil, errors.New("it is a private key or a shared secret: give only public keys")
	}
	if public, isRSA := key.Key.(*rsa.PublicKey); isRSA && (public.N.BitLen() < minRSABits || public.N.BitLen() > maxRSABits) {
		return nil, fmt.Errorf("it has %d bits: use RSA with %d to %d", public.N.BitLen(), minRSABits, maxRSABits)
	}
	return x509.MarshalPKIXPublicKey(key.Key)
}

// formatKeys undoes ParseKeys, whose keys can always be encoded.
func formatKeys(keys []*proto.IssuerKey) string {
	var set jose.JSONWebKeySet
	for _, key := range keys {
		public, _ := x509.ParsePKIXPublicKey(key.GetPublic())
		set.Keys = append(set.Keys, jose.JSONWebKey{KeyID: key.GetId(), Key: public})
	}
	text, _ := json.Marshal(set)
	return string(text)
}
