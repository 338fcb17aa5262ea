package signers

import (
	"testing"

	"github.com/atollregistry/atoll/proto"
)

func TestIdentityMatchesNoStranger(t *testing.T) {
	for identity, isRefused := range map[string]bool{
		"https://github.com/example/*":                 false,
		"https://github.com/example/app*":              false,
		"https://gitlab.example.com/*":                 false,
		"https://github.com/example/app/x.yml@refs/v1": false,
		"*@example.com":                                false,
		"*@*.example.com":                              false,
		"ann@example.com":                              false,
		"https://github.com/example*":                  true,
		"https://gitlab.example.com*":                  true,
		"*example.com":                                 true,
		"ann@example.*":                                true,
	} {
		signer := &proto.Signer{TrustedRoot: "{}", Identity: identity}
		if err := CheckIdentity(signer, nil); (err != nil) != isRefused {
			t.Errorf("a new signer for %s gets %v", identity, err)
		}
		if notes := Notes([]*proto.Signer{signer}); CheckIdentity(signer, signer) != nil || (len(notes) > 0) != isRefused {
			t.Errorf("a stored signer for %s is refused, or has the notes %q", identity, notes)
		}
	}
}
