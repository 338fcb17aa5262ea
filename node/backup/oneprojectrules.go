package backup

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/gate"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/access"
	atoll "github.com/atollregistry/atoll/proto"
)

// isNew reports whether the cluster lacks the project. If it has it, whatever grants access there stays as it is today: a member,
// a robot or an exception may have been removed on purpose.
func (p *projectRestore) isNew() bool {
	return p.cluster.LocalPolicy().Project(p.project.GetName()) == nil
}

// check refuses a restore that would open images, and warns of what the cluster treats differently. It changes nothing.
func (p *projectRestore) check(ctx context.Context) (err error) {
	if p.isNew() {
		err = p.checkNewProject()
	} else {
		err = p.checkOwnProject(ctx)
	}
	if err != nil {
		return err
	}
	p.comparePolicies()
	return p.eachRepository(ctx, p.checkRepository)
}

func (p *projectRestore) checkNewProject() error {
	name, visibility := p.project.GetName(), p.project.GetVisibility()
	p.rules = p.rules.WithProjects(p.rules.Projects().With(policy.CompileProject(p.project)))
	if used, err := p.cluster.LocalHasImagesIn(name); err != nil || !used {
		return err
	}
	if !p.rules.InPrivateProject(name) {
		return fmt.Errorf("the cluster has images in %s without a project, and the backup's project would make them %s: "+
			"create the project first, with 'atoll project add %[1]s'", name, policy.VisibilityName(visibility))
	}
	p.warnf("the images that the cluster already has in %s become part of the private project", name)
	return nil
}

func (p *projectRestore) checkOwnProject(ctx context.Context) error {
	name := p.project.GetName()
	if _, err := p.checkProject(ctx, name); err != nil {
		return err
	}
	own, err := p.cluster.LocalProject(name)
	if err != nil {
		return err
	}
	if own.GetVisibility() > p.project.GetVisibility() {
		return fmt.Errorf("the project is %s now, and the backup's images were %s: run 'atoll project change %s --visibility %[2]s' first, "+
			"or choose single images with 'atoll image import'", policy.VisibilityName(own.GetVisibility()), policy.VisibilityName(p.project.GetVisibility()), name)
	}
	if changes := policy.DiffProjects(p.project, own); len(changes) > 0 {
		changes = brief.List(changes, maxProjectsNamed, "%d more")
		p.warnf("the cluster's project %s stays as it is, and differs from the backup's: %s", name, strings.Join(changes, "; "))
	}
	return nil
}

// comparePolicies names the subjects that the cluster's policy lets into the project, and the backup's did not.
func (p *projectRestore) comparePolicies() {
	name := p.project.GetName()
	before := p.archive.LocalPolicy().Reaching(name)
	for _, rule := range p.rules.Reaching(name) {
		for _, subject := range rule.Subjects {
			had := func(old policy.Reach) bool {
				return slices.Contains(old.Subjects, subject) && old.Rights.Has(rule.Rights) && slices.Equal(old.Repositories, rule.Repositories)
			}
			if !slices.ContainsFunc(before, had) {
				p.warnf("rule %d of the cluster's policy gives %s the right to %s in %s, and the backup had no such rule", rule.Rule, subject, rule.Rights, name)
			}
		}
	}
}

// checkRepository compares what only operators decide. A signer or a gate of the policy is about other projects too, so none is added.
func (p *projectRestore) checkRepository(repository string) error {
	if p.rules.Cached(repository) {
		return fmt.Errorf("the backup's repository %s would be a cached one here: remove the upstream first, with 'atoll upstream remove'", repository)
	}
	gates := p.rules.Gates(repository)
	for _, old := range p.archive.LocalPolicy().Gates(repository) {
		if !slices.ContainsFunc(gates, func(g *policy.Gate) bool { return pb.Equal(g.Gate, old.Gate) }) {
			p.warnf("the cluster lacks the backup's %s, so images that were refused may be served: check them with 'atoll gate list'", old)
		}
	}
	for _, g := range gates {
		for _, signer := range g.GetSignedBy() {
			if p.cluster.LocalSigner(signer) == nil {
				p.warnf("%s requires the signer %s, which the cluster lacks: add it with 'atoll security signer add'", g, signer)
			}
		}
	}
	return nil
}

