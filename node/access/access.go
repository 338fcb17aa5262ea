// Package access has what an operator decides about people and programs: their accounts and the policy; and what everybody decides
// about themselves.
package access

import (
	"context"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/access/directory"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/cluster/backups"
	"github.com/atollregistry/atoll/gateway/api/gates"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/access/trail"
)

// Access manages accounts and the policy.
type Access struct {
	trail.Trail
	Store *metadata.Store
	// External are those who can log in without an account.
	External ExternalIdentities
	// Workloads checks the tokens of issuers.
	Workloads *login.Workloads
	// Now is the cluster's time.
	Now func() time.Time
	// RestoreDefinition adds a backup's metadata.Definition. Without it, a restore of one is refused.
	RestoreDefinition func(ctx context.Context, kind string, record []byte) error
	// Recorder keeps the groups of sessions, and Directory and Htpasswd have further users. Each may be nil.
	Recorder  *login.Recorder
	Directory *directory.Directory
	Htpasswd  *login.Htpasswd
	// Guesses throttles wrong invitations; nil for not.
	Guesses *login.Guesses
	// Address returns the registry's URL for callers on the socket, and whether it is only a guess; nil or empty if there is none.
	Address func() (address string, guessed bool)
	// These three are the settings of auth; 0 for their defaults.
	SessionLife, SessionIdle time.Duration
	MinPasswordLength        int
	// NoPasswords says that the node refuses all logins by password.
	NoPasswords bool
	// Gateway is the registry's handler, at which Why tries requests.
	Gateway http.Handler
	// Previewer says which images a change stops or opens. It may be nil.
	Previewer gates.Previewer
	// Unconfirmed names the nodes and edges that have not confirmed a revocation. It may be nil.
	Unconfirmed func(context.Context) []string

	// team limits the accounts to those that somebody manages who is no operator; nil for all.
	team *team
	// force lets changes lock operators out.
	force bool
	// quiet spares the search for what a disabled account leaves behind, and for who has not confirmed that.
	quiet bool
}

func (o *Access) unconfirmed(ctx context.Context) []string {
	if o.Unconfirmed == nil {
		return nil
	}
	return o.Unconfirmed(ctx)
}

// Register adds the routes about all this to the JSON API, but for what everybody has (RegisterOwn).
func (o *Access) Register(a *api.API) {
	g := api.Group{API: a, Trail: &o.Trail}
	access.ListAccounts.Handle(g, func(ctx context.Context, in *access.OfKind) ([]access.Account, error) {
		return o.accountsFor(ctx, a).Accounts(ctx, in.Kind)
	})
	access.CreateAccount.HandlePointer(g, func(
		ctx context.Context, in *api.Body[access.NewAccount],
	) (*access.AccountAnswer, error) {
		answer, err := o.accountsFor(ctx, a).CreateAccount(ctx, in.Body)
		return o.doubtOwnRules(ctx, a, answer, &in.Body.Rules), err
	})
	access.GetAccount.Handle(g, func(ctx context.Context, in *access.OfAccount) (access.Account, error) {
		return o.accountsFor(ctx, a).Account(ctx, in.Kind, in.Name)
	})
	access.ChangeAccount.HandlePointer(g, func(
		ctx context.Context, in *access.ChangeAccountInput,
	) (*access.AccountAnswer, error) {
		answer, err := o.accountsFor(ctx, a).ChangeAccount(ctx, in.Name, in.Body)
		return o.doubtOwnRules(ctx, a, answer, in.Body.Rules), err
	})
	access.RemoveAccount.HandlePointer(g, func(
		ctx context.Context, in *access.OfAccount,
	) (*access.AccountAnswer, error) {
		return o.accountsFor(ctx, a).RemoveAccount(ctx, in.Kind, in.Name)
	})
	access.Depart.HandlePointer(g, func(ctx context.Context, in *api.Body[access.Departure]) (*access.Departed, error) {
		return o.accountsFor(ctx, a).forcing(in.Body.Force).depart(ctx, in.Body)
	})
	access.AcceptInvitation.HandlePointer(g, func(
		ctx context.Context, in *api.Body[access.Acceptance],
	) (*access.Accepted, error) {
		return o.accept(ctx, in.Body)
	})
	access.GetPolicy.HandlePointer(g, func(ctx context.Context, _ *api.None) (*access.Policy, error) {
		return o.Policy(ctx)
	})
	access.SetPolicy.HandlePointer(g, func(
		ctx context.Context, in *api.Body[access.NewPolicy],
	) (*access.PolicyChange, error) {
		change, err := o.SetPolicy(ctx, in.Body)
		if err == nil {
			rules, _ := policy.Parse([]byte(in.Body.Text)) // SetPolicy has checked it.
			change.Warnings = append(change.Warnings, g.API.DoubtHosts(ctx, o.Store, rules)...)
		}
		return change, err
	})
	access.CheckToken.HandlePointer(g, func(
		ctx context.Context, in *api.Body[access.TokenQuestion],
	) (*access.PolicyCheck, error) {
		return o.checkNamed(ctx, g.API, in.Body.Repository, func(image api.ResolvedName) (*decision, error) {
			return o.checkToken(ctx, in.Body.Token, image)
		})
	})
	access.CheckPolicy.HandlePointer(g, func(
		ctx context.Context, in *access.CheckPolicyInput,
	) (*access.PolicyCheck, error) {
		return o.checkNamed(ctx, g.API, in.Repository, func(image api.ResolvedName) (*decision, error) {
			return o.checkSubject(ctx, in.Subject, image, in.Groups)
		})
	})
	access.EndLogins.HandlePointer(g, func(
		ctx context.Context, in *access.EndLoginsInput,
	) (*access.LoginsEnded, error) {
		return o.EndLogins(ctx, in.User)
	})
	access.CheckUser.HandlePointer(g, func(ctx context.Context, in *access.CheckUserInput) (*access.UserCheck, error) {
		return o.CheckUser(ctx, in.User)
	})
	backups.GetRestore.Handle(g, func(context.Context, *api.None) (backups.RestoreState, error) {
		return o.restoreState(), nil
	})
	backups.AbandonRestore.Handle(g, o.abandonRestore)
}
