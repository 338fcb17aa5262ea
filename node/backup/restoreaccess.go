package backup

import (
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/gateway/api"
	accessapi "github.com/atollregistry/atoll/gateway/api/access"
	clusterapi "github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/access"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
	atoll "github.com/atollregistry/atoll/proto"
)

// accountsSent is how many accounts are sent at a time: even with the longest descriptions,
// groups and rules, they fit into one request.
const accountsSent = 10

// access restores the projects, the policy and the accounts, in this order: so no account has more rights for a moment under other
// rules, and robots find their projects. What the cluster already has stays.
func (r *restore) access(ctx context.Context) error {
	definitions, err := r.archive.Definitions()
	if err != nil {
		return err
	}
	projects := r.archive.LocalPolicy().Projects().Len() // They are the first definitions.
	if err := r.definitions(ctx, definitions[:projects], nil); err != nil {
		return err
	}
	owners, err := r.awaited(ctx, metadata.AwaitedRule(metadata.DefinesProject), "")
	if err != nil {
		return err
	}
	current, err := r.archive.Policy(ctx)
	if err != nil {
		return fmt.Errorf("read the policy: %w", err)
	}
	own, err := remote.Call(ctx, r.dataDir, accessapi.GetPolicy, api.None{})
	if err != nil {
		return fmt.Errorf("read the cluster's policy: %w", err)
	}
	if current.Revision > 0 || own.Text != string(current.Text) { // Releases found clusters with different policies.
		encoded, err := pb.Marshal(current)
		if err != nil {
			return fmt.Errorf("encode the policy: %w", err)
		}
		if err := r.sendAccess(ctx, access.RestoredAccess{Policy: encoded}); err != nil {
			return fmt.Errorf("restore the policy: %w", err)
		}
	}
	awaitedAccounts, err := r.awaited(ctx, metadata.AwaitedAccount, "")
	if err != nil {
		return err
	}
	after := ""
	for more := true; more; {
		var accounts []*atoll.Account
		if accounts, more, err = r.archive.Accounts(ctx, after, accountsSent); err != nil {
			return fmt.Errorf("read accounts: %w", err)
		}
		var part access.RestoredAccess
		var names []string
		for _, account := range accounts {
			if after = account.Name; !r.awaitsRule(awaitedAccounts, "account", account.Name, owners[account.GetProject()].GetRemoved()) {
				continue
			}
			account.Disabled = account.GetDisabled() || r.gaining[account.GetName()]
			encoded, err := pb.Marshal(account)
			if err != nil {
				return fmt.Errorf("encode account %s: %w", account.Name, err)
			}
			part.Accounts = append(part.Accounts, encoded)
			names = append(names, account.Name)
		}
		if len(part.Accounts) == 0 {
			continue
		}
		if err := r.sendRules(ctx, part, awaitedAccounts, names...); err != nil {
			return fmt.Errorf("restore accounts up to %s: %w", after, err)
		}
	}
	return r.definitions(ctx, definitions[projects:], owners)
}

// definitions restores projects, upstreams, mirrors, webhooks and the like. They come before all images, which may be private, and since
// the manifests of a cached repository may lack layers.
func (r *restore) definitions(ctx context.Context, all []metadata.Definition, owners awaited) error {
	var rules awaited
	for i, d := range all {
		var err error
		if i == 0 || d.Kind != all[i-1].Kind {
			rules, err = r.awaited(ctx, metadata.AwaitedRule(d.Kind), "")
		}
		isOrphan := owners[projectOf(d)].GetRemoved()
		if err == nil && r.awaitsRule(rules, d.Kind, d.Name, isOrphan) {
			part := access.RestoredAccess{Definitions: map[string][]byte{d.Kind: d.Record}}
			err = r.sendRules(ctx, part, rules, d.Name)
		}
		if err != nil {
			return fmt.Errorf("restore %s %s: %w", d.Kind, d.Name, err)
		}
		if rules[d.Name].GetRemoved() || isOrphan {
			continue
		}
		switch d.Kind {
		case metadata.DefinesProject:
			r.summary.Projects++
		case metadata.DefinesMirror:
			r.summary.Mirrors++
		case metadata.DefinesWebhook:
			r.summary.Webhooks++
		case metadata.DefinesRegistryCA:
			r.compareRegistryCA(ctx)
		}
	}
	return nil
}

