package directory

import (
	"errors"
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/gateway/gatewaytest/slapdtest"
)

var withSamba = flag.Bool("samba", false, "run the tests against Samba as a controller of Active Directory")

func TestSamba(t *testing.T) {
	if !*withSamba {
		t.Skip("requires -samba")
	}
	const users = "CN=Users," + slapdtest.SambaDomain
	user := func(name, control string) string {
		return strings.Replace(slapdtest.SambaUser("CN="+name+","+users, name), "userAccountControl: 512", control, 1)
	}
	samba := slapdtest.StartSamba(t, user("ann", "userAccountControl: 512")+user("disabled", "userAccountControl: 514")+
		user("expired", "userAccountControl: 512\naccountExpires: 1000")+user("fresh", "userAccountControl: 512\npwdLastSet: 0"))
	cfg := of(t, &slapdtest.Directory{CA: samba.CA}, "ldaps://"+samba.Host)
	cfg.UserBase, cfg.GroupBase, cfg.UserAttribute, cfg.Log = users, users, "sAMAccountName", zerolog.Nop()
	cfg.BindDN, cfg.BindPassword = "CN=ann,"+users, func() (string, error) { return "Password of ann!", nil }

	for name, want := range map[string]string{"disabled": "is disabled", "expired": "account has expired", "fresh": "must be changed"} {
		if _, err := open(t, cfg).LogIn(name, "Password of "+name+"!"); !errors.Is(err, ErrWrong) || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", name, err)
		}
		if _, err := open(t, cfg).LogIn(name, "wrong"); !errors.Is(err, ErrWrong) || strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s with a wrong password: %v", name, err)
		}
	}
	for filter, want := range map[string]bool{
		"": true, "(&(objectClass=group)(member" + inChainRule + "={dn}))": true, "(&(cn=registry-*)(member={dn}))": false,
	} {
		cfg.GroupFilter = filter
		if who, err := open(t, cfg).LogIn("ann", "Password of ann!"); err != nil || slices.Contains(who.Groups, "Domain Users") != want {
			t.Errorf("with the filter %q: %+v, %v", filter, who, err)
		}
	}
}
