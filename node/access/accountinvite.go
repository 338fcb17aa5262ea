package access

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

const (
	maxInvitationLife = 30 * 24 * time.Hour
	// invitationPage is followed by the code. Browsers send no fragment, so the code gets into no proxy's log and no Referer.
	invitationPage = "/ui/invitation#"
	guessedAddress = "the link has this node's own address, since registry.public-url is not set: correct it if people reach the registry by another"
)

// errNoInvitation does not tell whether there is such a user.
var errNoInvitation = &api.Error{Status: http.StatusNotFound, Code: "invitation_unknown",
	Message: "this invitation is not valid: it may have been used, replaced or revoked, so ask an operator for a new one"}

// invite gives a user an invitation if one is asked for, and puts its link into the answer.
func (o *Access) invite(
	ctx context.Context, record *atoll.Account, asked *access.Invite, answer *access.AccountAnswer, setsPassword bool,
) error {
	switch {
	case asked == nil:
		return nil
	case record.Kind != atoll.AccountKind_ACCOUNT_KIND_USER:
		return socket.Refusal(record.Name + " is a robot, and only users can be invited")
	case setsPassword:
		return socket.Refusal("an invited user chooses the password: ask for either a password or an invitation")
	case record.Disabled:
		return socket.Refusal(record.Name + " is disabled: enable the user first")
	case asked.Life() < 0 || asked.Life() > maxInvitationLife:
		return socket.Refusal(fmt.Sprintf("an invitation can't be valid for %v: give a positive duration of at most 30 days", asked.TTL))
	}
	address, guessed := o.address(ctx)
	if address == "" {
		return socket.Refusal("this node does not know the registry's address for the link: set registry.public-url, or ask a node that serves clients")
	}
	if guessed && !slices.Contains(answer.Warnings, guessedAddress) {
		answer.Warnings = append(answer.Warnings, guessedAddress)
	}
	name, _ := policy.FoldName(record.Name)
	code, invitation := metadata.NewInvitation(name, time.Now().Add(asked.Life()))
	record.Invitation, answer.Link = invitation, access.Secret(address+invitationPage+code)
	return nil
}

// address returns the registry's URL for a link; empty if it is not known.
func (o *Access) address(ctx context.Context) (address string, guessed bool) {
	switch client := api.ClientOf(ctx); {
	case api.CallerOf(ctx).Method != login.MethodOperator && client.Host != "":
		return client.Registry(), false
	case o.Address != nil:
		return o.Address()
	}
	return "", false
}

// accept sets a password, and uses the invitation up by the same change.
func (o *Access) accept(ctx context.Context, sent access.Acceptance) (*access.Accepted, error) {
	link := strings.TrimSpace(string(sent.Invitation))
	code := link[strings.LastIndex(link, "#")+1:]
	name, ok := metadata.InvitedName(code)
	switch {
	case !ok:
		return nil, api.Invalid("this is no invitation, or only part of one: copy the whole link")
	case sent.Password == "":
		return nil, api.Invalid("the new password is empty")
	}
	if err := o.CheckAudit(); err != nil {
		return nil, err
	}
	client := api.ClientOf(ctx)
	from, _ := netip.ParseAddr(client.Address)              // Callers on the socket have none, and share one limit.
	leave, err := o.Guesses.Enter(from, "invitation:"+name) // Whoever has forgotten a password has used up the tries of the plain name.
	if refused, is := errors.AsType[*refusal.Refusal](err); is {
		return nil, &api.Error{Status: http.StatusTooManyRequests, Code: "toomanyrequests", Message: refused.Message}
	} else if err != nil {
		return nil, err
	}
	who := login.Identity{Subject: policy.Subject{Kind: policy.User, Name: name}, Method: login.MethodInvitation, Presented: true}
	shown, err := o.redeem(metadata.WithAccount(ctx, who.Name()), name, code, sent.Password)
	leave(errors.Is(err, errNoInvitation))
	if !shown { // Anybody can write any name into a code.
		who.Subject, name = policy.Subject{}, ""
	}
	o.RecordChange(api.WithCaller(ctx, who, client), "user password", name, "a password by invitation", err)
	if err != nil {
		return nil, err
	}
	return &access.Accepted{Name: name, Warning: strings.Join(doubtPassword(name, sent.Password), "; ")}, nil
}

// redeem is the change of accept. shown says that the code was the user's.
func (o *Access) redeem(ctx context.Context, name, code string, password access.Secret) (shown bool, err error) {
	_, err = o.Store.ChangeAccount(ctx, name, func(record *atoll.Account) error {
		if !metadata.IsInvitedBy(record, code) || record.Disabled {
			return errNoInvitation
		}
		shown = true
		if time.Now().UnixMilli() >= record.Invitation.ExpiresUnixMs {
			return &api.Error{Status: http.StatusGone, Code: "invitation_expired", Message: "this invitation has expired: ask an operator for a new one"}
		}
		_, err := setPassword(record, password, o.MinPasswordLength)
		return err
	})
	if errors.Is(err, metadata.ErrAccountUnknown) {
		return false, errNoInvitation
	}
	return shown, explainAccess(err)
}
