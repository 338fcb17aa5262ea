package operator

import (
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

// SecretID returns the ID of a robot's secret if text is such a secret, else text.
func SecretID(text string) string {
	if metadata.IsRobotSecret(text) {
		return metadata.SecretID(text)
	}
	return text
}

// JoinTokenID returns the ID of a join token if text is such a token, else text.
func JoinTokenID(text string) string {
	if token, err := identity.ParseToken(text); err == nil {
		return token.ID
	}
	return text
}
