package backup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/access"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/recovery/verify"
	atoll "github.com/atollregistry/atoll/proto"
)

// The cluster keeps a list of what the restore has yet to bring (metadata/awaited.go). This file writes and reads it.

func (r *restore) askList(ctx context.Context, request access.AwaitedRequest) (answer access.AwaitedAnswer, err error) {
	ctx, cancel := context.WithTimeout(ctx, socket.WorkTimeout)
	defer cancel()
	err = socket.Ask(ctx, r.dataDir, http.MethodPost, "/restore/awaited", request, &answer)
	return answer, err
}

// noteWithList records that the restore is under way, and lists the backup's names unless an earlier run has.
func (r *restore) noteWithList(ctx context.Context) error {
	backup := fmt.Sprint(r.archive.ClusterID(), "@", r.archive.LogIndex())
	list, err := r.askList(ctx, access.AwaitedRequest{Begin: backup, Resume: r.options.Resume})
	if err == nil {
		err = r.note(ctx, false)
	}
	if r.listed = true; err != nil || list.Whole {
		return err
	}
	if err := r.listNames(ctx); err != nil {
		return fmt.Errorf("list the backup's names in the cluster: %w\nit takes no new tags until you run this command again, "+
			"or 'atoll cluster restore abandon'", err)
	}
	_, err = r.askList(ctx, access.AwaitedRequest{End: backup})
	return err
}

func (r *restore) listNames(ctx context.Context) error {
	var batch []*atoll.AwaitedName
	send := func() error {
		_, err := r.askList(ctx, access.AwaitedRequest{Add: batch})
		batch = nil
		return err
	}
	add := func(name *atoll.AwaitedName) error {
		if batch = append(batch, name); len(batch) == namesSent {
			return send()
		}
		return nil
	}
	if err := r.listRules(add); err != nil {
		return err
	}
	if err := r.listContent(ctx, add); err != nil {
		return err
	}
	return send()
}

// namesSent is how many names are sent at a time: even the longest fit into one request.
const namesSent = 100

func (r *restore) listRules(add func(*atoll.AwaitedName) error) error {
	definitions, err := r.archive.Definitions()
	for _, d := range definitions {
		if kind := metadata.AwaitedRule(d.Kind); kind != "" && err == nil {
			err = add(&atoll.AwaitedName{Kind: kind, Name: d.Name})
		}
	}
	if err != nil {
		return err
	}
	var accounts []string
	err = r.archive.VisitLocalAccounts(func(account *atoll.Account) { accounts = append(accounts, account.GetName()) })
	for i := 0; i < len(accounts) && err == nil; i++ {
		err = add(&atoll.AwaitedName{Kind: metadata.AwaitedAccount, Name: accounts[i]})
	}
	return err
}

func (r *restore) listContent(ctx context.Context, add func(*atoll.AwaitedName) error) error {
	adder := func(kind, repository string) func(string) error {
		return func(name string) error {
			return add(&atoll.AwaitedName{Kind: kind, Repository: repository, Name: name})
		}
	}
	err := eachRepository(ctx, r.archive.Store, func(repository string) error {
		manifests := func(after string) ([]string, bool, error) {
			return r.archive.Manifests(ctx, repository, after, listPage)
		}
		if err := adder(metadata.AwaitedRepository, repository)(""); err != nil {
			return err
		}
		if err := r.eachLink(ctx, repository, adder(metadata.AwaitedBlob, repository)); err != nil {
			return err
		}
		if err := verify.EachPage(manifests, adder(metadata.AwaitedManifest, repository)); err != nil {
			return err
		}
		return eachTag(ctx, r.archive.Store, repository, func(tag string, manifest *atoll.Manifest) error {
			return add(&atoll.AwaitedName{Kind: metadata.AwaitedTag, Repository: repository, Name: tag, Digest: manifest.GetDigest()})
		})
	})
	if err != nil {
		return err
	}
	return r.archive.EachHistory(ctx, func(repository string, digests []string) error {
		err := adder(metadata.AwaitedRepository, repository)("")
		for i := 0; i < len(digests) && err == nil; i++ {
			err = adder(metadata.AwaitedDeleted, repository)(digests[i])
		}
		return err
	})
}

func (r *restore) eachLink(ctx context.Context, repository string, visit func(digest string) error) error {
	return verify.EachPage(func(after string) ([]string, bool, error) { return r.archive.Links(ctx, repository, after, listPage) }, visit)
}

// awaited has the entries of one kind and repository, by name. Nil stands for a cluster without a list, to which everything is sent.
type awaited map[string]*atoll.AwaitedName

func (a awaited) has(name string) bool {
	return a == nil || a[name] != nil && !a[name].GetRemoved() && !a[name].GetWritten()
}

func (r *restore) awaited(ctx context.Context, kind, repository string) (awaited, error) {
	if !r.listed || kind == "" {
		return nil, nil
	}
	all := awaited{}
	for after := (&atoll.AwaitedName{Kind: kind, Repository: repository}); ; {
		answer, err := r.askList(ctx, access.AwaitedRequest{After: after})
		if err != nil {
			return nil, fmt.Errorf("ask what the cluster still lacks: %w", err)
		}
		for _, after = range answer.Names {
			all[after.GetName()] = after
		}
		if len(answer.Names) < metadata.MaxAwaitedAtOnce {
			return all, nil
		}
	}
}

// awaitsRule reports whether a rule is to be sent, and otherwise names it, unless an earlier run has sent it. The kind is for people.
// isOrphan says that its project was removed.
func (r *restore) awaitsRule(rules awaited, kind, name string, isOrphan bool) bool {
	switch {
	case rules[name].GetRemoved():
		r.leaveOut(kind + " " + name + ", which was removed")
	case rules[name].GetWritten():
		r.leaveOut(kind + " " + name + ", which was changed")
	case isOrphan:
		r.leaveOut(kind + " " + name + ", whose project was removed")
	}
	return rules.has(name) && !isOrphan
}

// projectOf returns the project that a webhook, a ban or an exception belongs to; empty for none.
func projectOf(d metadata.Definition) string {
	var ruling atoll.Ruling
	if d.Kind == metadata.DefinesRuling && pb.Unmarshal(d.Record, &ruling) == nil { // The node refuses a damaged one.
		return ruling.GetProject()
	}
	if project, _, found := strings.Cut(d.Name, "+"); found && d.Kind == metadata.DefinesWebhook {
		return project
	}
	return ""
}

// sendRules sends some, and takes them off the list.
func (r *restore) sendRules(ctx context.Context, part access.RestoredAccess, rules awaited, names ...string) error {
	if err := r.sendAccess(ctx, part); err != nil || rules == nil {
		return err
	}
	var sent []*atoll.AwaitedName
	for _, name := range names {
		sent = append(sent, rules[name])
	}
	_, err := r.askList(ctx, access.AwaitedRequest{Drop: sent})
	return err
}

// errDeletedSince says that a tag or manifest has been in the cluster, and somebody has deleted it.
var errDeletedSince = errors.New("it was deleted since the restore began")

func (r *restore) leaveOut(what string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.summary.LeftOutCount++; len(r.summary.LeftOut) < maxBackupFaults {
		r.summary.LeftOut = append(r.summary.LeftOut, what)
	}
}