// restoreRules restores the project, and all that belongs to it apart from its images.
func (p *projectRestore) restoreRules(ctx context.Context) error {
	if p.isNew() {
		project := pb.CloneOf(p.project)
		project.Members = slices.DeleteFunc(project.Members, p.losesRole)
		if err := p.define(ctx, metadata.DefinesProject, project.GetName(), project); err != nil {
			return err
		}
	}
	if err := p.restoreWebhooks(ctx); err != nil {
		return err
	}
	var accounts []*atoll.Account
	if err := p.archive.VisitLocalAccounts(func(account *atoll.Account) { accounts = append(accounts, account) }); err != nil {
		return err
	}
	for _, account := range accounts {
		if err := p.restoreAccount(ctx, account); err != nil {
			return err
		}
	}
	for _, ruling := range p.archive.LocalRulings().All() {
		if err := p.restoreRuling(ctx, ruling); err != nil {
			return err
		}
	}
	return p.restoreAdmissions(ctx)
}

// leavesOut reports whether a robot, a webhook or an exception that the cluster lacks stays away, and warns of that.
func (p *projectRestore) leavesOut(what string) bool {
	if p.isNew() {
		return false
	}
	p.warnf("%s is left out, since the cluster has the project: add it again, unless it was removed on purpose", what)
	return true
}

func (p *projectRestore) restoreWebhooks(ctx context.Context) error {
	for _, hook := range p.archive.LocalWebhooks() {
		isHere := slices.ContainsFunc(p.cluster.LocalWebhooks(), func(here *atoll.Webhook) bool { return here.GetName() == hook.GetName() })
		if hook.GetProject() != p.project.GetName() || isHere || p.leavesOut("the webhook "+hook.GetName()) {
			continue
		}
		if err := p.define(ctx, metadata.DefinesWebhook, hook.GetName(), hook); err != nil {
			return err
		}
	}
	return nil
}

// losesRole reports whether a member's account is gone or is another one by now, and warns of that. Rights belong to an account, not
// to its name. Groups, people without accounts and the robots that come back with the project keep their roles.
func (p *projectRestore) losesRole(member *atoll.Member) bool {
	_, name, _ := strings.Cut(member.GetSubject(), ":")
	there, _ := p.archive.LocalAccount(name)
	if there == nil || metadata.SubjectOf(there).String() != member.GetSubject() {
		return false
	}
	here, _ := p.cluster.LocalAccount(name)
	removal, err := p.cluster.LocalTombstone(metadata.AccountTombstone(member.GetSubject()))
	comesBack := err == nil && here == nil && there.GetProject() == p.project.GetName() && (removal == nil || removal.GetWithProject())
	if comesBack || here != nil && here.GetCreatedUnixMs() == there.GetCreatedUnixMs() {
		return false
	}
	p.warnf("the member %s is left out, since the cluster does not have the backup's account of that name: "+
		"'atoll project member add %s %[1]s --role %[3]s' adds it",
		member.GetSubject(), p.project.GetName(), policy.RoleName(member.GetRole()))
	return true
}

// restoreAccount restores the project's own robots. The node leaves out what has a tombstone.
func (p *projectRestore) restoreAccount(ctx context.Context, account *atoll.Account) error {
	if here, _ := p.cluster.LocalAccount(account.GetName()); here != nil || account.GetProject() != p.project.GetName() {
		return nil
	}
	subject := metadata.SubjectOf(account).String()
	if p.leavesOut(subject) {
		return nil
	}
	if gain := p.rules.Gain(metadata.SubjectOf(account), p.archive.LocalPolicy()); gain != "" && !account.GetDisabled() {
		p.warnf("%s comes back disabled, since the cluster's policy lets it %s, and the backup's did not: "+
			"check that, then run 'atoll robot enable'", subject, gain)
		account = pb.CloneOf(account)
		account.Disabled = true
	}
	encoded, err := pb.Marshal(account)
	if err != nil {
		return err
	}
	return p.sendAccess(ctx, access.RestoredAccess{Accounts: [][]byte{encoded}})
}

