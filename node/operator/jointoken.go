package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access/trail"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// JoinTokenRequest says what join token to create.
type JoinTokenRequest struct {
	TTL time.Duration
	// Uses is how many nodes it admits.
	Uses int
	// Member is the name of the one member that it readmits, because that has lost its
	// certificate or was away during a rotation of the authority; empty for new nodes.
	Member string
	// Description is a note for operators.
	Description string
}

// decodeJoinTokenRequest reads the parameters of a request. Error: socket.Malformed.
func decodeJoinTokenRequest(in *cluster.CreateJoinTokenInput) (JoinTokenRequest, error) {
	request := JoinTokenRequest{Member: in.Member, Description: in.Description}
	var err error
	if request.TTL, err = time.ParseDuration(in.TTL); err != nil {
		return request, socket.Malformed(fmt.Sprintf("ttl: %q is not a time like 24h", in.TTL))
	}
	if request.Uses, err = strconv.Atoi(in.Uses); err != nil {
		return request, socket.Malformed(fmt.Sprintf("uses: %q is not a whole number", in.Uses))
	}
	return request, nil
}

// CreateJoinToken creates a join token. It can't be shown again.
func (o *Operations) CreateJoinToken(ctx context.Context, request JoinTokenRequest) (*cluster.JoinToken, error) {
	if err := o.CheckAudit(); err != nil {
		return nil, err
	}
	token, err := o.createToken(ctx, request)
	id := ""
	if err == nil {
		id = token.ID
	}
	o.RecordChange(ctx, "token create", id, fmt.Sprintf("for %d nodes and %s, member %q, %q", request.Uses, request.TTL, request.Member, request.Description), err)
	return token, err
}

// JoinTokens lists all join tokens, newest first.
func (o *Operations) JoinTokens(ctx context.Context) ([]cluster.JoinTokenInfo, error) {
	records, err := o.Store.JoinTokens(ctx)
	tokens := make([]cluster.JoinTokenInfo, 0, len(records))
	for _, record := range records {
		tokens = append(tokens, joinTokenInfo(record, time.Now()))
	}
	slices.SortStableFunc(tokens, func(x, y cluster.JoinTokenInfo) int { return y.Created.Compare(x.Created) })
	return tokens, err
}

// RevokeJoinToken revokes a join token. Nodes that joined with it stay.
func (o *Operations) RevokeJoinToken(ctx context.Context, id string) error {
	if err := o.CheckAudit(); err != nil {
		return err
	}
	err := o.Store.DeleteJoinToken(ctx, id)
	if errors.Is(err, metadata.ErrJoinToken) {
		err = trail.RefuseTyped("there is no join token with the id ", id, ": 'atoll node token list' shows all")
	}
	o.RecordChange(ctx, "token revoke", id, "", err)
	return err
}

func (o *Operations) createToken(ctx context.Context, request JoinTokenRequest) (*cluster.JoinToken, error) {
	switch {
	case request.TTL <= 0 || request.TTL > metadata.MaxJoinTokenTTL:
		return nil, socket.Refusal(fmt.Sprintf("a join token must be valid for more than 0 and at most %s, not %s", metadata.MaxJoinTokenTTL, request.TTL))
	case request.Uses < 1 || request.Uses > metadata.MaxJoinTokenUses:
		return nil, socket.Refusal(fmt.Sprintf("a join token admits 1 to %d nodes, not %d", metadata.MaxJoinTokenUses, request.Uses))
	case request.Member != "" && request.Uses != 1:
		return nil, socket.Refusal(fmt.Sprintf("a join token for a returning member admits only that one, not %d nodes", request.Uses))
	}
	if err := o.Store.CatchUp(ctx); err != nil {
		return nil, err
	}
	authority, err := identity.ParseAuthority(o.Store.LocalAuthority())
	if errors.Is(err, identity.ErrNoAuthority) {
		return nil, socket.Refusal(err.Error())
	}
	if err != nil {
		return nil, err
	}
	if identity.RotationOf(o.Store.LocalAuthority()) == identity.RotationSpreading {
		return nil, socket.Refusal("the certificate authority is being rotated, which would void the token: wait until 'atoll cluster ca status' shows that the new CA signs")
	}
	now := o.Peers.Now()
	token := identity.NewTokenAt(identity.HashOf(authority.Signer()), now)
	record := &atoll.JoinToken{
		Id: token.ID, Sha256: token.Hash(), CreatedUnixMs: now.UnixMilli(), ExpiresUnixMs: now.Add(request.TTL).UnixMilli(),
		Uses: uint32(request.Uses), Member: request.Member, Description: request.Description,
	}
	err = o.Store.PutJoinToken(ctx, record)
	if errors.Is(err, metadata.ErrInvalid) || errors.Is(err, metadata.ErrNodeUnknown) {
		return nil, socket.Refusal(err.Error())
	}
	if err != nil {
		return nil, err
	}
	return &cluster.JoinToken{JoinTokenInfo: joinTokenInfo(record, now), Token: token.Encode()}, nil
}

func joinTokenInfo(record *atoll.JoinToken, now time.Time) cluster.JoinTokenInfo {
	info := cluster.JoinTokenInfo{
		ID: record.GetId(), Description: record.GetDescription(), Member: record.GetMember(), Uses: record.GetUses(), State: "active",
		Created: time.UnixMilli(record.GetCreatedUnixMs()).UTC(), Expires: time.UnixMilli(record.GetExpiresUnixMs()).UTC(),
	}
	for _, use := range record.GetUsed() {
		info.Nodes = append(info.Nodes, use.GetNodeName())
	}
	switch {
	case info.Uses == 0:
		info.State = "used up"
	case !now.Before(info.Expires):
		info.State = "expired"
	}
	return info
}
