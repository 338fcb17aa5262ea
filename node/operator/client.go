package operator

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/operator/access"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// These functions ask a cluster. Their parameter "where" is the data folder of a running node, or the URL of a registry. The caller must
// be allowed to open the socket in the folder, or must have logged in to the registry (package remote). A node is asked by the
// socket's old paths, since release 0.1.0 has no others.

// ask calls a route of a node or a registry, and waits at most for the timeout.
func ask[In, Out any](ctx context.Context, where string, timeout time.Duration, op api.Op[In, Out], in In) (*Out, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if remote.IsServer(where) {
		return op.Call(ctx, remote.Sender(where), in)
	}
	return op.Call(ctx, socket.Node(where).Call, in)
}

// FetchStatus returns what a node knows of its cluster. It fails if the node does not run.
func FetchStatus(ctx context.Context, where string) (*Status, error) {
	return ask(ctx, where, socket.AnswerTimeout, GetStatusOp, Quickly{})
}

// Collect removes garbage from the cluster; with dryRun it only reports what would go.
func Collect(ctx context.Context, where string, dryRun bool) (*Collection, error) {
	return ask(ctx, where, collectTimeout, CollectOp, CollectInput{DryRun: dryRun})
}

// StartDrain begins to move all shards off a node. It fails if the other nodes can't hold them.
func StartDrain(ctx context.Context, where, name string) (*Drain, error) {
	return ask(ctx, where, socket.WorkTimeout, DrainOp, DrainInput{Node: name})
}

// CancelDrain lets a node hold shards again.
func CancelDrain(ctx context.Context, where, name string) (*Drain, error) {
	return ask(ctx, where, socket.WorkTimeout, DrainOp, DrainInput{Node: name, Cancel: true})
}

// FetchDrain reports the progress of a drain.
func FetchDrain(ctx context.Context, where, name string) (*Drain, error) {
	return ask(ctx, where, socket.WorkTimeout, GetDrainOp, AboutNode{Node: name})
}

// Remove removes a node from the cluster for good. Unless forced, it refuses to lose data.
func Remove(ctx context.Context, where, name string, force bool) (*Removal, error) {
	return RemoveAndTell(ctx, where, name, force, func(*Drain) {})
}

// RemoveAndTell is Remove that tells the progress while it waits for the repair of a dead node's shards.
func RemoveAndTell(ctx context.Context, where, name string, force bool, tell func(*Drain)) (*Removal, error) {
	for {
		removal, err := ask(ctx, where, socket.WorkTimeout, RemoveNodeOp, RemoveNodeInput{Node: name, Force: force})
		if err != nil || removal.Waits == nil {
			return removal, err
		}
		tell(removal.Waits) // The node has waited before it answered.
	}
}

// FetchRepair reports the progress of the repair.
func FetchRepair(ctx context.Context, where string) (*Repair, error) {
	return ask(ctx, where, socket.WorkTimeout, GetRepairOp, api.None{})
}

// ChangeRepair changes the repair settings and returns the new status.
func ChangeRepair(ctx context.Context, where string, change RepairChange) (*Repair, error) {
	return ask(ctx, where, socket.WorkTimeout, ChangeRepairOp, change.input())
}

// FetchScrub reports the progress of the scrub on all nodes.
func FetchScrub(ctx context.Context, where string) ([]Scrub, error) {
	scrubs, err := ask(ctx, where, socket.AnswerTimeout, GetScrubOp, api.None{})
	return *scrubs, err
}

// StartScrub makes all nodes that answer scrub their shards now.
func StartScrub(ctx context.Context, where string) ([]Scrub, error) {
	scrubs, err := ask(ctx, where, socket.AnswerTimeout, ScrubOp, api.None{})
	return *scrubs, err
}

// CreateJoinToken creates a join token. It can't be shown again.
func CreateJoinToken(ctx context.Context, where string, request JoinTokenRequest) (*JoinToken, error) {
	in := CreateJoinTokenInput{TTL: request.TTL.String(), Uses: strconv.Itoa(request.Uses), Member: request.Member, Description: request.Description}
	return ask(ctx, where, socket.AnswerTimeout, CreateJoinTokenOp, in)
}

// ListJoinTokens lists all join tokens, newest first. Used and expired ones stay listed for a week.
func ListJoinTokens(ctx context.Context, where string) ([]JoinTokenInfo, error) {
	tokens, err := ask(ctx, where, socket.AnswerTimeout, ListJoinTokensOp, api.None{})
	return *tokens, err
}

// RevokeJoinToken revokes a join token. Nodes that joined with it stay.
func RevokeJoinToken(ctx context.Context, where, id string) error {
	_, err := ask(ctx, where, socket.AnswerTimeout, RevokeJoinTokenOp, RevokeJoinTokenInput{ID: id})
	return err
}

// FetchAuthority describes the cluster's certificate authority.
func FetchAuthority(ctx context.Context, where string) (*AuthorityStatus, error) {
	return ask(ctx, where, socket.AnswerTimeout, GetAuthorityOp, api.None{})
}

// RotateAuthority begins to replace the cluster's certificate authority. The leader completes it.
func RotateAuthority(ctx context.Context, where string) (*AuthorityStatus, error) {
	return ask(ctx, where, socket.AnswerTimeout, RotateAuthorityOp, api.None{})
}

