package access

import (
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

func TestEndLogins(t *testing.T) {
	d := openDesk(t)
	o := &Access{Log: zerolog.Nop(), Store: d.store, External: ExternalIdentitiesOf(settings.AuthConfig{
		Issuers: []settings.IssuerConfig{{Prefix: "sso:"}}, LDAP: settings.LDAPConfig{URL: []string{"ldaps://ldap.example.com"}, Prefix: "ldap:"},
	})}
	for _, subject := range []string{"user:sso:bob", "user:old:eve"} { // the issuer of one is no longer configured
		_, sum := metadata.NewSessionSecret()
		if err := d.store.PutSession(t.Context(), &atoll.Session{Sha256: sum, Subject: subject, ExpiresUnixMs: time.Now().Add(time.Hour).UnixMilli()}); err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]int{"sso:bob": 1, "old:eve": 1, "ldap:carol": 0} {
		ended, err := o.EndLogins(t.Context(), name)
		if err != nil || ended.Sessions != want {
			t.Errorf("%s: %+v, %v", name, ended, err)
		}
		if mark, err := d.store.LocalEndedLogins("user:" + name); err != nil || mark.Generation == 0 {
			t.Errorf("%s: %+v, %v", name, mark, err)
		}
	}
	for name, want := range map[string]string{"ann": "ann has an account here", "ssso:bob": "nobody has logged in as", "*": "nobody can be called", "": "nobody can be called"} {
		if _, err := o.EndLogins(t.Context(), name); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", name, err)
		}
	}
}
