package config

import (
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/node/settings"
)

func load(t *testing.T, environ []string, args ...string) (settings.Config, Sources) {
	t.Helper()
	flags := pflag.NewFlagSet("serve", pflag.ContinueOnError)
	AddFlags(flags)
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	cfg, sources, err := LoadWithSources(flags, environ)
	if err != nil {
		t.Fatal(err)
	}
	return cfg, sources
}

// The example changes nothing, neither as it is nor with every # before a key removed.
func TestExampleHasTheDefaults(t *testing.T) {
	want, sources := load(t, nil)
	example, key := Example(want, sources), regexp.MustCompile(`(?m)^#([a-z])`)
	if got := len(key.FindAllString(example, -1)); got != len(Settings()) {
		t.Errorf("it has %d settings of %d", got, len(Settings()))
	}
	for _, file := range []string{example, key.ReplaceAllString(example, "$1")} {
		got, err := parse(t, file, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range Settings() {
			if is, was := s.write(Values(got)[s.Key]), s.write(Values(want)[s.Key]); is != was {
				t.Errorf("%s is %s, want %s", s.Key, is, was)
			}
		}
	}
}

func TestExampleHasWhatIsGiven(t *testing.T) {
	want, sources := load(t, nil, "--name=010", "--zone=null", "--data=/a b,/c#d", "--join=[::1]:5100", "--auth-enabled=false", "--cache-bytes=0",
		"--capacity=1234567", "--reserve-bytes=10GB", "--down-after=90.5s", "--collect-untagged=0", "--registry-headers=X-List: \"a\", ü",
		`--auth-issuers=[{issuer: "https://login.example", prefix: "sso:", scopes: [openid, email]}]`)
	if got, err := parse(t, Example(want, sources), nil, nil); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("%v: it gives\n%+v, want\n%+v", err, got, want)
	}
}

// People add nested keys to the example's flat ones. Maps have no order, so one try shows little.
func TestLastLineWins(t *testing.T) {
	for range 40 {
		cfg, err := parse(t, "limits.uploads: 1\nlimits: {uploads: 2, pulls: 3}\nlimits.pulls: 4\n", nil, nil)
		if err != nil || cfg.Limits.Uploads != 2 || cfg.Limits.Pulls != 4 {
			t.Fatalf("%+v, %v", cfg.Limits, err)
		}
	}
}

func TestShow(t *testing.T) {
	file := filepath.Join(t.TempDir(), "atoll.yaml")
	text := "name: a\nzone: a\nparity: 1\n---\nparity: 0\ntoken: hunter2\nregistry.headers: [\"X-Key: hunter2\"]\ntracing.endpoint: https://me:hunter2@c.example/x?key=hunter2\n"
	filetest.Write(t, file, text)
	got := map[string]string{}
	for _, s := range Show(load(t, []string{"ATOLL_NAME=b", "ATOLL_ZONE=b"}, "--config="+file, "--name=c")) {
		got[s.Key] = s.Value + " from " + strings.TrimPrefix(s.Source, file+": ")
	}
	for key, want := range map[string]string{
		"name": "c from --name", "zone": "b from ATOLL_ZONE", "parity": "0 from line 5", "cache-bytes": "256GiB from default",
		"cluster.address": `"c:5100" from default`, "token": `"(hidden)" from line 6`, "registry.headers": `["X-Key: (hidden)"] from line 7`,
		"tracing.endpoint": `"https://(hidden)@c.example/x?(hidden)" from line 8`,
	} {
		if got[key] != want {
			t.Errorf("%s is %s, want %s", key, got[key], want)
		}
	}
}
