package metadata

import (
	"bytes"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"slices"
	"time"

	"github.com/atollregistry/atoll/proto"
)

// Join tokens admit nodes that have no certificate yet. Each ends after a time and a number of uses, so that one
// forgotten in a script does not let anybody in next year.

const (
	// MaxJoinTokenTTL is the longest that a join token can be valid.
	MaxJoinTokenTTL = 30 * 24 * time.Hour
	// MaxJoinTokenUses is how many nodes one token can admit.
	MaxJoinTokenUses = 100
	// maxJoinTokens bounds the tokens on record, including expired and used ones.
	maxJoinTokens = 1000
	// maxDescriptionBytes bounds a token's description.
	maxDescriptionBytes = 256
	// joinTokenKept is how long an expired token stays on record, so that operators see that it has expired.
	joinTokenKept = 7 * 24 * time.Hour
)

func init() {
	declareCommand((*commandTx).putJoinToken, commandKind{atStandby: true})
	declareCommand((*commandTx).redeemJoinToken, commandKind{atStandby: true})
	declareCommand((*commandTx).deleteJoinToken, commandKind{atStandby: true})
}

func (c *commandTx) putJoinToken(command *proto.PutJoinToken) error {
	token := command.GetToken()
	lifetime := token.GetExpiresUnixMs() - c.now
	switch {
	case !isName(token.GetId()) || len(token.GetSha256()) != sha256.Size:
		return invalid("join token %q has a hash of %d bytes, or no valid id", token.GetId(), len(token.GetSha256()))
	case token.GetUses() < 1 || token.GetUses() > MaxJoinTokenUses:
		return invalid("join token has %d uses, not 1 to %d", token.GetUses(), MaxJoinTokenUses)
	case token.GetExpiresUnixMs() <= c.now || lifetime > MaxJoinTokenTTL.Milliseconds():
		return invalid("join token is valid for %d ms, not 1 to %d", lifetime, MaxJoinTokenTTL.Milliseconds())
	case len(token.GetDescription()) > maxDescriptionBytes:
		return invalid("description has %d bytes, more than %d", len(token.GetDescription()), maxDescriptionBytes)
	}
	if err := c.checkTokenMember(token); err != nil {
		return err
	}
	known, more, err := c.Suffixes(bucketJoinTokens, span{}, maxJoinTokens-1)
	if err != nil {
		return err
	}
	if more {
		return invalid("there are %d join tokens already: revoke some first", len(known)+1)
	}
	if found, err := c.Has(bucketJoinTokens, keyOf(token.GetId())); err != nil || found {
		if err == nil {
			err = refuse(proto.Refusal_REFUSAL_CHANGED, "join token %s exists already", token.GetId())
		}
		return err
	}
	return c.put(bucketJoinTokens, keyOf(token.GetId()), &proto.JoinToken{
		Id: token.GetId(), Sha256: token.GetSha256(), CreatedUnixMs: c.now, ExpiresUnixMs: token.GetExpiresUnixMs(),
		Uses: token.GetUses(), Description: token.GetDescription(), Member: token.GetMember(), CreatedBy: c.tokenCreator(),
	})
}

// checkTokenMember refuses a token that is for a certain member, unless there is one of that name.
func (c *commandTx) checkTokenMember(token *proto.JoinToken) error {
	if token.GetMember() == "" {
		return nil
	}
	if token.GetUses() != 1 {
		return invalid("join token for node %q has %d uses, not 1", token.GetMember(), token.GetUses())
	}
	nodes, err := c.nodes()
	if err != nil {
		return err
	}
	for _, node := range nodes {
		if node.GetName() == token.GetMember() && node.GetState() != proto.NodeState_NODE_STATE_REMOVED {
			return nil
		}
	}
	return refuse(proto.Refusal_REFUSAL_NODE_UNKNOWN, "no member has the name %q", token.GetMember())
}

// redeemJoinToken takes one use from a token. The same node with the same key may ask again while the token is valid,
// even if it is used up, since the first answer may have been lost. After that it may not: a node that never joins is
// in no list, so nobody could remove it.
func (c *commandTx) redeemJoinToken(command *proto.RedeemJoinToken) error {
	use := command.GetUse()
	if !isName(use.GetNodeId()) || !isName(use.GetNodeName()) || len(use.GetKeySha256()) != sha256.Size {
		return invalid("join token is used by node %q named %q with a key hash of %d bytes", use.GetNodeId(), use.GetNodeName(), len(use.GetKeySha256()))
	}
	var token proto.JoinToken
	found, err := c.Record(bucketJoinTokens, keyOf(command.GetId()), &token)
	if err != nil {
		return err
	}
	if !found || !isSecretOf(&token, command.GetSha256()) {
		return refuse(proto.Refusal_REFUSAL_JOIN_TOKEN, "no token has this id and secret")
	}
	earlier := slices.ContainsFunc(token.GetUsed(), func(earlier *proto.JoinTokenUse) bool {
		return earlier.GetNodeId() == use.GetNodeId() && bytes.Equal(earlier.GetKeySha256(), use.GetKeySha256())
	})
	switch err := c.checkEnrolling(&token, use, earlier); {
	case err != nil:
		return err
	case c.now >= token.GetExpiresUnixMs():
		return refuse(proto.Refusal_REFUSAL_JOIN_TOKEN, "token %s expired at %s", token.GetId(), time.UnixMilli(token.GetExpiresUnixMs()).UTC().Format(time.RFC3339))
	case earlier:
		return nil
	case token.GetUses() == 0:
		return refuse(proto.Refusal_REFUSAL_JOIN_TOKEN, "token %s is used up", token.GetId())
	}
	token.Uses--
	token.Used = append(token.Used, &proto.JoinTokenUse{
		NodeId: use.GetNodeId(), NodeName: use.GetNodeName(), KeySha256: use.GetKeySha256(), UsedUnixMs: c.now,
	})
	return c.put(bucketJoinTokens, keyOf(token.GetId()), &token)
}

