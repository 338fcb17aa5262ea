package metadata

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

func (k *keeper) isGoneForGood(repository, digest string) bool {
	k.t.Helper()
	isGone, err := k.IsGoneForGood(repository, digest)
	noError(k.t, err)
	return isGone
}

func TestOnlyAClientBringsBackWhatWasDeletedForGood(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(k *keeper, digest string) error{
		"by its digest":       func(k *keeper, digest string) error { return k.DeleteForever(t.Context(), "app", digest, nil) },
		"by its tag":          func(k *keeper, _ string) error { return k.DeleteForever(t.Context(), "app", "1", nil) },
		"with its repository": func(k *keeper, _ string) error { return k.DeleteForever(t.Context(), "app", "", nil) },
		"from history": func(k *keeper, digest string) error {
			return errors.Join(k.DeleteManifest(t.Context(), "app", digest, nil), k.DeleteForever(t.Context(), "app", digest, nil))
		},
	} {
		k := openKeeper(t, NewestLevel)
		leak := k.image("app", "leak", "1")
		noError(t, remove(k, leak))
		k.pass(400 * day)
		err := k.PutManifest(t.Context(), &proto.PutManifest{Repository: "app", Manifest: manifestOf("leak"), Copied: true})
		if !errors.Is(err, ErrTombstone) || k.isGoneForGood("other", leak) {
			t.Errorf("%s: a copy gets %v", name, err)
		}
		if k.image("app", "leak", "1"); k.isGoneForGood("app", leak) {
			t.Errorf("%s: the tombstone outlasts a push", name)
		}
		checkInvariants(t, k.local.machine)
	}
}

func TestHistoryEndsWithoutATombstone(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, NewestLevel)
	old := k.image("app", "old", "1")
	noError(t, k.DeleteManifest(t.Context(), "app", old, nil))
	k.pass(400 * day)
	if k.inHistory() > 0 || k.isGoneForGood("app", old) {
		t.Errorf("history has %d images, and the tombstone is %t", k.inHistory(), k.isGoneForGood("app", old))
	}
}

func TestFilesGiveBackOnlyWhatFilesHaveTaken(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		byFiles bool
		want    error
	}{"a person": {false, ErrChanged}, "files": {true, nil}} {
		k, ctx := openKeeper(t, NewestLevel), t.Context()
		taker := k.Store
		if test.byFiles {
			taker = k.AsFiles()
		}
		secret, err := k.SuppliedSecret("q8ZrT2vLx0KdW5nHs7YbE3mCj9UaP4fG", k.now())
		noError(t, err)
		robot := func(name string, secrets ...*proto.AccountSecret) *proto.Account {
			return &proto.Account{Name: name, Kind: proto.AccountKind_ACCOUNT_KIND_ROBOT, Secrets: secrets}
		}
		noError(t, k.AsFiles().PutAccount(ctx, robot("ci", secret), nil))
		noError(t, taker.DeleteAccount(ctx, "ci"))
		if err := k.AsFiles().PutAccount(ctx, robot("ci"), nil); !errors.Is(err, test.want) {
			t.Errorf("after %s, files that add the account get %v", name, err)
		}
		if err := k.AsFiles().PutAccount(ctx, robot("other", secret), nil); !errors.Is(err, test.want) {
			t.Errorf("after %s, files that give its secret to another get %v", name, err)
		}
		checkInvariants(t, k.local.machine)
	}
}

func TestWhatAnAccountHasSetUpPausesWithIt(t *testing.T) {
	t.Parallel()
	k := openKeeper(t, NewestLevel)
	bySam, byAnn := WithAccount(t.Context(), "user:sam"), WithAccount(t.Context(), "user:ann")
	noError(t, k.PutAccount(byAnn, &proto.Account{Name: "sam", Kind: proto.AccountKind_ACCOUNT_KIND_USER}, nil))
	first, err := k.Policy(byAnn)
	noError(t, err)
	rules, err := policy.Parse([]byte(`rules:
  - {repositories: ["pay/**"], subjects: ["user:sam"], rights: [push]}
  # This comment stays.
  - {repositories: ["shop/**"], subjects: ["user:sam", "user:tom"], rights: [pull]}
`))
	noError(t, errors.Join(err, k.PutPolicy(byAnn, first.GetRevision(), rules)))
	noError(t, k.PutWebhook(bySam, &proto.PutWebhook{Webhook: &proto.Webhook{Name: "sams", Url: "https://sam.example.net"}}))
	noError(t, k.PutWebhook(byAnn, &proto.PutWebhook{Webhook: &proto.Webhook{Name: "anns", Url: "https://ann.example.net"}}))
	noError(t, k.PutMirror(bySam, &proto.PutMirror{Mirror: &proto.Mirror{Name: "out", Url: "https://sam.example.net", Pushes: true, EveryMs: 60_000}}))
	_, err = k.EndRules(byAnn, "user:sam")
	noError(t, errors.Join(err, k.DeleteAccount(byAnn, "sam")))

	rules, err = k.Policy(byAnn)
	noError(t, err)
	if text := string(rules.GetText()); len(rules.GetRules()) != 1 || strings.Contains(text, "sam") || !strings.Contains(text, "This comment stays") {
		t.Errorf("the policy is now\n%s", text)
	}
	mirror, err := k.Mirror(byAnn, "out")
	noError(t, err)
	if !mirror.GetPaused() || !k.LocalWebhook("sams").GetPaused() || k.LocalWebhook("anns").GetPaused() {
		t.Errorf("paused are the mirror %t, his webhook %t, hers %t", mirror.GetPaused(), k.LocalWebhook("sams").GetPaused(), k.LocalWebhook("anns").GetPaused())
	}
	resumed := &proto.Mirror{Name: "out", Url: mirror.GetUrl(), Pushes: true, EveryMs: 60_000, Revision: mirror.GetRevision()}
	noError(t, k.PutMirror(byAnn, &proto.PutMirror{Mirror: resumed}))
	if mirror, _ = k.Mirror(byAnn, "out"); mirror.GetAccount() != "user:ann" {
		t.Errorf("%q answers for the mirror that ann has resumed", mirror.GetAccount())
	}
	checkInvariants(t, k.local.machine)
}

