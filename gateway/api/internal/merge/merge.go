// Package merge has what mirrors, upstreams and webhooks share when they merge settings into a record. What is left out stays.
package merge

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/metadata/policy"
)

// List returns the given list, or else the stored one, or else the default.
func List(given, stored []string, byDefault ...string) []string {
	switch {
	case len(given) > 0:
		return given
	case len(stored) > 0:
		return stored
	}
	return byDefault
}

// Age sets a time in milliseconds, if one is given. The error begins with the key.
func Age(key, given string, ms *int64) error {
	if given == "" {
		return nil
	}
	age, err := policy.ParseAge(given)
	if err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	*ms = age.Milliseconds()
	return nil
}

// minLimit keeps a forgotten unit from stopping all transfers.
const minLimit = 10 << 10

// Limit sets a bandwidth, if one is given.
func Limit(given string, bytesPerSecond *uint64) error {
	if given == "" {
		return nil
	}
	size, err := policy.ParseBytes(given)
	if given != "0" && (err != nil || size < minLimit) {
		return fmt.Errorf("limit: %q is not 0, for none, or a size of at least 10KiB, such as 50MiB", given)
	}
	*bytesPerSecond = uint64(size)
	return nil
}

// Removable returns the given text, or else the stored one unless that is to be removed.
func Removable(given, stored string, remove bool) string {
	if remove {
		return given
	}
	return cmp.Or(given, stored)
}

// Registry has the settings that say how another registry is reached.
type Registry struct {
	URL, User, Password, PasswordFile, CA string
	NoLogin, NoCA                         bool
}

// Into sets these fields of a record. It refuses to use a stored password for another URL or user.
func (r Registry) Into(url, user, password, passwordFile, ca *string) error {
	oldURL := strings.TrimSuffix(*url, "/v2")
	oldUser := strings.TrimSpace(*user)
	*url = cmp.Or(strings.TrimRight(strings.TrimSpace(r.URL), "/"), *url)
	*user = strings.TrimSpace(Removable(r.User, *user, r.NoLogin))
	*ca = Removable(r.CA, *ca, r.NoCA)
	moved := strings.TrimSuffix(*url, "/v2") != oldURL || *user != oldUser
	if r.Password != "" || r.PasswordFile != "" || r.NoLogin {
		*password = r.Password
		*passwordFile = r.PasswordFile
	} else if moved && (*password != "" || *passwordFile != "") {
		return errors.New("its password is not used for another URL or user: give it again, or drop the login")
	}
	if r.Password != "" && r.PasswordFile != "" {
		return errors.New("give a password or a password file on the nodes, not both")
	}
	return nil
}
