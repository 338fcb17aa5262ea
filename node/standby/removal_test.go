package standby

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

func TestRescueCarriesRemovals(t *testing.T) {
	for name, before := range map[string]func(*world){"fenced": func(*world) {}, "following": (*world).followByForce, "failed back": (*world).failBack} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				ctx, old := metadata.WithAccount(w.Context(), "user:lea"), w.main.Store
				secret, reused, ofProject := w.main.Image("app", "secret"), w.main.Image("app", "reused"), w.main.Image("pay/app", "v1")
				past := w.main.Image("pay/app", "past")
				w.main.Must(old.DeleteManifest(ctx, "pay/app", past.Digest.String(), nil))
				w.main.Must(old.DeleteManifest(ctx, "tool", w.main.Image("tool", "past").Digest.String(), nil))
				w.main.Image("app", "dropped")
				w.main.Image("app", "contested")
				w.main.Image("app", "moved")
				w.main.Must(errors.Join(old.DeleteManifest(ctx, "app", secret.Digest.String(), nil), w.main.setMembers("pay"), w.main.setMembers("shop"),
					old.PutStandbyToken(ctx, &proto.StandbyToken{Name: "leaked", Sha256: make([]byte, 32)})))
				w.pair()
				var moved v1.Descriptor
				w.failOver(func() {
					moved = w.main.tagAs("app", "moved", "newer")
					w.main.Must(errors.Join(
						old.DeleteForever(ctx, "app", secret.Digest.String(), nil), old.DeleteForever(ctx, "app", reused.Digest.String(), nil),
						old.DeleteTag(ctx, "app", "dropped", nil), old.DeleteTag(ctx, "app", "contested", nil), old.DeleteStandbyToken(ctx, "leaked"),
						old.DeleteForever(ctx, "pay/app", "", nil), w.main.removeProject("pay"), w.main.removeProject("shop"), old.DeleteHistory(ctx, "tool"),
						w.second.setMembers("shop", "user:max")))
					w.second.tagAs("app", "contested", "theirs")
					w.second.tagAs("app", "again", "reused")
				})
				before(w)
				primary := w.second
				if w.main.Store.IsPrimary() {
					primary = w.main
				}
				done := w.rescue(w.main, standbys.RescueOptions{})
				w.Log(done.Records)
				w.says(done.Records, "deletion of standby token leaked rescued  user:lea")
				tag, err := primary.Store.TagRecord(ctx, "app", "moved")
				primary.Must(err)
				_, secretErr := primary.Store.LocalKeptManifest("app", secret.Digest.String())
				w.says([]bool{
					secretErr == nil, primary.has("app", "dropped"), primary.serves("pay/app", ofProject), len(primary.Store.LocalStandbyTokens()) > 1,
					primary.Store.LocalPolicy().Project("pay") != nil, tag.GetDigest() != moved.Digest.String(),
				}, "[false false false false false false]")
				w.says([]bool{primary.has("app", "contested"), primary.has("app", "again"), len(primary.members("shop")) == 1}, "[true true true]")
				w.says(done.Records, "deletion of project shop manual")
				w.says(primary.inHistory("tool"), "0")
			})
		})
	}
}

func (c *cluster) removeProject(name string) error {
	return c.Store.EditProject(context.Background(), name, func(*policy.Compiled, *proto.Project) (metadata.ProjectEdit, error) {
		return metadata.ProjectEdit{}, nil
	})
}

// A repeated push leaves nothing on the trail, and a tag that has moved on leaves nothing in the image's own past.
func TestRescueRemovesNothingThatThePrimaryHasUsed(t *testing.T) {
	run(t, func(w *world) {
		ctx := w.Context()
		tagged, untagged, passing := w.main.Image("app", "again"), w.main.Index("app"), w.main.Image("app", "passing")
		w.pair()
		w.failOver(func() {
			for _, image := range []v1.Descriptor{tagged, untagged, passing} {
				w.main.Must(w.main.Store.DeleteForever(ctx, "app", image.Digest.String(), nil))
			}
			w.second.Image("app", "again")
			w.second.Index("app")
			w.second.tagAs("app", "stable", "passing")
			w.second.tagAs("app", "stable", "next")
		})
		planned, done := w.rescue(w.main, standbys.RescueOptions{DryRun: true}), w.rescue(w.main, standbys.RescueOptions{})
		w.says([]bool{w.second.has("app", "again"), w.second.serves("app", untagged), w.second.serves("app", passing)}, "[true true true]")
		w.says(planned.Summary(), done.Summary())
	})
}

