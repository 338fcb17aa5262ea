package pull

import (
	"crypto/x509"
	"io"
	"path/filepath"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/operator/remote"
)

func TestTheCAsOfTheLoginAndOfTheFlagBothCount(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("HOME", dir)
	t.Setenv("XDG_CONFIG_HOME", dir)
	l := &lab{registrytest.New(t, registrytest.Options{TLS: true}), t, filepath.Join(dir, "to")}
	l.push(l.raw("a", "1"))
	stranger := certtest.Issue(&x509.Certificate{IsCA: true, BasicConstraintsValid: true}, nil)
	right, other := filetest.Temp(t, l.CA), filetest.Temp(t, certtest.PEM(stranger))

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
