package complete

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/contents"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/operator"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// maxNames is how many names a source asks for, where there may be any number.
const maxNames = 100

func nodes(ctx context.Context, q question) (names []string, err error) {
	status, err := cli.Ask(q.data, func(where string) (*node.Status, error) { return node.FetchStatus(ctx, where) })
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
		found, err := cli.Ask(q.data, func(where string) ([]node.Account, error) { return node.FetchAccounts(ctx, where, kind) })
		for _, account := range found {
			names = append(names, account.Name)
		}
		return names, err
	}
}

// secrets returns the ids of a robot's secrets.
func secrets(ctx context.Context, q question) (ids []string, err error) {
	robot, err := cli.Ask(q.data, func(where string) (node.Account, error) {
		return node.FetchAccount(ctx, where, node.KindRobot, q.before[0])
	})
	for _, secret := range robot.Secrets {
		ids = append(ids, secret.ID)
	}
	return ids, err
}

// subjects returns the accounts as the policy names them.
func subjects(ctx context.Context, q question) ([]string, error) {
	all := []string{"anonymous"}
	for _, kind := range []string{node.KindUser, node.KindRobot} {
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
	tokens, err := cli.Ask(q.data, func(where string) ([]node.JoinTokenInfo, error) { return node.ListJoinTokens(ctx, where) })
	for _, token := range tokens {
		if token.State == "active" {
			ids = append(ids, token.ID)
		}
	}
	return ids, err
}

func tasks(ctx context.Context, q question) (ids []string, err error) {
	list, err := cli.Call[api.List[operator.Task]](ctx, q.data, http.MethodGet, "/tasks", nil)
	if err != nil {
		return nil, err
	}
	for _, task := range list.Items {
		ids = append(ids, task.ID)
	}
	return ids, nil
}

func webhooks(ctx context.Context, q question) (names []string, err error) {
	err = cli.EachPage(ctx, q.data, "/webhooks", nil, func(hooks []struct{ Name string }) error {
		for _, hook := range hooks {
			names = append(names, hook.Name)
		}
		return nil
	})
	return names, err
}

func mirrors(ctx context.Context, q question) (names []string, err error) {
	err = cli.EachPage(ctx, q.data, "/mirrors", nil, func(page []struct{ Name string }) error {
		for _, mirror := range page {
			names = append(names, mirror.Name)
		}
		return nil
	})
	return names, err
}

func signers(ctx context.Context, q question) (names []string, err error) {
	err = cli.EachPage(ctx, q.data, "/signers", nil, func(page []struct{ Name string }) error {
		for _, signer := range page {
			names = append(names, signer.Name)
		}
		return nil
	})
	return names, err
}

func repositories(ctx context.Context, q question) (names []string, err error) {
	host, typed := cli.CutHost(q.data, q.typed)
	list, err := cli.Call[api.List[contents.Repository]](ctx, q.data, http.MethodGet, "/repositories", url.Values{"search": {typed}, "limit": {strconv.Itoa(maxNames)}})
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
	found, err := cli.Call[contents.Found](ctx, q.data, http.MethodGet, "/search", url.Values{"text": {typed}, "limit": {strconv.Itoa(maxNames)}})
	if err != nil {
		return nil, err
	}
	for _, tag := range found.Tags {
		names = append(names, host+tag.Repository+":"+tag.Tag)
	}
	return names, nil
}

func registries(context.Context, question) ([]string, error) { return remote.Servers(), nil }

func settings(ctx context.Context, q question) (names []string, err error) {
	err = cli.EachPage(ctx, q.data, "/settings", nil, func(page []struct{ Name string }) error {
		for _, setting := range page {
			names = append(names, setting.Name)
		}
		return nil
	})
	return names, err
}

func upstreams(ctx context.Context, q question) (names []string, err error) {
	err = cli.EachPage(ctx, q.data, "/upstreams", nil, func(page []struct{ Name string }) error {
		for _, upstream := range page {
			names = append(names, upstream.Name)
		}
		return nil
	})
	return names, err
}

// projects returns a page of names, from where those begin that can match.
func projects(ctx context.Context, q question) (names []string, err error) {
	query := url.Values{"limit": {strconv.Itoa(maxNames)}}
	if last := len(q.typed) - 1; last >= 0 && q.typed[last] > ' ' {
		query.Set("after", q.typed[:last]+string(rune(q.typed[last]-1))+"~") // The tilde follows all characters of names.
	}
	list, err := cli.Call[api.List[struct{ Name string }]](ctx, q.data, http.MethodGet, "/projects", query)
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
