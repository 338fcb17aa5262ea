package keys

import "github.com/atollregistry/atoll/gateway/api"

// RotateKeys is the route that replaces the keys of tokens and redirects.
var RotateKeys = api.Op[api.None, KeysRotated]{
	ID: "rotateKeys", Method: "POST", Path: "/keys/rotate",
	Needs: api.NeedsOperate, Audit: "keys rotate", OwnAudit: true,
	Summary: "Change the keys of tokens and redirects. Everybody has to log in again.",
}

// KeysRotated is the result of RotateKeys.
type KeysRotated struct {
	// TokenKey is the number of the new signing key.
	TokenKey uint32 `json:"token_key"`
}
