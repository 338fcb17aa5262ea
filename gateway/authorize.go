package gateway

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/oci/refusal"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// neededRights is the one table of the right that each operation and method requires. A request to a repository that is
// not listed is refused.
var neededRights = map[operation]map[string]policy.Rights{
	opTags:      {http.MethodGet: policy.Pull, http.MethodHead: policy.Pull},
	opReferrers: {http.MethodGet: policy.Pull, http.MethodHead: policy.Pull},
	opBlob:      {http.MethodGet: policy.Pull, http.MethodHead: policy.Pull, http.MethodDelete: policy.Delete},
	opUploads:   {http.MethodPost: policy.Push},
	// Whoever may start an upload may finish or cancel it.
	opUpload: {
		http.MethodGet: policy.Push, http.MethodHead: policy.Push,
		http.MethodPatch: policy.Push, http.MethodPut: policy.Push, http.MethodDelete: policy.Push,
	},
	opManifest: {
		http.MethodGet: policy.Pull, http.MethodHead: policy.Pull,
		http.MethodPut: policy.Push, http.MethodDelete: policy.Delete,
	},
}

// authorize authenticates the client and checks its rights before any of the body is read. It returns the context for
// the handler. With login.ErrUnauthenticated and ErrInsufficientScope it adds a challenge to the response.
func (g *gateway) authorize(ctx context.Context, x *exchange) (context.Context, error) {
	switch {
	case isInside(x.r):
		return ctx, g.permitInside(ctx, x)
	case g.auth == nil:
		return ctx, nil
	case x.operation == opRoot:
		return ctx, nil // it reveals nothing
	case x.operation == opToken:
		return ctx, nil // the token service authenticates by itself
	case x.operation == opBlob && isReading(x.r.Method) && redirect.IsSigned(x.query):
		return ctx, nil // CheckSignature authorizes these
	}
	ctx, err := g.permit(ctx, x)
	if reason := challengeReason(err); reason != nil {
		return ctx, x.challenge(g.auth, reason, err)
	}
	return ctx, err
}

// permitInside checks the rights for a request that the node makes itself, on behalf of somebody who has logged in.
func (g *gateway) permitInside(ctx context.Context, x *exchange) error {
	x.who, _ = inprocess.Sender(x.r)
	if g.auth == nil || isOperator(x.r) || x.operation == opBase || x.operation == opCatalog {
		return nil // The catalog lists only what the sender may pull.
	}
	needed := neededRights[x.operation][x.r.Method]
	if inprocess.IsTrial(x.r) {
		return g.permitRepository(ctx, x, needed)
	}
	return g.checkRights(x.who, x.repository, needed)
}

// permit is authorize without the challenge.
func (g *gateway) permit(ctx context.Context, x *exchange) (context.Context, error) {
	needed, ofRepository := neededRights[x.operation][x.r.Method]
	anonymous := len(x.r.Header["Authorization"]) == 0 && x.login.Certified == ""
	needsLogin := !ofRepository && !x.searchesAnonymously()
	if anonymous && needsLogin {
		// No policy grants these to anonymous clients. The catalog is refused too, so that a client with credentials
		// sends them and gets its whole list.
		return ctx, login.ErrUnauthenticated
	}
	ctx, err := g.catchUp(ctx, x)
	if err != nil {
		return ctx, err
	}
	x.who, err = g.auth.Authenticate(ctx, &x.login)
	if err != nil {
		return ctx, g.permitStale(ctx, x, needed, err)
	}
	switch x.operation {
	case opBase:
		// By this answer clients decide whether to log in.
		if !x.who.Presented {
			return ctx, login.ErrUnauthenticated
		}
		return ctx, nil
	case opCatalog:
		return ctx, checkCatalog(x.who)
	case opSearch:
		if x.who.Claims == nil {
			return ctx, nil
		}
		return ctx, checkCatalog(x.who)
	default:
		return ctx, g.permitRepository(ctx, x, needed)
	}
}

// catchUp brings this node's view of accounts and policy up to date. The handler's reads need not ask the cluster
// again. Without a quorum, requests that may be served from local state are authorized by local state; writes never
// are.
//
// Tokens are among them, since most clients want one for each pull. A token issued from stale state grants nothing
// extra: each request that bears it looks up its subject and policy again.
func (g *gateway) catchUp(ctx context.Context, x *exchange) (context.Context, error) {
	catchUp := g.auth.Accounts.CatchUp
	reading := isReading(x.r.Method)
	content := x.operation == opBlob || x.operation == opManifest && x.byDigest()
	switch {
	case x.operation == opToken, x.operation == opBase, reading && (content || x.operation == opAPI || x.operation == opPages):
		catchUp = g.auth.Accounts.CatchUpForContent
	case reading && slices.Contains([]operation{opManifest, opTags, opReferrers, opCatalog, opSearch}, x.operation):
		catchUp = g.auth.Accounts.CatchUpForNames
	}
	if reading || x.operation == opUploads || x.operation == opUpload {
		ctx = metadata.WithBarrier(ctx)
	}
	watched, stale := metadata.WatchStale(ctx)
	x.login.Stale = stale
	if err := catchUp(watched); err != nil {
		return ctx, fmt.Errorf("look up who asks: %w", err)
	}
	x.warnIfStale(stale) // This also marks a refusal, which may be of a secret that is newer than this node's state.
	return ctx, nil
}

func isReading(method string) bool { return method == http.MethodGet || method == http.MethodHead }

// rights returns the subject's current rights in a repository: what the policy grants, limited by the token's scope.
func (g *gateway) rights(who login.Identity, repository string) policy.Rights {
	rights := g.auth.Accounts.LocalPolicy().Rights(who.Subject, repository)
	if who.Claims != nil {
		rights &= claimedRights(who.Claims, repository)
	}
	return rights
}

