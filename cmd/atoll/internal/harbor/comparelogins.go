package harbor

import (
	"context"
	"errors"
	"slices"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/node/operator/socket"
)

// compareLogins checks that those who have equal permissions can also log in, and that they must.
func (k *comparer) compareLogins(ctx context.Context) error {
	some, err := cli.Do(ctx, k.cluster.Data, contents.ListRepositories, contents.ListRepositoriesInput{Limit: 1})
	if err != nil {
		return err
	}
	if len(some.Items) > 0 && some.Items[0].Visibility == "" {
		k.differ(kindAccess, "logins", "start the nodes with auth.enabled", "they are off in atoll, so everybody may pull, push and delete")
	}
	return errors.Join(k.compareProvider(ctx), k.compareUsers(ctx), k.compareRobots(ctx))
}

// accounts returns the cluster's accounts by their names in a section of the translation.
func (k *comparer) accounts(ctx context.Context, kind string, names []string) (map[string]access.Account, error) {
	list, err := cli.Do(ctx, k.cluster.Data, access.ListAccounts, access.OfKind{Kind: kind})
	if err != nil {
		return nil, err
	}
	written := map[string]string{}
	for _, name := range names {
		written[comparedAs(kind+":"+name)] = name
	}
	accounts := map[string]access.Account{}
	for _, account := range *list {
		if name, listed := written[comparedAs(kind+":"+account.Name)]; listed {
			accounts[name] = account
		}
	}
	return accounts, nil
}

func (k *comparer) compareUsers(ctx context.Context) error {
	accounts, err := k.accounts(ctx, "user", sortedKeys(k.wanted.file.Users))
	var lockedOut []string
	for _, name := range sortedKeys(accounts) {
		if accounts[name].Disabled {
			k.differ(kindAccess, "user "+name, "enable the user in atoll, or delete them in Harbor", "the account is disabled only in atoll")
		} else if accounts[name].NoPassword {
			lockedOut = append(lockedOut, name)
		}
	}
	if len(lockedOut) > 0 {
		k.note("users", "these have no password until --secrets or 'atoll user invite' gives them one: %s", brief.Join(lockedOut, maxNamed, ", "))
	}
	if k.wanted.Hashes == nil {
		k.note("users", "passwords are compared only with --secrets")
	}
	return err
}

func (k *comparer) compareRobots(ctx context.Context) error {
	const giveSecret = "give --secrets, or put its secret into the folder secrets; then " + applyAgain
	accounts, err := k.accounts(ctx, "robot", sortedKeys(k.wanted.file.Robots))
	var uncompared []string
	for _, name := range sortedKeys(accounts) {
		account := accounts[name]
		valid := slices.DeleteFunc(account.Secrets, func(secret access.AccountSecret) bool { return secret.Expired })
		switch changed, unchecked := k.wanted.unchecked[name]; {
		case k.wanted.file.Robots[name].Disabled:
		case account.Disabled:
			k.differ(kindAccess, "robot "+name, "enable it in atoll, or disable it in Harbor", "it is disabled only in atoll")
		case !unchecked:
		case len(valid) == 0:
			k.differ(kindAccess, "robot "+name, giveSecret, "it has no valid secret in atoll")
		case changed.After(valid[0].Created):
			k.differ(kindAccess, "robot "+name, giveSecret, "it has changed in Harbor since atoll got its secret, which may be an old one")
		default:
			uncompared = append(uncompared, name)
		}
	}
	if len(uncompared) > 0 {
		k.note("robots", "these secrets were not compared, since neither --secrets nor the folder secrets has them: %s", brief.Join(uncompared, maxNamed, ", "))
	}
	return err
}

// compareProvider asks about somebody with the prefix of Harbor's directory or issuer. A node refuses a prefix that it does not know.
func (k *comparer) compareProvider(ctx context.Context) error {
	if k.wanted.mode() == byDatabase {
		return nil
	}
	question := access.CheckPolicyInput{Subject: "user:" + k.wanted.LoginPrefix + "anybody", Repository: newRepository}
	_, err := cli.Do(ctx, k.cluster.Data, access.CheckPolicy, question)
	if _, refused := errors.AsType[socket.Refusal](err); refused {
		k.differ(kindAccess, "logins", "configure Harbor's directory or issuer on each node, or give its prefix with --login-prefix",
			"nobody can log in to atoll with the prefix %s", k.wanted.LoginPrefix)
		return nil
	}
	return err
}
