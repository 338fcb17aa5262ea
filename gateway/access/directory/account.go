package directory

import (
	"regexp"

	"github.com/go-ldap/ldap/v3"
)

// AccountError says that Active Directory refuses a login for the state of the account. It comes with ErrWrong.
type AccountError struct {
	// Reason says what the matter is, and what to do.
	Reason string
	// Proven says that the server gives this reason only for the right password. Others are for operators alone: they would tell
	// strangers who has an account.
	Proven bool
}

// Error implements error.
func (e *AccountError) Error() string { return e.Reason }

// accountErrors has them by the Windows error code, which the server's message has in hexadecimal.
var accountErrors = map[string]*AccountError{
	"530": {"the account may not log in at this time of day: ask the directory's administrator", true},
	"531": {"the account may log in only at certain computers: ask the directory's administrator", true},
	"532": {"the password has expired: change it in the directory", true},
	"533": {"the account is disabled: ask the directory's administrator", true},
	"701": {"the account has expired: ask the directory's administrator", true},
	"773": {"the password must be changed before it can be used: change it in the directory", true},
	"775": {"the account is locked after too many wrong passwords: wait, or ask the directory's administrator to unlock it", false},
}

var windowsCode = regexp.MustCompile(`AcceptSecurityContext error, data ([0-9a-f]+),`)

// accountErrorIn returns the reason for which a bind was refused; nil for a wrong password, and if the server gives none.
func accountErrorIn(err error) *AccountError {
	if !ldap.IsErrorWithCode(err, ldap.LDAPResultInvalidCredentials) {
		return nil
	}
	if code := windowsCode.FindStringSubmatch(err.Error()); code != nil {
		return accountErrors[code[1]]
	}
	return nil
}