// restoreRuling restores a ban or an exception of the project. One for more repositories must not reach other projects: such a ban
// comes back for each repository of the project that has the image, and such an exception does not.
func (p *projectRestore) restoreRuling(ctx context.Context, ruling *atoll.Ruling) error {
	switch {
	case !gate.InForce(ruling, time.Now()) || p.cluster.LocalRulings().Find(ruling.GetId()) != nil:
		return nil
	case !ruling.GetBan() && p.has(ruling.GetRepositories()) && !p.leavesOut("the exception "+ruling.GetId()):
		return p.define(ctx, metadata.DefinesRuling, ruling.GetId(), ruling)
	case !ruling.GetBan():
		return nil
	case p.has(ruling.GetRepositories()):
		p.warnf("the backup's ban %s of %s in %s comes back", ruling.GetId(), ruling.GetDigest(), ruling.GetRepositories())
		return p.define(ctx, metadata.DefinesRuling, ruling.GetId(), ruling)
	}
	return p.eachRepository(ctx, func(repository string) error {
		if !p.bansImageIn(ctx, ruling, repository) {
			return nil
		}
		narrowed := pb.CloneOf(ruling)
		narrowed.Id = fmt.Sprintf("%s%08x", ruling.GetId(), crc32.ChecksumIEEE([]byte(repository)))
		narrowed.Repositories = repository
		return p.restoreRuling(ctx, narrowed)
	})
}

// bansImageIn reports whether a ruling stops an image that the backup has in a repository.
func (o *opened) bansImageIn(ctx context.Context, ruling *atoll.Ruling, repository string) bool {
	if gate.NewRulings([]*atoll.Ruling{ruling}).Ban(repository, ruling.GetDigest(), time.Now()) == nil {
		return false
	}
	if derived, err := o.archive.LocalDerivedIn(repository, ruling.GetDerived()); err != nil || len(derived) > 0 {
		return true
	}
	return slices.ContainsFunc(append([]string{ruling.GetDigest()}, ruling.GetParts()...), func(digest string) bool {
		_, err := o.archive.Manifest(ctx, repository, digest)
		return !metadata.IsAbsent(err)
	})
}

// restoreAdmissions restores those of the images that come back.
func (p *projectRestore) restoreAdmissions(ctx context.Context) error {
	definitions, err := p.archive.Definitions()
	if err != nil {
		return err
	}
	isOther := func(admission *atoll.Admission) bool {
		if !p.has(admission.GetRepository()) {
			return true
		}
		_, thereErr := p.archive.Manifest(ctx, admission.GetRepository(), admission.GetDigest())
		_, hereErr := p.cluster.Manifest(ctx, admission.GetRepository(), admission.GetDigest())
		return thereErr != nil || hereErr == nil
	}
	for _, definition := range definitions {
		if definition.Kind != metadata.DefinesAdmissions {
			continue
		}
		batch := &atoll.Admit{}
		if err := pb.Unmarshal(definition.Record, batch); err != nil {
			return err
		}
		if batch.Admissions = slices.DeleteFunc(batch.Admissions, isOther); len(batch.Admissions) == 0 {
			continue
		}
		if err := p.define(ctx, definition.Kind, definition.Name, batch); err != nil {
			return err
		}
	}
	return nil
}

func (p *projectRestore) define(ctx context.Context, kind, name string, record pb.Message) error {
	encoded, err := pb.Marshal(record)
	if err != nil {
		return err
	}
	return p.definitions(ctx, []metadata.Definition{{Kind: kind, Name: name, Record: encoded}}, nil)
}
