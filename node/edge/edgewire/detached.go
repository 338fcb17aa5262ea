package edgewire

import (
	"crypto/ed25519"
	"slices"
)

// SignatureBytes is the size of a detached signature.
const SignatureBytes = ed25519.SignatureSize

// detached returns what a detached signature covers. No token or certificate begins with a zero byte.
func detached(purpose string, message []byte) []byte {
	return append([]byte("\x00"+purpose+"\x00"), message...)
}

// SignDetached returns a signature that does not contain its message, and never expires.
func (a *Authority) SignDetached(purpose string, message []byte) []byte {
	return ed25519.Sign(a.key, detached(purpose, message))
}

// IsSigned reports whether the group's key, or a retired one, has made a detached signature.
func (c *Client) IsSigned(purpose string, message, signature []byte) bool {
	covered := detached(purpose, message)
	return slices.ContainsFunc(c.identity.Load().keys, func(key ed25519.PublicKey) bool { return ed25519.Verify(key, covered, signature) })
}