// checkRights fails unless the client has the needed rights: with login.ErrUnauthenticated or ErrInsufficientScope if
// logging in or another token could help, else with ErrDenied. It does not look whether the repository exists, so that
// no response can reveal it.
func (g *gateway) checkRights(who login.Identity, repository string, needed policy.Rights) error {
	current := g.auth.Accounts.LocalPolicy()
	granted := current.Rights(who.Subject, repository).Has(needed)
	inScope := who.Claims == nil || claimedRights(who.Claims, repository).Has(needed)
	switch {
	case needed == 0:
		return fmt.Errorf("%w: no permission allows this", refusal.ErrDenied)
	case granted && inScope:
		return nil
	case !who.Presented:
		return login.ErrUnauthenticated
	case granted: // The policy allows it, but the token was issued for less.
		return refusal.ErrInsufficientScope
	case who.Subject.Kind == policy.Anonymous:
		return refusal.New(refusal.ErrInsufficientScope, who.Explained("the token is anonymous: log in first"), nil)
	case who.Claims.LacksGroupsFor(current.Revision()):
		return refusal.New(refusal.ErrInsufficientScope, "the token has only the groups that an earlier policy named: request a new one", nil)
	}
	advice := refusal.WhoGrants
	if who.Subject.Kind == policy.Robot {
		advice = "an operator, or an admin of the repository, can grant it"
	}
	message := fmt.Sprintf("%s lacks the permission to %s in %s: %s", who.Subject, needed, repository, advice)
	return refusal.New(refusal.ErrDenied, who.Explained(message), map[string]string{"name": repository, "needed": needed.String()})
}

// checkCatalog fails unless the client may list repositories. The list itself is filtered by the client's rights.
func checkCatalog(who login.Identity) error {
	switch {
	case !who.Presented:
		return login.ErrUnauthenticated
	case who.Claims != nil && !claimsCatalog(who.Claims):
		return refusal.ErrInsufficientScope
	}
	return nil
}

// actionRights maps the actions of scopes to rights.
var actionRights = map[string]policy.Rights{
	actionPull: policy.Pull, actionPush: policy.Push, actionDelete: policy.Delete, actionAll: policy.All,
}

// claimedRights returns the rights that a token's scope allows in a repository.
func claimedRights(c *login.Claims, repository string) (rights policy.Rights) {
	for _, access := range c.Access {
		if coversRepository(access, repository) {
			for _, action := range access.Actions {
				rights |= actionRights[action]
			}
		}
	}
	return rights
}

// claimsCatalog reports whether a token's scope includes the catalog.
func claimsCatalog(c *login.Claims) bool {
	return slices.ContainsFunc(c.Access, func(access login.Access) bool {
		return access.Type == scopeRegistry && access.Name == scopeCatalog && slices.Contains(access.Actions, actionAll)
	})
}

// mayPull reports whether the client may read another repository than the request's own.
func (g *gateway) mayPull(x *exchange, repository string) bool {
	return g.auth == nil || x.who.Method == login.MethodOperator || g.rights(x.who, repository).Has(policy.Pull)
}

// maxOwnerBytes is the longest name that is stored as it is; longer ones are hashed.
const maxOwnerBytes = len("robot:") + login.MaxNameBytes

// owner returns the owner of uploads that the request starts; empty without authentication. It is part of keys in the
// state, which are short and printable ASCII: other names are replaced by their hash.
func (g *gateway) owner(x *exchange) string {
	if g.auth == nil {
		return ""
	}
	name := x.who.Name()
	if len(name) > maxOwnerBytes || !isPrintable(name) {
		return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(name)))
	}
	return name
}

// isPrintable reports whether text consists of visible ASCII characters.
func isPrintable(text string) bool {
	return !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
}

// isOfRemovedAccount reports whether an upload is older than the account with its owner's name: then it belonged to a
// removed account of the same name. An account dated in the future, by a clock that was ahead, decides nothing.
func (g *gateway) isOfRemovedAccount(x *exchange, upload *proto.Upload) (bool, error) {
	switch x.who.Method {
	case login.MethodPassword, login.MethodRobot, login.MethodSecret, login.MethodCertificate:
	default:
		return false, nil // no account
	}
	account, err := g.auth.Accounts.LocalAccount(x.who.Subject.Name)
	if errors.Is(err, metadata.ErrAccountUnknown) { // removed just now
		return true, nil
	}
	if err != nil {
		return false, fmt.Errorf("look up account: %w", err)
	}
	made := account.GetCreatedUnixMs()
	return upload.GetCreatedUnixMs() < made && made <= g.now().UnixMilli(), nil
}

// neededScope returns the scope for the challenge; empty if none is needed.
func (x *exchange) neededScope() string {
	s := scope{kind: scopeRepository, name: x.repository}
	switch needed := neededRights[x.operation][x.r.Method]; {
	case x.operation == opCatalog, x.operation == opSearch:
		s = scope{kind: scopeRegistry, name: scopeCatalog, actions: []string{actionAll}}
	case needed == policy.Pull:
		s.actions = []string{actionPull}
	case needed == policy.Push:
		s.actions = []string{actionPull, actionPush}
	case needed == policy.Delete:
		s.actions = []string{actionPull, actionDelete}
	default:
		return ""
	}
	return s.String()
}

// quote formats a parameter of a challenge. No value has quotes, backslashes or control characters.
func quote(name, value string) string { return name + `="` + strings.ReplaceAll(value, `"`, "") + `"` }
