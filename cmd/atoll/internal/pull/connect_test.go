package pull

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/operator/remote"
)

func TestTheCAsOfTheLoginAndOfTheFlagBothCount(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("HOME", dir)
	t.Setenv("XDG_CONFIG_HOME", dir)
	l := &lab{registrytest.New(t, registrytest.Options{TLS: true}), t, filepath.Join(dir, "to")}
	l.push(l.raw("a", "1"))
	public, key, err := ed25519.GenerateKey(nil)
	check(t, err)
	template := &x509.Certificate{IsCA: true, BasicConstraintsValid: true}
	stranger, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	check(t, err)
	right, other := filepath.Join(dir, "right"), filepath.Join(dir, "other")
	check(t, os.WriteFile(right, []byte(l.CA), 0o600))
	check(t, os.WriteFile(other, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: stranger}), 0o600))

	l.refused("certificate", "--ca", other)
	for ofLogin, ofFlag := range map[string]string{right: other, other: right} {
		check(t, remote.Keep(l.URL, remote.Login{Secret: "secret", CA: ofLogin}))
		l.pull("--ca", ofFlag)
	}
}

func TestWithAServerTheNameOfAnUpstreamIsNoHost(t *testing.T) {
	l := newLab(t)
	l.push(l.raw("a", "1"))
	cmd := NewCommand()
	cmd.SetArgs([]string{"hub.invalid/model:7", "--server", l.URL, "--to", l.to})
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	if err := cmd.ExecuteContext(t.Context()); err == nil || l.Count("GET /v2/hub.invalid/model/manifests/7") == 0 {
		t.Errorf("the pull has not asked for the whole name, which the registry lacks: %v", err)
	}
}
