package remote

import (
	"cmp"
	"errors"

	"github.com/atollregistry/atoll/node/cluster/identity"
)

// Credentials returns the header Authorization for a registry, and the authorities in PEM that its login trusts or that are installed
// for it. The header is empty for who has not logged in there.
func Credentials(server string) (authorization, ca string, err error) {
	login, err := find(server)
	if err == nil {
		authorization = "Bearer " + login.Secret
	} else if !errors.Is(err, ErrNoLogin) {
		return "", "", err
	}
	path := cmp.Or(login.CA, installedCA(server))
	if path == "" {
		return authorization, "", nil
	}
	content, err := identity.ReadPEM(path)
	return authorization, string(content), err
}

// User returns the name of whoever has logged in to a registry; empty for nobody.
func User(server string) string {
	login, _ := find(server) // Without a login there is no name.
	return login.User
}
