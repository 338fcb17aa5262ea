package metadata

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"regexp"
	"slices"
	"time"

	"github.com/atollregistry/atoll/proto"
)

const edgeTokenPrefix = "atolle_"

var edgeName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,252}$`)

// IsEdgeName reports whether an edge can have a name. Any host's name will do.
func IsEdgeName(name string) bool { return edgeName.MatchString(name) }

// AddEdgeToken adds a token to a group's record, which keeps only its hash.
func AddEdgeToken(group *proto.EdgeGroup, by string, now time.Time, life time.Duration) (secret string, token *proto.EdgeToken) {
	secret = edgeTokenPrefix + rand.Text()
	sum := sha256.Sum256([]byte(secret))
	group.LastToken++
	token = &proto.EdgeToken{Serial: group.LastToken, Sha256: sum[:], CreatedUnixMs: now.UnixMilli(), ExpiresUnixMs: now.Add(life).UnixMilli(), CreatedBy: by}
	group.Tokens = append(group.Tokens, token)
	return secret, token
}

// LocalEdgeToken returns the group and the serial number of a token that has not expired. The group is nil if there is none.
func (s *Store) LocalEdgeToken(secret string) (*proto.EdgeGroup, uint64) {
	sum := sha256.Sum256([]byte(secret))
	for _, group := range s.LocalEdgeGroups() {
		for _, token := range group.GetTokens() {
			if bytes.Equal(token.GetSha256(), sum[:]) && s.cfg.Now().UnixMilli() < token.GetExpiresUnixMs() {
				return group, token.GetSerial()
			}
		}
	}
	return nil, 0
}

// AddEdgeRemoval shuts edges out, as proto.EdgeRemoval says, for as long as they could have a valid pass or token.
func AddEdgeRemoval(group *proto.EdgeGroup, name string, token uint64, now time.Time) {
	const margin = 24 * time.Hour // for clocks that differ
	until := now.Add(EdgePassLife).UnixMilli()
	for _, valid := range group.GetTokens() {
		until = max(until, valid.GetExpiresUnixMs())
	}
	group.Removals = slices.DeleteFunc(group.Removals, func(r *proto.EdgeRemoval) bool { return r.GetName() == name && r.GetToken() == token })
	group.Removals = append(group.Removals, &proto.EdgeRemoval{Name: name, Token: token, UntilUnixMs: until + margin.Milliseconds()})
	group.Epoch++
}

// IsEdgeRemoved reports whether a group shuts out the edge that has enrolled under a name with a token.
func IsEdgeRemoved(group *proto.EdgeGroup, name string, token uint64) bool {
	return slices.ContainsFunc(group.GetRemovals(), func(r *proto.EdgeRemoval) bool {
		return r.GetName() == name && token <= r.GetToken() || r.GetName() == "" && token == r.GetToken()
	})
}
