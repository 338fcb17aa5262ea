package trust

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator/remote"
)

func TestTrust(t *testing.T) {
	server := httptest.NewTLSServer(http.NotFoundHandler())
	defer server.Close()
	host := server.Listener.Addr().String()
	ca := cluster.DescribeRegistryCA(server.Certificate())
	for name, test := range map[string]struct {
		flag, host string
		// file is in containerd's folder before the command, with content.
		file, content string
		says          string
		installed     int
	}{
		"new":               {says: "wrote", installed: 4},
		"again":             {file: "atoll-ca.crt", content: marker + ca.Certificate, says: "kept", installed: 4},
		"replaced CA":       {file: "atoll-ca.crt", content: marker + strings.Replace(ca.Certificate, "MII", "AAA", 1), installed: 4},
		"dry run":           {flag: "--dry-run", says: "would write"},
		"other fingerprint": {flag: "--fingerprint=" + strings.Repeat("0", 64), says: "no CA with this fingerprint"},
		"short fingerprint": {flag: "--fingerprint=" + ca.Fingerprint[:16], says: "64 hexadecimal digits"},
		"other name":        {host: strings.Replace(host, "127.0.0.1", "localhost", 1), says: "clients would reject"},
		"path":              {host: host + "/team", says: "not the name of a registry"},
		"foreign file":      {file: "atoll-ca.crt", content: ca.Certificate, says: "somebody else"},
		"edited file":       {file: "atoll-ca.crt", content: marker + ca.Certificate + ca.Certificate, says: "somebody else"},
		"default hosts":     {file: "../_default/hosts.toml", says: "warning: containerd will read", installed: 4},
		"hosts file":        {file: "hosts.toml", says: "warning: containerd", installed: 4},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			if test.file != "" {
				if err := writePublic(filepath.Join(root, "etc/containerd/certs.d", host, test.file), test.content); err != nil {
					t.Fatal(err)
				}
			}
			if test.host == "" {
				test.host = host
			}
			var out strings.Builder
			cmd := NewCommand()
			cmd.SetOut(&out)
			cmd.SetErr(&out)
			cmd.SetArgs(append([]string{test.host, "--root", root, "--fingerprint", ca.Fingerprint}, strings.Fields(test.flag)...))
			err := cmd.Execute()
			installed := 0
			paths, _ := filepath.Glob(filepath.Join(root, "etc/*/certs.d/*/*"))
			for _, path := range paths {
				if content, _ := os.ReadFile(path); string(content) == marker+ca.Certificate {
					installed++
				}
			}
			if installed != test.installed || !strings.Contains(out.String(), test.says) {
				t.Fatalf("installed %d files, with error %v and output:\n%s", installed, err, &out)
			}
			t.Setenv("XDG_CONFIG_HOME", filepath.Join(root, "etc"))
			if _, trusted, err := remote.Credentials(server.URL); err != nil || strings.Contains(trusted, ca.Certificate) != (installed > 0) {
				t.Errorf("commands trust %q: %v", trusted, err)
			}
		})
	}
}