// Both sites have changed a project, and the old one has then removed it.
func TestRescueThatKeepsAProjectOpensNothing(t *testing.T) {
	run(t, func(w *world) {
		ctx, old := w.Context(), w.main.Store
		robot := func(name string) *proto.Account {
			return &proto.Account{Name: name, Kind: proto.AccountKind_ACCOUNT_KIND_ROBOT, Project: "pay"}
		}
		banned := w.main.Image("pay/app", "v1")
		ban := &proto.Ruling{Id: "ban", Ban: true, Repositories: "pay/**", Digest: banned.Digest.String(), Project: "pay", Reason: "test"}
		w.main.Must(errors.Join(w.main.setMembers("pay", "user:lea"), old.PutRuling(ctx, ban), old.PutAccount(ctx, robot("pay+old"), nil),
			old.PutAccount(ctx, &proto.Account{Name: "lea", Kind: proto.AccountKind_ACCOUNT_KIND_USER}, nil)))
		w.pair()
		w.failOver(func() {
			w.main.Must(errors.Join(old.DeleteForever(ctx, "pay/app", "", nil), w.main.removeProject("pay"), old.DeleteAccount(ctx, "lea")))
			w.second.Must(w.second.Store.PutAccount(ctx, robot("pay+new"), nil))
		})
		done := w.rescue(w.main, standbys.RescueOptions{})
		w.says(done.Records, "deletion of project pay manual")
		_, oldErr := w.second.Store.Account(ctx, "pay+old")
		_, newErr := w.second.Store.Account(ctx, "pay+new")
		w.says([]any{oldErr != nil, newErr, w.second.Store.LocalRulings().Names(banned.Digest.String()), w.second.members("pay")}, "[true <nil> true []]")
	})
}

func TestRescueRemovesEveryKindOfRule(t *testing.T) {
	run(t, func(w *world) {
		ctx, old := w.Context(), w.main.Store
		exception := &proto.Ruling{Id: "exception", Repositories: "app", Reason: "test", UntilUnixMs: time.Now().Add(time.Hour).UnixMilli()}
		w.main.Must(errors.Join(
			old.PutAccount(ctx, &proto.Account{Name: "lea", Kind: proto.AccountKind_ACCOUNT_KIND_USER}, nil), old.PutRuling(ctx, exception),
			w.main.setMembers("pay"), old.PutUpstream(ctx, &proto.Upstream{Name: "quay.io", Url: "https://quay.io"}),
			old.PutStandbyToken(ctx, &proto.StandbyToken{Name: "leaked", Sha256: make([]byte, 32)}), old.PutEdgeGroup(ctx, metadata.NewEdgeGroup("ship")),
			old.PutIssuer(ctx, &proto.Issuer{Name: "ci"}), old.PutMirror(ctx, &proto.PutMirror{Mirror: &proto.Mirror{Name: "shop"}}),
			old.PutSigner(ctx, &proto.Signer{Name: "release", Revision: 1}, 0), old.PutWebhook(ctx, &proto.PutWebhook{Webhook: &proto.Webhook{Name: "deploy"}})))
		w.pair()
		w.failOver(func() {
			w.main.Must(errors.Join(
				old.DeleteAccount(ctx, "lea"), old.DeleteRuling(ctx, exception.GetId()), w.main.removeProject("pay"), old.DeleteEmptyUpstream(ctx, "quay.io"),
				old.DeleteStandbyToken(ctx, "leaked"), old.DeleteEdgeGroup(ctx, old.LocalEdgeGroup("ship")), old.DeleteIssuer(ctx, old.LocalIssuer("ci")),
				old.DeleteMirror(ctx, old.LocalMirrors()[0]), old.DeleteSigner(ctx, old.LocalSigner("release")), old.DeleteWebhook(ctx, old.LocalWebhook("deploy"))))
		})
		var removals []*proto.StrandedRecord
		for _, kind := range metadata.SurveyedRules() {
			records, err := old.LocalStranded(kind, nil, 10)
			w.main.Must(err)
			removals = append(removals, records...)
			if len(records) == 0 && kind != kindPolicy && kind != "settings" {
				w.Errorf("the test removes none of the %s", kind)
			}
		}
		w.Log(w.rescue(w.main, standbys.RescueOptions{}).Records)
		fates, err := w.second.Store.Fates(ctx, removals)
		w.second.Must(err)
		for i, fate := range fates {
			if fate.GetExists() && removals[i].GetRemoved() {
				w.Errorf("the primary lacks the %s", describe(removals[i]))
			}
		}
	})
}

func TestCarriedRevocationHoldsNothingBack(t *testing.T) {
	run(t, func(w *world) {
		w.main.Must(w.main.setMembers("pay", "user:ann", "user:lea"))
		w.pair()
		w.failOver(func() {
			w.main.Must(w.main.setMembers("pay", "user:ann"))
			w.main.Image("pay/app", "v1")
		})
		w.says(w.rescue(w.main, standbys.RescueOptions{}).Summary(), "rescued: 3")
		w.main.Must(w.follow(w.main, "second", false))
		w.awaitEqual(w.second, w.main)
		w.says([]any{w.main.members("pay"), w.main.has("pay/app", "v1"), w.main.status().OnlyHere}, "[[user:ann] true []]")
	})
}

