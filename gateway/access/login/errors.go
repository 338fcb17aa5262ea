package login

import "errors"

// Reasons for a refused login.
var (
	// ErrUnauthenticated covers everything that logging in can cure; most of the others wrap it.
	ErrUnauthenticated   = errors.New("not logged in")
	ErrWrongLogin        = errors.New("wrong name or password")
	ErrSecretExpired     = errors.New("the secret has expired")
	ErrThrottled         = errors.New("too many failed logins")
	ErrBusy              = errors.New("too many concurrent logins")
	ErrIssuerUnavailable = errors.New("cannot reach the token's issuer")
	// ErrDirectoryUnavailable concerns only those who have neither an account nor a line in the password file.
	ErrDirectoryUnavailable = errors.New("cannot ask the directory")
	// ErrDirectorySettings concerns the same people. Trying again does not help.
	ErrDirectorySettings = errors.New("the settings for the directory are wrong")
)