// RotateKeys replaces the keys that sign tokens and redirects. All clients have to log in again.
func RotateKeys(ctx context.Context, where string) (*KeysRotated, error) {
	return ask(ctx, where, socket.WorkTimeout, RotateKeysOp, api.None{})
}

// FetchAccounts returns all accounts of a kind, sorted by name.
func FetchAccounts(ctx context.Context, where, kind string) ([]access.Account, error) {
	accounts, err := ask(ctx, where, socket.WorkTimeout, access.ListAccounts, access.OfKind{Kind: kind})
	return *accounts, err
}

// FetchAccount returns one account.
func FetchAccount(ctx context.Context, where, kind, name string) (access.Account, error) {
	if !metadata.IsAccountName(name) {
		return access.Account{}, access.NoAccount(kind, name)
	}
	in := access.OfAccount{Name: name, Kind: kind}
	account, err := ask(ctx, where, socket.WorkTimeout, access.GetAccount, in)
	return *account, err
}

// CreateAccount creates an account.
func CreateAccount(ctx context.Context, where string, made access.NewAccount) (*access.AccountAnswer, error) {
	return ask(ctx, where, socket.WorkTimeout, access.CreateAccount, api.WithBody(made))
}

// ChangeAccount changes an account.
func ChangeAccount(ctx context.Context, where, name string, change access.AccountChange) (*access.AccountAnswer, error) {
	if !metadata.IsAccountName(name) {
		return nil, access.NoAccount(change.Kind, name)
	}
	return ask(ctx, where, socket.WorkTimeout, access.ChangeAccount, access.ChangeAccountInput{Name: name, Body: change})
}

// RemoveAccount removes an account. Its sessions end at once.
func RemoveAccount(ctx context.Context, where, kind, name string) (*access.AccountAnswer, error) {
	if !metadata.IsAccountName(name) {
		return nil, access.NoAccount(kind, name)
	}
	return ask(ctx, where, socket.WorkTimeout, access.RemoveAccount, access.OfAccount{Name: name, Kind: kind})
}

// FetchPolicy returns the policy.
func FetchPolicy(ctx context.Context, where string) (*access.Policy, error) {
	return ask(ctx, where, socket.WorkTimeout, access.GetPolicy, api.None{})
}

// SetPolicy replaces the policy. Once it returns, every node applies the new one.
func SetPolicy(ctx context.Context, where string, next access.NewPolicy) (*access.PolicyChange, error) {
	if len(next.Text) > policy.MaxTextBytes {
		return nil, socket.Refusal(fmt.Sprintf("the policy has %d bytes, more than the limit of %d: grant permissions to groups, and match repositories by patterns", len(next.Text), policy.MaxTextBytes))
	}
	return ask(ctx, where, socket.WorkTimeout, access.SetPolicy, api.WithBody(next))
}

// CheckPolicy reports what a subject may do in a repository, given by name or by an image in it.
// groups are added to those of its account.
func CheckPolicy(ctx context.Context, where, subject, image string, groups []string) (*access.PolicyCheck, error) {
	in := access.CheckPolicyInput{Subject: subject, Repository: image, Groups: groups}
	return ask(ctx, where, socket.WorkTimeout, access.CheckPolicy, in)
}

// FetchUpgrade reports the progress of an upgrade.
func FetchUpgrade(ctx context.Context, where string) (*Upgrade, error) {
	return ask(ctx, where, socket.WorkTimeout, GetUpgradeOp, api.None{})
}

// HoldUpgrade keeps the next level from beginning, so that the nodes can go back to the previous release.
func HoldUpgrade(ctx context.Context, where string) (*Upgrade, error) {
	return ask(ctx, where, socket.WorkTimeout, HoldUpgradeOp, api.None{})
}

// ResumeUpgrade releases a hold.
func ResumeUpgrade(ctx context.Context, where string) (*Upgrade, error) {
	return ask(ctx, where, socket.WorkTimeout, ResumeUpgradeOp, api.None{})
}

// FinishUpgrade begins the newest level that all nodes know, without further delay. It fails if a node does not know the
// next level or does not answer, or if an operator holds it.
func FinishUpgrade(ctx context.Context, where string) (*Upgrade, error) {
	return ask(ctx, where, socket.WorkTimeout, FinishUpgradeOp, api.None{})
}

// CheckStop asks a node whether it can be stopped now. If so and it leads, it hands leadership over first.
func CheckStop(ctx context.Context, where string) (*StopCheck, error) {
	check, err := ask(ctx, where, socket.WorkTimeout, CheckStopOp, CheckStopInput{})
	if errors.Is(err, socket.ErrOlderRelease) {
		return checkOlder(ctx, where)
	}
	return check, err
}

// CheckStopOf asks any node whether the one with this name can be stopped now. If so and it leads, it hands leadership over first.
func CheckStopOf(ctx context.Context, where, name string) (*StopCheck, error) {
	check, err := ask(ctx, where, socket.WorkTimeout, CheckStopOp, CheckStopInput{Node: name})
	if errors.Is(err, socket.ErrOlderRelease) || err == nil && check.Node != name {
		return nil, fmt.Errorf("the node that was asked runs an older release, which answers only for itself: run 'atoll upgrade check' on the machine of node %s, with --data", name)
	}
	return check, err
}

// EndLogins ends all logins of a user who has no account, as an operator.
func EndLogins(ctx context.Context, where, name string) (*access.LoginsEnded, error) {
	return ask(ctx, where, socket.WorkTimeout, access.EndLogins, access.EndLoginsInput{User: name})
}
