package complete

import (
	"context"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/gateway/api/mirrors"
	"github.com/atollregistry/atoll/gateway/api/projects"
	"github.com/atollregistry/atoll/gateway/api/signers"
	"github.com/atollregistry/atoll/gateway/api/tasks"
	"github.com/atollregistry/atoll/gateway/api/upstreams"
	"github.com/atollregistry/atoll/gateway/api/webhooks"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// maxNames is how many names a source asks for, where there may be any number.
const maxNames = 100

func nodes(ctx context.Context, q question) (names []string, err error) {
	status, err := cli.Do(ctx, q.data, cluster.GetStatus, cluster.Quickly{})
	if err != nil {
		return nil, err
	}
	for _, n := range status.Nodes {
		names = append(names, n.ID)
	}
	return names, nil
}

func accounts(kind string) source {
	return func(ctx context.Context, q question) (names []string, err error) {
		found, err := cli.Do(ctx, q.data, access.ListAccounts, access.OfKind{Kind: kind})
		if err != nil {
			return nil, err
		}
		for _, account := range *found {
			names = append(names, account.Name)
		}
		return names, err
	}
}

// secrets returns the ids of a robot's secrets.
func secrets(ctx context.Context, q question) (ids []string, err error) {
	robot, err := cli.Do(ctx, q.data, access.GetAccount, access.OfAccount{Name: q.before[0], Kind: access.KindRobot})
	if err != nil {
		return nil, err
	}
	for _, secret := range robot.Secrets {
		ids = append(ids, secret.ID)
	}
	return ids, err
}

// subjects returns the accounts as the policy names them.
func subjects(ctx context.Context, q question) ([]string, error) {
	all := []string{"anonymous"}
	for _, kind := range []string{access.KindUser, access.KindRobot} {
		names, err := accounts(kind)(ctx, q)
		if err != nil {
			return nil, err
		}
		for _, name := range names {
			all = append(all, kind+":"+name)
		}
	}
	return all, nil
}

func joinTokens(ctx context.Context, q question) (ids []string, err error) {
	tokens, err := cli.Do(ctx, q.data, cluster.ListJoinTokens, api.None{})
	if err != nil {
		return nil, err
	}
	for _, token := range *tokens {
		if token.State == "active" {
			ids = append(ids, token.ID)
		}
	}
	return ids, err
}

// namesIn completes with the names of all entries in a list of the API.
func namesIn[In, T any, Out api.Lister[T]](list api.Op[In, Out], name func(T) string) source {
	return func(ctx context.Context, q question) (names []string, err error) {
		var unfiltered In
		entries, err := cli.All(ctx, q.data, list, unfiltered)
		for _, entry := range entries {
			names = append(names, name(entry))
		}
		return names, err
	}
}

var (
	webhookNames  = namesIn(webhooks.ListWebhooks, func(w webhooks.Webhook) string { return w.Name })
	mirrorNames   = namesIn(mirrors.ListMirrors, func(m mirrors.Mirror) string { return m.Name })
	signerNames   = namesIn(signers.ListSigners, func(s signers.Signer) string { return s.Name })
	upstreamNames = namesIn(upstreams.ListUpstreams, func(u upstreams.Upstream) string { return u.Name })
	settings      = namesIn(cluster.ListSettings, func(s cluster.Setting) string { return s.Name })
	taskIDs       = namesIn(tasks.ListTasks, func(t tasks.Task) string { return t.ID })
)

func repositories(ctx context.Context, q question) (names []string, err error) {
	host, typed := cli.CutHost(q.data, q.typed)
	in := contents.ListRepositoriesInput{Search: typed, Limit: maxNames}
	list, err := cli.Do(ctx, q.data, contents.ListRepositories, in)
	if err != nil {
		return nil, err
	}
	for _, repository := range list.Items {
		names = append(names, host+repository.Name)
	}
	return names, nil
}

// images completes the repository first, and then the tag.
func images(ctx context.Context, q question) (names []string, err error) {
	host, typed := cli.CutHost(q.data, q.typed)
	if !strings.Contains(typed, ":") {
		names, err = repositories(ctx, q)
		for i := range names {
			names[i] += ":"
		}
		return names, err
	}
	found, err := cli.Do(ctx, q.data, contents.Search, contents.SearchInput{Text: typed, Limit: maxNames})
	if err != nil {
		return nil, err
	}
	for _, tag := range found.Tags {
		names = append(names, host+tag.Repository+":"+tag.Tag)
	}
	return names, nil
}

func registries(context.Context, question) ([]string, error) { return remote.Servers(), nil }

// projectNames returns a page of names, from where those begin that can match.
func projectNames(ctx context.Context, q question) (names []string, err error) {
	query := projects.ListProjectsInput{Limit: maxNames}
	if last := len(q.typed) - 1; last >= 0 && q.typed[last] > ' ' {
		query.After = q.typed[:last] + string(rune(q.typed[last]-1)) + "~" // The tilde follows all characters of names.
	}
	list, err := cli.Do(ctx, q.data, projects.ListProjects, query)
	if err != nil {
		return nil, err
	}
	for _, project := range list.Items {
		names = append(names, project.Name)
	}
	return names, nil
}

// fixed is the source of words that are always the same.
func fixed(words ...string) source {
	return func(context.Context, question) ([]string, error) { return slices.Clone(words), nil }
}
