package directory

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/go-ldap/ldap/v3"
)

func TestReasonsOfActiveDirectory(t *testing.T) {
	for _, c := range []struct {
		code, reason string
		proven       bool
	}{{"52e", "", false}, {"532", "password has expired", true}, {"533", "disabled", true}, {"775", "locked", false}} {
		text := "80090308: LdapErr: DSID-0C0903A9, comment: AcceptSecurityContext error, data " + c.code + ", v1db1\x00"
		got := accountErrorIn(ldap.NewError(ldap.LDAPResultInvalidCredentials, errors.New(text)))
		if (got == nil) != (c.reason == "") || got != nil && (got.Proven != c.proven || !strings.Contains(fmt.Sprint(got), c.reason)) {
			t.Errorf("%s: %#v", c.code, got)
		}
	}
}
