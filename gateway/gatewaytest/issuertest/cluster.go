package issuertest

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/golang-jwt/jwt/v5"
)

// KubeadmName is the issuer in the tokens of every cluster that kubeadm has made.
const KubeadmName = "https://kubernetes.default.svc.cluster.local"

// Cluster is the part of a Kubernetes API server that publishes the keys of service accounts. It refuses anonymous clients.
type Cluster struct {
	*httptest.Server
	// CAFile and TokenFile let a client in. KeysFile always has the current key.
	CAFile, TokenFile, KeysFile string

	t   testing.TB
	key atomic.Pointer[jose.JSONWebKey]
}

// NewCluster starts one, which ends with the test or with Close.
func NewCluster(t testing.TB) *Cluster {
	dir, bearer := t.TempDir(), rand.Text()
	c := &Cluster{t: t, CAFile: filepath.Join(dir, "ca.crt"), TokenFile: filepath.Join(dir, "token"), KeysFile: filepath.Join(dir, "keys.jwks")}
	c.Rotate()
	c.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "Bearer "+bearer:
			w.WriteHeader(http.StatusForbidden)
		case r.URL.Path != "/openid/v1/jwks":
			w.WriteHeader(http.StatusNotFound)
		default:
			fmt.Fprint(w, c.Keys())
		}
	}))
	t.Cleanup(c.Close)
	c.must(os.WriteFile(c.TokenFile, []byte(bearer+"\n"), 0o600))
	c.must(os.WriteFile(c.CAFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate().Raw}), 0o600))
	return c
}

func (c *Cluster) must(err error) {
	if err != nil {
		c.t.Fatal(err)
	}
}

// Rotate replaces the key, and withdraws the old one.
func (c *Cluster) Rotate() {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	c.must(err)
	c.key.Store(&jose.JSONWebKey{Key: key, KeyID: rand.Text(), Algorithm: "RS256", Use: "sig"})
	c.must(os.WriteFile(c.KeysFile, []byte(c.Keys()), 0o600))
}

// Keys returns the JSON Web Key Set.
func (c *Cluster) Keys() string {
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{c.key.Load().Public()}})
	c.must(err)
	return string(set)
}

// PodToken returns the token that a kubelet gets for a pod.
func (c *Cluster) PodToken(namespace, account, audience string) string {
	return c.Sign(map[string]any{
		"sub": "system:serviceaccount:" + namespace + ":" + account, "aud": []string{audience},
		"kubernetes.io": map[string]any{"namespace": namespace, "serviceaccount": map[string]string{"name": account}},
	})
}

// Sign returns a token with these claims. By default it lasts for an hour.
func (c *Cluster) Sign(claims map[string]any) string {
	now, key := time.Now(), c.key.Load()
	all := jwt.MapClaims{"iss": KubeadmName, "jti": rand.Text(), "iat": now.Unix(), "nbf": now.Unix(), "exp": now.Add(time.Hour).Unix()}
	maps.Copy(all, claims)
	token := jwt.NewWithClaims(jwt.SigningMethodRS256, all)
	token.Header["kid"] = key.KeyID
	signed, err := token.SignedString(key.Key)
	c.must(err)
	return signed
}
