package redirect

import (
	"crypto/hmac"
	"encoding/hex"
	"net/url"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/proto"
)

// paramParty says whose share a pull counts for, since a signed URL comes without a login. It grants
// nothing, and has a signature of its own.
const paramParty = "atoll-for"

// partyParameter returns what to append to the query of a signed URL.
func partyParameter(key *proto.SigningKey, party string) string {
	if party == "" {
		return ""
	}
	return "&" + paramParty + "=" + url.QueryEscape(partySignature(key, party)+"."+party)
}

// partySignature is no blob's, since every blob has a repository.
func partySignature(key *proto.SigningKey, party string) string {
	return hex.EncodeToString(blobSignature(key.GetSecret(), "", party, 0)[:16])
}

// SignedParty returns the Pull.Party for which a URL was signed, or an empty string.
func SignedParty(source SigningKeys, query url.Values) string {
	signature, party, found := strings.Cut(query.Get(paramParty), ".")
	if !found {
		return ""
	}
	id, _ := strconv.ParseUint(query.Get(ParamKey), 10, 32) // CheckSignature refuses a bad key.
	key, _ := signingKey(source, uint32(id))
	if key == nil || !hmac.Equal([]byte(signature), []byte(partySignature(key, party))) {
		return ""
	}
	return party
}