func TestRescueRevokesGrantsAndAddsNone(t *testing.T) {
	for name, before := range map[string]func(*world){"fenced": func(*world) {}, "following": (*world).followByForce, "failed back": (*world).failBack} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				ctx := w.Context()
				secret := func(id string) *proto.AccountSecret {
					return &proto.AccountSecret{Id: id, Sha256: []byte(strings.Repeat(id[:1], 32))}
				}
				robot := &proto.Account{
					Name: "ci", Kind: proto.AccountKind_ACCOUNT_KIND_ROBOT, Groups: []string{"builders", "admins"},
					Secrets: []*proto.AccountSecret{secret("leaked"), secret("kept")},
					Rules:   []*proto.PolicyRule{{Repositories: []string{"app", "prod"}, Rights: []string{"pull", "push"}}},
				}
				user := &proto.Account{Name: "lea", Kind: proto.AccountKind_ACCOUNT_KIND_USER, PasswordHash: []byte("old")}
				group := metadata.NewEdgeGroup("ship")
				leaked, _ := metadata.AddEdgeToken(group, "", time.Now(), time.Hour)
				kept, _ := metadata.AddEdgeToken(group, "", time.Now(), time.Hour)
				old := w.main.Store
				w.main.Must(errors.Join(old.PutAccount(ctx, robot, nil), old.PutAccount(ctx, user, nil), old.PutEdgeGroup(ctx, group),
					w.main.setMembers("pay", "user:ann", "user:lea", "user:max"), w.main.setMembers("shop", "user:ann", "user:lea")))
				w.pair()
				w.failOver(func() {
					_, robotErr := old.ChangeAccount(ctx, "ci", func(a *proto.Account) error {
						a.Groups, a.Secrets = a.GetGroups()[:1], []*proto.AccountSecret{secret("kept"), secret("new")}
						a.Rules = []*proto.PolicyRule{{Repositories: []string{"app"}, Rights: []string{"pull", "push", "delete"}}}
						return nil
					})
					_, userErr := old.ChangeAccount(ctx, "lea", func(a *proto.Account) error {
						a.PasswordHash, a.Disabled = []byte("new"), true
						return nil
					})
					groupErr := old.EditEdgeGroup(ctx, "ship", func(g *proto.EdgeGroup) error {
						metadata.AddEdgeRemoval(g, "stolen", g.GetLastToken(), time.Now())
						g.Tokens = g.GetTokens()[1:]
						return nil
					})
					projectErr := old.EditProject(ctx, "pay", func(_ *policy.Compiled, p *proto.Project) (metadata.ProjectEdit, error) {
						p.Members[1].Role, p.Members[2].Subject = proto.Role_ROLE_READER, "user:tom"
						return metadata.ProjectEdit{Next: p}, nil
					})
					w.main.Must(errors.Join(robotErr, userErr, groupErr, projectErr, w.main.setMembers("shop", "user:ann")))
					time.Sleep(time.Second)
					w.second.Must(w.second.setMembers("shop", "user:ann", "user:lea", "user:max"))
				})
				before(w)
				primary := w.second
				if old.IsPrimary() {
					primary = w.main
				}
				planned := w.rescue(w.main, standbys.RescueOptions{DryRun: true})
				w.says(primary.members("pay"), "[user:ann user:lea user:max]")
				done := w.rescue(w.main, standbys.RescueOptions{})
				if !slices.Equal(planned.Records, done.Records) {
					w.Errorf("planned %v, done %v", planned.Records, done.Records)
				}
				w.says(done.Records, "manual revokes secret leaked, group admins, pull in prod, push in prod;")
				w.says(done.Records, "(which leaves no password or secret: set a new one)")
				w.says(done.Records, "change of edge group ship rescued revokes edge stolen, token 1")
				w.says(done.Records, "NOT revoked, since the primary may have changed it too: revoke there what it should not grant of user:lea as reader")
				robot, robotErr := primary.Store.Account(ctx, "ci")
				user, userErr := primary.Store.Account(ctx, "lea")
				project, projectErr := primary.Store.LocalProject("pay")
				primary.Must(errors.Join(robotErr, userErr, projectErr))
				rule := robot.GetRules()[0]
				w.says([]any{len(robot.GetSecrets()), robot.GetSecrets()[0].GetId(), robot.GetGroups(), rule.GetRepositories(), rule.GetRights()},
					"[1 kept [builders] [app] [pull push]]")
				w.says([]any{user.GetDisabled(), len(user.GetPasswordHash())}, "[true 0]")
				w.says([]any{primary.members("pay"), project.GetMembers()[1].GetRole()}, "[[user:ann user:lea] ROLE_READER]")
				w.says(primary.members("shop"), "[user:ann user:lea user:max]")
				ofLeaked, _ := primary.Store.LocalEdgeToken(leaked)
				ofKept, _ := primary.Store.LocalEdgeToken(kept)
				w.says([]bool{ofLeaked == nil, ofKept != nil, metadata.IsEdgeRemoved(ofKept, "stolen", 2)}, "[true true true]")
			})
		})
	}
}
