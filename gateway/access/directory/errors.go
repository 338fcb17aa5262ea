package directory

import (
	"errors"
	"fmt"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// What LogIn and Find fail with.
var (
	// ErrWrong says that nobody has both the name and the password.
	ErrWrong = errors.New("wrong name or password")
	// ErrAmbiguous says that several entries have the name. It comes with ErrWrong.
	ErrAmbiguous = errors.New("several entries of the directory have this name: narrow auth.ldap.user-base or auth.ldap.user-filter")
	// ErrUnavailable says that no server has answered that question.
	ErrUnavailable = errors.New("no server of the directory can be asked")
	// ErrSettings says that waiting will not help with that: the settings don't fit the server. It comes with ErrUnavailable.
	ErrSettings = errors.New("the settings don't fit the directory")
	// ErrTooManyGroups says that the groups of a person can't all be read.
	ErrTooManyGroups = errors.New("the groups are too many to read from the directory")
)

func unavailable(what string, err error) error {
	return fmt.Errorf("%w: %s: %w", ErrUnavailable, what, err)
}

// settingsError is a failure that an operator has to correct. Its text does not suggest an outage.
type settingsError struct{ text string }

func mistake(what string, err error, advice string) error {
	// Active Directory ends its messages with a zero byte.
	return settingsError{fmt.Sprintf("%s: %s: %s", what, strings.TrimRight(err.Error(), "\x00\n: "), advice)}
}

func (e settingsError) Error() string { return e.text }

func (e settingsError) Unwrap() []error { return []error{ErrSettings, ErrUnavailable} }

// connectError marks a failure that concerns everybody who would ask the same server.
type connectError struct{ error }

func (e connectError) Unwrap() error { return e.error }

// isRefusal reports whether an error is the answer of a server, rather than the lack of one.
func isRefusal(err error) bool {
	refused, is := errors.AsType[*ldap.Error](err)
	return is && refused.ResultCode < ldap.ErrorNetwork
}

// needsTLS reports whether a server has refused a request because it came in clear text.
func needsTLS(err error) bool {
	return ldap.IsErrorAnyOf(err, ldap.LDAPResultConfidentialityRequired, ldap.LDAPResultStrongAuthRequired)
}

// isAnswer reports whether an error of a login says something of who logs in, not of the server: that the password is wrong or has
// expired, that there have been too many wrong ones, or whatever else an entry may be refused for.
func isAnswer(err error) bool {
	return isRefusal(err) && !needsTLS(err) && !ldap.IsErrorAnyOf(err, ldap.LDAPResultBusy, ldap.LDAPResultUnavailable, ldap.LDAPResultOperationsError,
		ldap.LDAPResultProtocolError, ldap.LDAPResultTimeLimitExceeded, ldap.LDAPResultAuthMethodNotSupported)
}

// explainRefusal tells a server that is in trouble from one that refuses what the settings made atoll ask. advice is for the latter.
func explainRefusal(what string, err error, advice string) error {
	switch {
	case !isRefusal(err), ldap.IsErrorAnyOf(err, ldap.LDAPResultBusy, ldap.LDAPResultUnavailable, ldap.LDAPResultTimeLimitExceeded, ldap.LDAPResultOther):
		return unavailable(what, err)
	case needsTLS(err):
		return mistake(what, err, "the server requires TLS: remove auth.ldap.no-tls")
	}
	return mistake(what, err, advice)
}

// explainSearch explains the failure of a search for kind, which is "user" or "group".
func (d *Directory) explainSearch(what, kind string, err error) error {
	advice := fmt.Sprintf("correct auth.ldap.%s-base or auth.ldap.%[1]s-filter, or ", kind)
	if d.cfg.BindDN == "" {
		return explainRefusal(what, err, advice+"set auth.ldap.bind-dn if the server hides its entries from anonymous clients")
	}
	return explainRefusal(what, err, advice+"let the entry in auth.ldap.bind-dn read there")
}