func TestAProjectDisplacesOnlyItsOwnOldestTombstone(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, NewestLevel), t.Context()
	quiet := k.image("quiet/app", "leak", "1")
	noError(t, k.DeleteForever(ctx, "quiet/app", quiet, nil))
	k.advance(time.Hour)
	numbered := func(n int) string { return fmt.Sprintf("sha256:%064d", n) }
	for first := 0; first <= MaxTombstones; first += tombstonesAtOnce {
		batch := &proto.PutTombstones{}
		for n := first; n < first+tombstonesAtOnce && n <= MaxTombstones; n++ {
			busy := ImageTombstone("busy/app", numbered(n))
			busy.CreatedUnixMs = k.now().UnixMilli() + int64(n)
			batch.Tombstones = append(batch.Tombstones, busy)
		}
		noError(t, k.RestoreTombstones(ctx, batch))
	}
	count, err := k.LocalTombstoneCount()
	noError(t, err)
	if count != MaxTombstones+1 || k.isGoneForGood("busy/app", numbered(0)) || !k.isGoneForGood("busy/app", numbered(1)) || !k.isGoneForGood("quiet/app", quiet) {
		t.Errorf("there are %d tombstones, or the wrong one has gone", count)
	}
}

func TestAbandonedRestoreKeepsItsNames(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, NewestLevel), t.Context()
	noError(t, k.NoteRestore(ctx, "cluster", 7, false))
	noError(t, k.ChangeAwaited(ctx, []*proto.AwaitedName{{Kind: AwaitedRepository, Repository: "team/app"}}, nil))
	noError(t, k.AbandonRestore(ctx))
	if claim, err := k.NameClaim(ctx, "team/app"); err != nil || claim != ClaimedByTombstone {
		t.Errorf("the claim to the missing name is %d: %v", claim, err)
	}
}

func TestDeletionGivesNoUserAnUpstreamsName(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, NewestLevel), WithAccount(t.Context(), "user:sam")
	noError(t, k.ChangeSettings(ctx, func(settings *proto.Settings) { settings.SelfService = true }))
	noError(t, k.EditProject(ctx, "bitnami", func(*policy.Compiled, *proto.Project) (ProjectEdit, error) {
		return ProjectEdit{Next: &proto.Project{SelfService: true}}, nil
	}))
	k.image("bitnami/redis", "own", "1")
	taken := &proto.NameCheck{UpstreamUrl: "https://hub.example.net", Taken: true}
	noError(t, k.submit(ctx, &proto.PutNameCheck{Repository: "bitnami/redis", Check: taken}))
	noError(t, k.DeleteRepository(ctx, "bitnami/redis"))
	if claim, err := k.NameClaim(ctx, "bitnami/redis"); err != nil || claim != Unclaimed {
		t.Errorf("the claim to the deleted name is %d: %v", claim, err)
	}
}

func TestRemovalEndsAllSpellingsOfADirectorysName(t *testing.T) {
	t.Parallel()
	k, ctx := openKeeper(t, NewestLevel), t.Context()
	first, err := k.Policy(ctx)
	noError(t, err)
	rules, err := policy.Parse([]byte(`rules: [{repositories: ["pay/**"], subjects: ["user:ldap:JSMITH"], rights: [push]}]`))
	noError(t, errors.Join(err, k.PutPolicy(ctx, first.GetRevision(), rules)))
	noError(t, k.EditProject(ctx, "shop", func(*policy.Compiled, *proto.Project) (ProjectEdit, error) {
		return ProjectEdit{Next: &proto.Project{Members: []*proto.Member{{Subject: "user:ldap:Jsmith", Role: proto.Role_ROLE_OWNER}}}}, nil
	}))
	who := policy.Subject{Kind: policy.User, Name: "ldap:JSmith", IgnoresCase: true}
	_, rolesErr := k.EndMemberships(ctx, who)
	_, err = k.EndRulesOf(ctx, who)
	noError(t, errors.Join(rolesErr, err, k.RemoveOutsider(ctx, who)))
	removal, _ := k.LocalTombstone(AccountTombstone("user:ldap:jsmith"))
	if k.LocalPolicy().AnyRight(who) || removal == nil {
		t.Errorf("a namesake has rights: %t, and the tombstone is %v", k.LocalPolicy().AnyRight(who), removal)
	}
}