// isSecretOf compares hashes in constant time.
func isSecretOf(token *proto.JoinToken, sum []byte) bool {
	return subtle.ConstantTimeCompare(token.GetSha256(), sum) == 1
}

// checkEnrolling refuses a node that was removed, that is on record under another name (the name of an id never
// changes), or that the token is not for. A token for new nodes does not readmit members: otherwise a stolen one could
// make its thief a known node, with that node's vote and shards.
func (c *commandTx) checkEnrolling(token *proto.JoinToken, use *proto.JoinTokenUse, earlier bool) error {
	var node proto.Node
	isMember, err := c.Record(bucketNodes, keyOf(use.GetNodeId()), &node)
	switch {
	case err != nil:
		return err
	case isMember && node.GetState() == proto.NodeState_NODE_STATE_REMOVED:
		return refuse(proto.Refusal_REFUSAL_NODE_REMOVED, "node %s", use.GetNodeId())
	case isMember && node.GetName() != use.GetNodeName():
		return refuse(proto.Refusal_REFUSAL_NODE_NAME_TAKEN, "node %s has the name %q, not %q", use.GetNodeId(), node.GetName(), use.GetNodeName())
	case earlier:
		return nil // It has the key that the token was used for.
	case isMember && token.GetMember() != node.GetName():
		return refuse(proto.Refusal_REFUSAL_JOIN_TOKEN, "token %s is for new nodes, and node %q is a member", token.GetId(), node.GetName())
	case !isMember && token.GetMember() != "":
		return refuse(proto.Refusal_REFUSAL_JOIN_TOKEN, "token %s is for member %q, not for new nodes", token.GetId(), token.GetMember())
	}
	return nil
}

// deleteJoinToken revokes a token. Nodes that it has admitted stay.
func (c *commandTx) deleteJoinToken(command *proto.DeleteJoinToken) error {
	found, err := c.Has(bucketJoinTokens, keyOf(command.GetId()))
	if err != nil {
		return err
	}
	if !found {
		return refuse(proto.Refusal_REFUSAL_JOIN_TOKEN, "there is no token %q", command.GetId())
	}
	return c.Remove(bucketJoinTokens, keyOf(command.GetId()))
}

// expireJoinTokens drops tokens that expired long ago.
func (c *commandTx) expireJoinTokens(limit int) (int, error) {
	tokens, err := c.joinTokens()
	if err != nil {
		return 0, err
	}
	dropped := 0
	for _, token := range tokens {
		if dropped == limit || c.now < token.GetExpiresUnixMs()+joinTokenKept.Milliseconds() {
			continue
		}
		if err := c.Remove(bucketJoinTokens, keyOf(token.GetId())); err != nil {
			return dropped, err
		}
		dropped++
	}
	return dropped, nil
}

// joinTokens returns all tokens, sorted by id.
func (v view) joinTokens() (tokens []*proto.JoinToken, err error) {
	return v.recordsIn[*proto.JoinToken](bucketJoinTokens, span{})
}

// JoinTokens returns all join tokens on record, including expired and used ones, sorted by id. Error: ErrUnavailable.
func (s *Store) JoinTokens(ctx context.Context) ([]*proto.JoinToken, error) {
	return s.readCurrent(ctx, view.joinTokens)
}

// KnowsJoinToken reports whether a token has this id and this hash of its secret, by the newest records, whether or not
// it is still valid. It saves the cluster a log entry for each wrong secret. Error: ErrUnavailable.
func (s *Store) KnowsJoinToken(ctx context.Context, id string, sum []byte) (known bool, err error) {
	return s.readCurrent(ctx, func(v view) (bool, error) {
		token, err := v.findRecord[*proto.JoinToken](bucketJoinTokens, keyOf(id))
		return token != nil && isSecretOf(token, sum), err
	})
}

// PutJoinToken adds a join token. It takes the token's id, hash, expiry, uses, description and member. Errors:
// ErrChanged if the id exists, ErrNodeUnknown if the member does not, ErrInvalid, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) PutJoinToken(ctx context.Context, token *proto.JoinToken) error {
	return s.submit(ctx, &proto.PutJoinToken{Token: token})
}

// RedeemJoinToken takes one use from a join token, unless the same node has already used it with the same key. Errors:
// ErrJoinToken, ErrNodeRemoved, ErrNodeNameTaken if the id belongs to a node of another name, ErrInvalid,
// ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) RedeemJoinToken(ctx context.Context, id string, sum []byte, use *proto.JoinTokenUse) error {
	return s.submit(ctx, &proto.RedeemJoinToken{Id: id, Sha256: sum, Use: use})
}

// DeleteJoinToken revokes a join token. Errors: ErrJoinToken if there is none, ErrUnavailable, ErrOutcomeUnknown.
func (s *Store) DeleteJoinToken(ctx context.Context, id string) error {
	return s.submit(ctx, &proto.DeleteJoinToken{Id: id})
}
