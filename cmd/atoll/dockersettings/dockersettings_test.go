package dockersettings

import (
	"fmt"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/cmd/atoll/config"
	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// check is 'atoll config check', with a folder and ports that a test may have.
func check(t *testing.T, text string) error {
	t.Helper()
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	config.AddFlags(flags)
	const ports = "--cluster-address=127.0.0.1:5100 --registry-listen=127.0.0.1:0 --cluster-listen=127.0.0.1:0 --operations-listen=127.0.0.1:0"
	if err := flags.Parse(append(strings.Fields(ports), "--name=n1", "--bootstrap", "--config", filetest.Temp(t, text), "--data", t.TempDir())); err != nil {
		t.Fatal(err)
	}
	return config.Check(t.Context(), flags, nil)
}

func TestTranslate(t *testing.T) {
	const open = "enabled: false"
	users := filetest.Temp(t, "ann:$2y$05$"+strings.Repeat("a", 53)+"\n")
	for name, test := range map[string]struct {
		variables  string
		has, lacks []string
		// fault is what the check says of files that the test does not have.
		fault string
	}{
		"the file alone": {has: []string{
			open, "listen: :5000", "listen: localhost:5001", "plain-http: true", "public-url: https://registry.example.net\n", "shutdown-timeout: 60s",
			"level: warn", "format: console", "X-Site: west, rack 2", "atoll image import /var/lib/docker-registry",
			"atoll webhook add our-ci URL --actions push,delete,mount --header Authorization=VALUE",
			"http.secret: ", "log.fields.service: ", "health.storagedriver.enabled: ", "Access-Control-Allow-Methods: ", "notifications.endpoints.0.timeout: ",
		}},
		"variables win": {
			variables: "HTTP_ADDR=[::]:443 HTTP_HEADERS_Access-Control-Allow-Origin=[*] NOTIFICATIONS_ENDPOINTS=[] STORAGE_REDIRECT_DISABLE=yes COLOUR=s3cret",
			has:       []string{"'[::]:443'", "- '*'", `redirect: "off"`, "colour: atoll has no such"}, lacks: []string{"webhook"},
		},
		"passwords":    {variables: "AUTH_HTPASSWD_PATH=" + users + " AUTH=htpasswd", has: []string{"htpasswd: " + users}, lacks: []string{open}},
		"token server": {variables: "AUTH_TOKEN_ISSUER=x", has: []string{"auth.token.issuer: "}, lacks: []string{open}},
		"read-only":    {variables: `STORAGE_MAINTENANCE_READONLY={"enabled":true}`, lacks: []string{open}},
		"object store": {variables: "STORAGE=s3 STORAGE_S3_SECRETKEY=s3cret", has: []string{"import https://OLD-REGISTRY"}, lacks: []string{"/var/lib/docker"}},
		"ACME":         {variables: "HTTP_TLS_LETSENCRYPT_HOSTS_0=r.example.net", has: []string{"- r.example.net"}, lacks: []string{"plain-http"}},
		"cache": {
			variables: "PROXY_REMOTEURL=https://registry-1.hub.invalid PROXY_USERNAME=robot$ci PROXY_PASSWORD=s3cret",
			has:       []string{"upstream add hub.invalid https://registry-1.hub.invalid --default --user 'robot$ci'"}, lacks: []string{open},
		},
		"client certificates": {
			variables: "HTTP_TLS_CERTIFICATE=/no/cert HTTP_TLS_KEY=/no/key HTTP_TLS_CLIENTCAS=[/no/a,/no/b]", fault: "open /no/cert",
			has: []string{"key: /no/key", "client-ca: /no/a", "clientcas.1: "}, lacks: []string{open},
		},
	} {
		got, err := Translate("testdata/config.yml", strings.Fields(strings.ReplaceAll("HOME=/ "+test.variables, " ", " REGISTRY_")))
		if err == nil {
			err = check(t, got)
		}
		if (err == nil) != (test.fault == "") || !strings.Contains(fmt.Sprint(err), test.fault) {
			t.Errorf("%s: %v\n%s", name, err, got)
		}
		for want, parts := range map[bool][]string{true: test.has, false: append(test.lacks, "s3cret")} {
			for _, part := range parts {
				if strings.Contains(got, part) != want {
					t.Errorf("%s: want %q: %v\n%s", name, part, want, got)
				}
			}
		}
	}
}

func TestOtherFilesAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"":                                     "no settings",
		"name: n1":                             "name docker-registry's config.yml",
		"version: 0.1\nhttp:\n\taddr: x":       "line 3 has a tab",
		"version: 0.1\nauth:\n\u00a0token: x":  "line 3 has an invisible",
		"version: 0.1\n---\nauth: {token: {}}": "second document",
	} {
		if _, err := Translate(filetest.Temp(t, text), nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}
