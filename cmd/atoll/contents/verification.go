package contents

import (
	"strings"

	"github.com/atollregistry/atoll/gateway/api/contents"
)

// signedBy says in a few words who has signed an image; empty if there is no signature.
func signedBy(v *contents.Verification) string {
	switch {
	case v == nil:
		return ""
	case len(v.SignedBy) > 0:
		return "signed by " + strings.Join(v.SignedBy, ", ")
	case v.Incomplete:
		return "not fully checked"
	case v.Unverified:
		return "unverified signature"
	}
	return ""
}

// printVerification tells what is verified of an image, and why the rest is not.
func printVerification(fact func(name, value string), v *contents.Verification) {
	if v == nil {
		return
	}
	fact("signature", signedBy(v))
	for _, s := range v.Signatures {
		if s.Identity != "" {
			fact("identity", s.Identity+" ("+s.Signer+")")
		}
	}
	for _, a := range v.Attested() {
		fact("attested", a.PredicateType+" by "+a.Signer)
	}
	for _, r := range v.Rejected {
		fact("not verified", shortDigest(r.Digest)+": "+r.Reason)
	}
	if v.Incomplete {
		fact("not examined", "some of what is attached to it: ask again to go on")
	}
}