// compareRegistryCA finds out whether the cluster has taken the backup's CA for clients.
func (r *restore) compareRegistryCA(ctx context.Context) {
	var own clusterapi.RegistryCA
	backedUp, err := r.archive.RegistryCertificate()
	if err == nil {
		err = r.get(ctx, clusterapi.GetRegistryCA.Path, &own)
	}
	r.summary.RegistryCA = err == nil && own.Fingerprint == fmt.Sprintf("%x", sha256.Sum256(backedUp.GetCa()))
	lacked := "the old cluster's names in registry.tls.issue"
	if key := backedUp.GetSealed().GetKeyId(); key != "" {
		lacked += ", or the seal key " + key
	}
	if !r.summary.RegistryCA {
		r.warn("the registry's CA is not restored, since this node does not have " + lacked + ": clients must trust this cluster's certificate anew")
	}
}

func (r *restore) sendAccess(ctx context.Context, part access.RestoredAccess) error {
	var done access.AccessRestored
	ctx, cancel := context.WithTimeout(ctx, socket.WorkTimeout)
	defer cancel()
	if err := socket.Ask(ctx, r.dataDir, http.MethodPost, "/access", part, &done); err != nil {
		return err
	}
	for name := range strings.FieldsSeq(done.Shadowed) {
		r.warn("the cluster's own account " + name + " stays, and its password or secrets differ from the backup's: give its clients the new ones")
	}
	for name := range strings.FieldsSeq(done.Removed) {
		r.warn("the account " + name + " is left out, since it was removed in the cluster: add it again if it is needed")
	}
	for name := range strings.FieldsSeq(done.Revoked) {
		r.warn("the robot " + name + " comes back without its revoked secrets: 'atoll robot rotate " + name + "' makes a new one")
	}
	r.summary.Administrator = r.summary.Administrator || done.Administrator
	r.summary.Accounts += done.Accounts
	r.summary.Policy = r.summary.Policy || done.Policy
	return nil
}

// maxGainsNamed bounds the accounts that compareRights names.
const maxGainsNamed = 20

// compareRights finds the backup's accounts to which a cluster's own policy gives more than the backup's did. They come back disabled.
// Anonymous clients can't, so a policy that gives them more is refused.
func (r *restore) compareRights(ctx context.Context) error {
	own, err := remote.Call(ctx, r.dataDir, accessapi.GetPolicy, api.None{})
	if err != nil || own.Revision == 0 { // The backup's policy will count.
		return err
	}
	parsed, err := policy.Parse(policy.StoredText([]byte(own.Text)))
	if err != nil {
		return err
	}
	here, there := policy.Compile(parsed), r.archive.LocalPolicy()
	var gains []string
	if gain := here.Gain(policy.Subject{}, there); gain != "" && !r.options.Resume {
		return fmt.Errorf("the cluster's own policy lets anonymous clients %s, which the backup's did not: "+
			"take that rule out with 'atoll policy set', and add it again after the restore if the backup's images are for everybody", gain)
	}
	r.gaining = map[string]bool{}
	err = r.archive.VisitLocalAccounts(func(account *atoll.Account) {
		who := metadata.SubjectOf(account)
		if gain := here.Gain(who, there); gain != "" && !account.GetDisabled() {
			r.gaining[account.GetName()] = true
			gains = append(gains, fmt.Sprintf("%s comes back disabled, since the cluster's own policy lets it %s, and the backup's did not", who, gain))
		}
	})
	if err != nil {
		return err
	}
	gains = brief.List(gains, maxGainsNamed, "%d more accounts come back disabled")
	if len(gains) > 0 {
		gains = append(gains, "check their permissions with 'atoll policy check', then run 'atoll user enable' or 'atoll robot enable'")
	}
	before, err := r.archive.Policy(ctx)
	if err != nil {
		return err
	}
	if len(before.GetGates()) > 0 && policy.Diff(&atoll.Policy{Gates: before.GetGates()}, &atoll.Policy{Gates: parsed.GetGates()}) != "" {
		gains = append(gains, "the cluster's own policy has other gates than the backup's, so images that were refused may be served: check them with 'atoll gate list'")
	}
	if len(before.GetImmutable()) > 0 && policy.Diff(&atoll.Policy{Immutable: before.GetImmutable()}, &atoll.Policy{Immutable: parsed.GetImmutable()}) != "" {
		gains = append(gains, "the cluster's own policy has other immutable tags than the backup's: check that it protects what it should")
	}
	r.summary.Warnings = gains
	return nil
}
