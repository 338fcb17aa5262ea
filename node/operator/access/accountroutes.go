package access

import (
	"context"

	"github.com/atollregistry/atoll/gateway/api"
)

// OfKind has a request say which accounts it is about.
type OfKind struct {
	Kind string `query:"kind" enum:"user,robot" default:"user" doc:"Users are people, robots are programs."`
}

// Named has a request name an account.
type Named struct {
	Name string `path:"name" doc:"The account's name."`
}

// registerAccounts adds the routes about accounts. Who administers repositories, but does not operate the cluster, has them for the robots
// of these repositories.
func (o *Access) registerAccounts(a *api.API) {
	g := api.Group{API: a, Trail: &o.Trail}
	ListAccounts.Handle(g, func(ctx context.Context, in *OfKind) ([]Account, error) {
		by, err := o.accountsFor(ctx, a, in.Kind)
		if err != nil {
			return nil, err
		}
		return by.Accounts(ctx, in.Kind)
	})
	CreateAccount.HandlePointer(g, func(ctx context.Context, in *api.Body[NewAccount]) (*AccountAnswer, error) {
		by, err := o.accountsFor(ctx, a, in.Body.Kind)
		if err != nil {
			return nil, err
		}
		return by.CreateAccount(ctx, in.Body)
	})
	GetAccount.Handle(g, func(ctx context.Context, in *GetAccountInput) (Account, error) {
		by, err := o.accountsFor(ctx, a, in.Kind)
		if err != nil {
			return Account{}, err
		}
		return by.Account(ctx, in.Kind, in.Name)
	})
	ChangeAccount.HandlePointer(g, func(ctx context.Context, in *ChangeAccountInput) (*AccountAnswer, error) {
		by, err := o.accountsFor(ctx, a, in.Body.Kind)
		if err != nil {
			return nil, err
		}
		return by.ChangeAccount(ctx, in.Name, in.Body)
	})
	RemoveAccount.HandlePointer(g, func(ctx context.Context, in *RemoveAccountInput) (*AccountAnswer, error) {
		by, err := o.accountsFor(ctx, a, in.Kind)
		if err != nil {
			return nil, err
		}
		return by.RemoveAccount(ctx, in.Kind, in.Name)
	})
}
