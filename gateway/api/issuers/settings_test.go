package issuers

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/proto"
)

const (
	point     = `"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"`
	publicKey = `{"kty": "OKP", "crv": "Ed25519", "kid": "1", "x": ` + point + `}`
)

func keySet(keys ...string) string { return `{"keys": [` + strings.Join(keys, ",") + `]}` }

func TestRefusedSettings(t *testing.T) {
	for want, settings := range map[string]IssuerSettings{
		"has no keys":              {},
		"has no kind":              {Kind: "nomad"},
		"has no audience":          {Audience: " "},
		"write CLAIM=VALUE":        {Require: []string{"id="}},
		"from 0 to 24h":            {LoginLife: "2d"},
		"repository_owner_id":      {Kind: "github"},
		"namespace_id":             {Kind: "gitlab", URL: "https://GitLab.com:443/"},
		"iss=URL":                  {Kind: "github", Keys: keySet(publicKey)},
		"without a login":          {URL: "https://a:b@api"},
		"the token alone":          {URL: "https://api", Token: "Bearer x"},
		"no certificate":           {URL: "https://api", CA: "text"},
		"either the keys or where": {URL: "https://api", Keys: keySet(publicKey)},
		"no JSON Web Key Set":      {Keys: "-----BEGIN PUBLIC KEY-----"},
		"no key for signatures":    {Keys: keySet(`{"kty": "new"}`)},
		"key 2 of the set is dam":  {Keys: keySet(publicKey, `{"kty": "RSA"}`)},
		"only public keys":         {Keys: keySet(`{"kty": "oct", "k": ` + point + `}`)},
		"it has 256 bits":          {Keys: keySet(`{"kty": "RSA", "e": "AQAB", "n": ` + point + `}`)},
	} {
		_, err := settings.Over(IssuerSettings{Kind: "kubernetes", Audience: "registry"}).Record("prod", nil)
		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%+v gives %v, want %s", settings, err, want)
		}
	}
}

func TestATokenStaysWithItsURL(t *testing.T) {
	old := &proto.Issuer{Kind: "kubernetes", Audience: "registry", Url: "https://api", Token: "secret", Keys: []*proto.IssuerKey{{Id: "1"}}}
	for address, stay := range map[string]bool{"": true, "https://api/": true, "https://other": false} {
		next, err := IssuerSettings{URL: address}.Over(SettingsOf(old)).Record("prod", old)
		if err != nil || (next.GetToken() != "") != stay || len(next.GetKeys()) == 0 {
			t.Errorf("the URL %q gives %v, %v", address, next, err)
		}
	}
}

func TestKeysOfPipelinesStayWithTheirURL(t *testing.T) {
	old := &proto.Issuer{Kind: "gitlab", Audience: "registry", Url: "https://git", Keys: []*proto.IssuerKey{{Id: "1"}}}
	for address, keys := range map[string]int{"https://git/": 1, "https://gti": 0} {
		next, err := IssuerSettings{URL: address}.Over(SettingsOf(old)).Record("ci", old)
		if err != nil || len(next.GetKeys()) != keys {
			t.Errorf("the URL %q gives %v, %v", address, next, err)
		}
	}
}

func FuzzKeysSurviveADump(f *testing.F) {
	for _, seed := range []string{keySet(publicKey, `{"kty": "new"}`), issuertest.NewCluster(f).Keys()} {
		if _, err := ParseKeys(seed); err != nil {
			f.Fatal(err)
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		keys, err := ParseKeys(text)
		if err != nil {
			t.Skip()
		}
		if again, err := ParseKeys(formatKeys(keys)); slices.CompareFunc(keys, again, compareKeys) != 0 {
			t.Errorf("%v became %v, %v", keys, again, err)
		}
	})
}

func TestOnlyNewIssuersOfPipelinesGetALoginLife(t *testing.T) {
	const hour = 3_600_000
	for _, c := range []struct {
		kind, given string
		old         *proto.Issuer
		want        int64
	}{
		{"github", "", nil, 2 * hour}, {"gitlab", "", nil, 2 * hour}, {"kubernetes", "", nil, 0}, {"github", "0", nil, 0},
		{"github", "", &proto.Issuer{}, 0}, {"github", "", &proto.Issuer{LoginLifeMs: 5 * hour}, 2 * hour},
	} {
		settings := IssuerSettings{Kind: c.kind, Audience: "registry", URL: "https://issuer.example.net", LoginLife: c.given}
		record, err := settings.Record("ci", c.old)
		again, dumpErr := SettingsOf(record).Record("ci", nil)
		if err != nil || dumpErr != nil || record.GetLoginLifeMs() != c.want || again.GetLoginLifeMs() != c.want {
			t.Errorf("%+v: %v, %v; from a dump: %v, %v", c, record, err, again, dumpErr)
		}
	}
}
