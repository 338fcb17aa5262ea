package signers

import (
	"fmt"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// CheckIdentity refuses a keyless signer whose identity has a * inside the name of a host, an owner or a mail domain.
// Strangers can register names that match it. The identity that a signer has already stays valid; old may be nil.
func CheckIdentity(next, old *proto.Signer) error {
	identity := next.GetIdentity()
	if next.GetTrustedRoot() == "" || identity == old.GetIdentity() || !matchesStrangers(identity) {
		return nil
	}
	return fmt.Errorf("the identity %.200q also matches names that strangers can register: "+
		"end the owner's name before the *, as in https://github.com/example/* or *@example.com", identity)
}

func matchesStrangers(identity string) bool {
	fixed, _, hasStar := strings.Cut(identity, "*")
	if _, hostAndPath, isURL := strings.Cut(fixed, "://"); isURL {
		_, path, hasHost := strings.Cut(hostAndPath, "/")
		endsInOwner := path != "" && !strings.Contains(path, "/")
		return hasStar && (!hasHost || endsInOwner)
	}
	_, end, hasStar := strings.CutLast(identity, "*")
	return hasStar && !strings.Contains(end, "@") && !strings.HasPrefix(end, ".")
}

// Notes names the stored signers that CheckIdentity would refuse.
func Notes(all []*proto.Signer) (notes []string) {
	for _, signer := range all {
		if err := CheckIdentity(signer, nil); err != nil {
			notes = append(notes, fmt.Sprintf("run 'atoll security signer change %s --identity', since %v", signer.GetName(), err))
		}
	}
	return notes
}
