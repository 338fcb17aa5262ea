package settings

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/datafolder"
)

// checkedConfig is one in which nothing is wrong.
func checkedConfig(t *testing.T) Config {
	t.Helper()
	dir := t.TempDir()
	certificate, err := identity.MakeRegistryCertificate(dir, []string{"127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	cfg := DefaultConfig()
	cfg.Name, cfg.Data, cfg.Bootstrap = "n1", []string{filepath.Join(dir, "new", "data")}, true
	cfg.Registry.Listen, cfg.Cluster.Listen, cfg.Operations.Listen = "127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"
	cfg.Cluster.Address = "127.0.0.1:5100"
	cfg.Registry.TLS = RegistryTLSConfig{Cert: certificate.Cert, Key: certificate.Key, ClientCA: certificate.CA}
	cfg.Audit.File = filepath.Join(dir, "audit.log")
	return cfg
}

func TestConfigCheck(t *testing.T) {
	taken := nettest.Listen(t)
	file := func(content string) string {
		path := filepath.Join(t.TempDir(), "file")
		filetest.Write(t, path, content)
		return path
	}
	for name, test := range map[string]struct {
		change func(*Config)
		want   string
	}{
		"nothing":        {func(*Config) {}, ""},
		"no certificate": {func(c *Config) { c.Registry.TLS.Cert = "/nowhere/cert" }, "registry.tls: read certificate: open /nowhere/cert"},
		"certificate of an authority": {func(c *Config) {
			dir := filepath.Dir(c.Registry.TLS.Key)
			c.Registry.TLS.Cert, c.Registry.TLS.Key = filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key")
		}, "registry.tls.cert: clients reject"},
		"no authority of clients":  {func(c *Config) { c.Registry.TLS.ClientCA = file("x") }, "registry.tls.client-ca: "},
		"passwords":                {func(c *Config) { c.Auth.Htpasswd = file("alice") }, "auth.htpasswd: "},
		"folder for the audit log": {func(c *Config) { c.Audit.File = "/nowhere/audit.log" }, "audit.file: folder /nowhere does not exist: create it"},
		"a folder as audit log":    {func(c *Config) { c.Audit.File = filepath.Dir(c.Audit.File) }, "is a folder: name a file in it"},
		"a file as data folder":    {func(c *Config) { c.Data = append(c.Data, file("x")) }, "is a file: name a folder"},
		"port in use":              {func(c *Config) { c.Registry.Listen = taken.Addr().String() }, "registry.listen: listen tcp"},
		"not this machine's":       {func(c *Config) { c.Cluster.Listen = "192.0.2.1:5100" }, "cluster.listen: listen tcp"},
		"no way into a cluster":    {func(c *Config) { c.Bootstrap = false }, "this node has no certificate yet"},
		"no token":                 {func(c *Config) { c.Bootstrap, c.TokenFile = false, "/nowhere/token" }, "token-file: open /nowhere/token"},
		"empty token":              {func(c *Config) { c.Bootstrap, c.TokenFile = false, file("\n") }, "is empty"},
		"empty token of a founder": {func(c *Config) { c.TokenFile = file("\n") }, ""},
		"certificates of nodes":    {func(c *Config) { c.Cluster.CA, c.Cluster.Cert, c.Cluster.Key = "/nowhere", "/nowhere", "/nowhere" }, "cluster.ca: "},
		"another node's data": {func(c *Config) {
			c.Data = []string{t.TempDir()}
			folder, err := datafolder.Open(c.Home(), "n2")
			if err != nil {
				t.Fatal(err)
			}
			folder.Close()
		}, `belongs to node "n2", not to "n1"`},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := checkedConfig(t)
			test.change(&cfg)
			err := cfg.Check(t.Context())
			if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want) || strings.Contains(err.Error(), "\n")) {
				t.Errorf("error is %v, want %q and nothing else", err, test.want)
			}
			if entries, err := os.ReadDir(filepath.Join(filepath.Dir(cfg.Registry.TLS.Key), "new")); err == nil {
				t.Errorf("the check has made %v", entries)
			}
		})
	}
}

// Names are looked for once each, by a resolver that answers nothing here.
func TestConfigCheckNames(t *testing.T) {
	deaf := &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("nobody is asked") }}
	cfg := checkedConfig(t)
	cfg.Cluster.Address = "n1.invalid:5100"
	cfg.Join = []string{"n1.invalid:5100", "n2.invalid:5100", "127.0.0.1:5100", "localhost:5100"}
	err := cfg.checkNames(t.Context(), deaf)
	if err == nil || strings.Count(err.Error(), "from here") != 2 ||
		!strings.Contains(err.Error(), `cluster.address: can't resolve "n1.invalid:5100"`) || !strings.Contains(err.Error(), `join: can't resolve "n2.invalid:5100"`) {
		t.Errorf("error is %v", err)
	}
}

func TestAddressesThatOthersCantUse(t *testing.T) {
	for address, want := range map[string]string{
		"0.0.0.0:5100": "no other node can connect to it", "[::]:5100": "no other node can connect to it",
		"::1": `there is no port, as in "[::1]:5100"`, "fd00::1:5100:x": `needs brackets`, "5100": `a port alone is written ":5100"`, "http://n1:5100/": `write "n1:5100"`,
	} {
		cfg := validConfig()
		cfg.Cluster.Address = address
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "cluster.address: ") || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error is %v, want it to say %q", address, err, want)
		}
	}
	for listen, want := range map[string]string{":5200": "n1:5200", "0.0.0.0:5200": "n1:5200", "[::]:5200": "n1:5200", "127.0.0.1:5200": "127.0.0.1:5200"} {
		cfg := validConfig()
		cfg.Cluster.Address, cfg.Operations.Listen = "n1:5100", listen
		if got := cfg.OperationsAddress(); got != want {
			t.Errorf("%s: others are told %s, want %s", listen, got, want)
		}
	}
}

// A token file is read however it was saved, and no error shows what is in it.
func TestJoinTokenFileForms(t *testing.T) {
	token := identity.NewToken(identity.AuthorityHash{1})
	text := token.Encode()
	file := filepath.Join(t.TempDir(), "token")
	for name, content := range map[string]string{
		"as it is": text + "\n", "byte-order mark": "\ufeff" + text + "\r\n",
		"UTF-16": "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00",
	} {
		filetest.Write(t, file, content)
		got, err := (&Config{TokenFile: file}).JoinToken()
		if err != nil || got.Encode() != text {
			t.Errorf("%s: %v, %v", name, got, err)
		}
	}
	filetest.Write(t, file, text[:len(text)-3])
	if _, err := (&Config{TokenFile: file}).JoinToken(); err == nil || !strings.Contains(err.Error(), file) || !strings.Contains(err.Error(), "is incomplete") || strings.Contains(err.Error(), text[20:40]) {
		t.Errorf("a token that was cut: %v", err)
	}
}
