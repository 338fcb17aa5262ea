package standby

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/proto"
)

// failOver promotes the second site by force. The first returns and is fenced, once both have done something on their own.
func (w *world) failOver(apart func()) {
	w.Helper()
	w.hosts.Delete("main")
	w.second.Must(w.second.site.promote(w.Context(), true))
	time.Sleep(time.Second)
	apart()
	w.hosts.Store("main", w.main)
	w.within(time.Minute, "the old primary has compared", func() bool { return !w.main.Store.IsPrimary() && !w.main.status().Uncompared })
}

func (w *world) followByForce() {
	w.Helper()
	w.main.Must(w.follow(w.main, "second", true))
	w.awaitEqual(w.second, w.main)
}

func (w *world) failBack() {
	w.Helper()
	w.followByForce()
	w.main.Must(w.main.site.promote(w.Context(), false))
	w.awaitEqual(w.main, w.second)
}

func (w *world) rescue(c *cluster, options standbys.RescueOptions) standbys.RescueReport {
	w.Helper()
	report, err := c.site.rescue(w.Context(), options)
	c.Must(err)
	return report
}

// setMembers creates a private project, or replaces its members.
func (c *cluster) setMembers(name string, subjects ...string) error {
	return c.Store.EditProject(context.Background(), name, func(_ *policy.Compiled, current *proto.Project) (metadata.ProjectEdit, error) {
		next := &proto.Project{Name: name, Revision: current.GetRevision()}
		for _, subject := range subjects {
			next.Members = append(next.Members, &proto.Member{Subject: subject, Role: proto.Role_ROLE_OWNER})
		}
		return metadata.ProjectEdit{Next: next}, nil
	})
}

func (c *cluster) members(name string) (subjects []string) {
	project, err := c.Store.LocalProject(name)
	c.Must(err)
	for _, member := range project.GetMembers() {
		subjects = append(subjects, member.GetSubject())
	}
	return subjects
}

func (c *cluster) tagAs(repository, tag, layer string) v1.Descriptor {
	return c.Manifest(repository, v1.Manifest{Layers: []v1.Descriptor{c.Blob(repository, v1.MediaTypeImageLayer, layer)}}, tag)
}

func (c *cluster) serves(repository string, image v1.Descriptor) bool {
	_, err := c.Store.Manifest(context.Background(), repository, image.Digest.String())
	return err == nil
}

func TestRescueKeepsTheJobsOfABuildWithTheirRelease(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		var release v1.Descriptor
		w.failOver(func() {
			var platforms []v1.Descriptor
			for _, name := range []string{"amd64", "arm64", "ppc64le", "riscv64", "s390x"} {
				platforms = append(platforms, w.main.Image("app", name))
				time.Sleep(time.Second) // The last job and the release come in the same millisecond.
				w.main.Index("app", platforms[len(platforms)-1])
			}
			release = w.main.Index("app", platforms...)
		})
		w.rescue(w.main, standbys.RescueOptions{})
		time.Sleep(2 * time.Hour)
		query := metadata.DeletionQuery{Repository: "app", References: []string{release.Digest.String()}, Patterns: []string{"*"}, Forever: true}
		plan, err := w.second.Store.PlanDeletion(w.Context(), query)
		w.second.Must(err)
		if len(plan.Spared) > 0 || len(plan.Manifests) != 11 {
			t.Errorf("%d manifests go with the release, want 11, and these stay: %v", len(plan.Manifests), plan.Spared)
		}
	})
}

func TestRescueBringsImagesWithTheirRestrictions(t *testing.T) {
	for name, before := range map[string]func(*world){"fenced": func(*world) {}, "following": (*world).followByForce, "failed back": (*world).failBack} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				w.main.Image("app", "old")
				w.pair()
				var banned, index, large, ours, theirs v1.Descriptor
				w.failOver(func() {
					w.main.Must(w.main.setMembers("pay", "user:lea"))
					banned = w.main.Image("pay/app", "bad")
					w.main.Ban(banned)
					index = w.main.Index("app", w.main.Image("app", "part"))
					large = w.main.Manifest("app", v1.Manifest{Annotations: map[string]string{"a": strings.Repeat("x", metadata.MaxInlineManifest)}})
					w.main.tagAs("app", "renamed", "old")
					ours, theirs = w.main.tagAs("app", "stable", "ours"), w.second.tagAs("app", "stable", "theirs")
				})
				w.says(w.follow(w.main, "second", false), "atoll standby rescue")
				before(w)
				primary := w.second
				if w.main.Store.IsPrimary() {
					primary = w.main
					_, err := w.main.Store.RestoreTag(w.Context(), metadata.TagRestore{Repository: "pay/app", Digest: banned.Digest.String()})
					w.says(err, "had a ban")
				}
				planned := w.rescue(w.main, standbys.RescueOptions{DryRun: true})
				w.says(primary.has("app", "renamed"), "false")
				done := w.rescue(w.main, standbys.RescueOptions{})
				w.says(planned.Summary(), done.Summary())
				w.says(done.Records, "conflict the primary's tag stays at "+theirs.Digest.String())
				w.says([]bool{
					primary.has("app", "renamed"), primary.has("pay/app", "bad"), primary.serves("app", index), primary.serves("app", large),
					primary.serves("app", ours), primary.Store.LocalPolicy().InPrivateProject("pay/app"),
					primary.Store.LocalRulings().Names(banned.Digest.String()),
				}, "[true true true true true true true]")
				if status := w.main.status(); status.AwaitsRescue || status.OnlyHereCount != 2 {
					w.Errorf("more than the conflict and the members is left: %+v", status)
				}
				if primary == w.second {
					w.second.Must(w.second.setMembers("pay", "user:lea"))
					w.main.Must(w.follow(w.main, "second", false))
				}
			})
		})
	}
}

// The image has arrived and is deleted at once, while the offer of its tag is on its way.
func TestLateOfferUndoesNoDeletion(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		var image v1.Descriptor
		w.failOver(func() { image = w.main.Image("app", "secret") })
		tags, tagsErr := w.main.Store.LocalStranded(kindTags, nil, 1)
		manifest, manifestErr := w.main.Store.LocalKeptManifest("app", image.Digest.String())
		w.rescue(w.main, standbys.RescueOptions{})
		w.second.Must(errors.Join(tagsErr, manifestErr, w.second.Store.DeleteManifest(w.Context(), "app", image.Digest.String(), nil)))
		_, err := ownReceiver{w.second.site}.takeManifest(w.Context(), &proto.RescueOffer{Record: tags[0], Manifest: manifest})
		w.says(err, "has just deleted it")
		w.says(w.second.Store.PutManifest(w.Context(), &proto.PutManifest{Repository: "app", Manifest: manifest, MustBeKnown: true}), "manifest unknown")
		w.says(w.second.serves("app", image), "false")
	})
}

func TestRescueThatIsCutOffGoesOn(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		w.failOver(func() {
			for i := range 10 {
				w.main.Image("app", fmt.Sprint("v", i))
			}
		})
		w.followByForce()
		w.says(w.second.problems(), "run 'atoll standby rescue' there")
		cuts := 0
		for ; w.main.status().AwaitsRescue && cuts < 50; cuts++ {
			brief, cancel := context.WithTimeout(w.Context(), 950*time.Millisecond)
			_, _ = w.main.site.rescue(brief, standbys.RescueOptions{}) // The status tells.
			cancel()
			w.newLeader(w.main)
		}
		if tags, _, _ := w.second.Store.Tags(w.Context(), "app", "", 100); len(tags) != 10 || cuts < 3 {
			w.Errorf("after %d cuts the primary has %v", cuts, tags)
		}
	})
}

func TestStrandedImageOutlastsHistory(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		w.failOver(func() {
			w.main.Image("app", "late")
			w.main.Image("scratch", "late")
			w.main.Image("leak", "late")
			w.main.Image("past", "late")
		})
		w.failBack()
		w.second.stop()
		w.main.stop()
		time.Sleep(48 * time.Hour)
		_, err := w.main.Store.ExpireAll(w.Context())
		w.main.Must(err)
		_, err = w.main.Store.GiveWay(w.Context(), "**", math.MaxUint64)
		w.main.Must(err)
		w.main.SetPolicy("quotas: [{repositories: [app], bytes: 1KiB}]")
		w.says(w.main.Write(w.Context(), w.main.Store, "app", digest.FromBytes(make([]byte, 1000)).String(), strings.NewReader(strings.Repeat("\x00", 1000))), "quota")
		w.main.Must(w.main.Store.DeleteForever(w.Context(), "leak", "", nil))
		_, err = w.main.Store.GiveWay(w.Context(), "past", math.MaxUint64)
		w.main.Must(err)
		w.says(w.rescue(w.main, standbys.RescueOptions{Repositories: "scratch", Discard: true}).Summary(), "discarded: 2")
		w.says(w.rescue(w.main, standbys.RescueOptions{}).Summary(), "rescued: 2, discarded: 4")
		w.says([]any{w.main.has("app", "late"), w.main.inHistory("scratch"), w.main.inHistory("leak")}, "[true 0 0]")
	})
}

func TestWhatThePromotedSiteDeletesStaysDeleted(t *testing.T) {
	run(t, func(w *world) {
		w.main.Must(w.main.setMembers("gone", "user:lea"))
		w.main.Must(w.main.setMembers("late", "user:lea"))
		leak := w.main.Image("gone/app", "leak")
		w.pair()
		w.failOver(func() {
			w.second.Must(w.second.Store.DeleteForever(w.Context(), "gone/app", "", nil))
			for _, name := range []string{"gone", "late"} {
				w.second.Must(w.second.Store.EditProject(w.Context(), name, func(*policy.Compiled, *proto.Project) (metadata.ProjectEdit, error) {
					return metadata.ProjectEdit{}, nil
				}))
			}
			time.Sleep(time.Second)
			w.main.tagAs("gone/app", "again", "leak")
			w.main.Image("late/app", "v1")
		})
		w.says(w.rescue(w.main, standbys.RescueOptions{Force: true}).Records, "has removed, opened or replaced its project")
		w.says(w.main.status().OnlyHere, "change of tag gone/app:again")
		w.failBack()
		for _, c := range []*cluster{w.main, w.second} {
			rules := c.Store.LocalPolicy()
			w.says([]any{c.serves("gone/app", leak), c.inHistory("gone/app"), rules.InPrivateProject("gone")}, "[false 0 false]")
			w.says([]any{c.inHistory("late/app"), rules.InPrivateProject("late"), c.members("late")}, "[1 true []]")
		}
	})
}

func TestRescueUndoesNoDeletionNearAnImage(t *testing.T) {
	run(t, func(w *world) {
		part := w.main.Image("app", "part")
		w.main.Image("app", "stable")
		w.main.Image("whole", "v1")
		w.main.Must(w.main.Store.DeleteManifest(w.Context(), "past", w.main.Image("past", "v1").Digest.String(), nil))
		w.pair()
		var index v1.Descriptor
		w.failOver(func() {
			index = w.main.Index("app", part)
			w.main.tagAs("app", "stable", "next")
			w.main.Image("whole", "v2")
			time.Sleep(time.Second)
			w.second.Must(w.second.Store.DeleteManifest(w.Context(), "app", part.Digest.String(), nil))
			w.second.Must(w.second.Store.DeleteTag(w.Context(), "app", "stable", nil))
			w.second.Must(w.second.Store.DeleteForever(w.Context(), "whole", "", nil))
			_, err := w.second.Store.GiveWay(w.Context(), "past", math.MaxUint64)
			w.second.Must(err)
		})
		w.followByForce()
		records := w.rescue(w.main, standbys.RescueOptions{Force: true}).Records
		w.says(records, "refused the primary has deleted its part")
		w.says(records, "conflict the primary has deleted the tag")
		w.says([]any{w.second.serves("app", part), w.second.has("app", "stable"), w.second.has("whole", "v2"), w.main.inHistory("past")}, "[false false false 0]")
		w.rescue(w.main, standbys.RescueOptions{Force: true, Repositories: "app"})
		w.says(w.second.serves("app", index), "true")
	})
}

func TestPushAfterBothSitesHaveDeletedStays(t *testing.T) {
	run(t, func(w *world) {
		image := w.main.Image("app", "v1").Digest.String()
		w.pair()
		w.failOver(func() {
			w.main.Must(w.main.Store.DeleteForever(w.Context(), "app", image, nil))
			time.Sleep(time.Second)
			w.second.Must(w.second.Store.DeleteForever(w.Context(), "app", image, nil))
			time.Sleep(time.Second)
			w.main.Image("app", "v1")
		})
		w.failBack()
		w.says(w.rescue(w.main, standbys.RescueOptions{}).Summary(), "rescued: 2")
	})
}

func TestImageThatCameBackIsNotTakenForDeleted(t *testing.T) {
	run(t, func(w *world) {
		back, deleted := w.main.Image("app", "back"), w.main.Image("app", "deleted")
		w.main.Must(w.main.Store.DeleteManifest(w.Context(), "app", back.Digest.String(), nil))
		w.pair()
		w.failOver(func() {
			_, err := w.main.Store.RestoreTag(w.Context(), metadata.TagRestore{Repository: "app", Tag: "back"})
			w.main.Must(err)
			w.main.Must(w.main.Store.DeleteForever(w.Context(), "app", deleted.Digest.String(), nil))
			w.main.SetPolicy("")
		})
		w.says(w.main.status().OnlyHere, "deletion of image app@"+deleted.Digest.String()+" for good")
		w.followByForce()
		w.says(w.rescue(w.main, standbys.RescueOptions{}).Records, "lacks what may restrict it (change of the policy)")
		w.rescue(w.main, standbys.RescueOptions{Force: true})
		w.says(w.second.has("app", "back"), "true")
	})
}

func TestTrailThatRanAheadHidesNothing(t *testing.T) {
	run(t, func(w *world) {
		w.held.Store(digest.FromString("v1").String(), true)
		w.main.Image("app", "v1")
		w.second.Must(w.follow(w.second, "main", false))
		time.Sleep(time.Minute)
		warnings, err := w.second.site.warnOfPromotion(w.Context(), standbys.Promotion{Force: true, DryRun: true})
		w.second.Must(err)
		w.says(warnings, "still answers")
		w.says(warnings, "first copy is not finished")
		w.failOver(func() {})
		w.says(w.follow(w.main, "second", false), "tag app:v1@")
		w.says(w.second.Store.UnfinishedRestore().GetClusterId(), "main")
		if reports := w.second.Store.LocalStandbyReports(); len(reports) > 0 || !w.main.has("app", "v1") {
			w.Errorf("the comparison has changed a site: %v", reports)
		}
	})
}

func TestForcedPromotionPauses(t *testing.T) {
	run(t, func(w *world) {
		w.main.Must(w.main.Store.PutMirror(w.Context(), &proto.PutMirror{Mirror: &proto.Mirror{Name: "shop"}}))
		w.main.Must(w.main.Store.PutWebhook(w.Context(), &proto.PutWebhook{Webhook: &proto.Webhook{Name: "deploy"}}))
		w.pair()
		w.failOver(func() {})
		store := w.second.Store
		w.says([]bool{store.LocalMirrors()[0].GetPaused(), store.LocalWebhooks()[0].GetPaused(), store.LocalSettings().GetRetentionPaused()}, "[true true true]")
		w.main.Must(w.follow(w.main, "second", false))
	})
}

func TestForgottenPrimaryIsStillFenced(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		w.failOver(func() {
			w.second.Must(w.second.site.removeToken(w.Context(), w.second.status().UnfencedCluster))
			if status := w.second.status(); status.Unfenced != "" || len(status.LeftBehind) > 0 {
				w.Errorf("the status still has it: %+v", status)
			}
		})
	})
}

func TestStatusKnowsAllSites(t *testing.T) {
	run(t, func(w *world) {
		w.pair()
		for _, id := range []string{"third", "rebuilt"} {
			third := w.start("third", id)
			third.Must(w.follow(third, "main", false))
			w.awaitEqual(w.main, third)
			third.stop()
		}
		w.says(len(w.main.status().Standbys), "2")
		w.second.Must(w.second.site.promote(w.Context(), false))
		time.Sleep(2 * metadata.StandbyAwayAfter)
		w.says(w.second.status().LeftBehind, "[{pair rebuilt https://third}]")
		w.says(w.second.problems(), "https://third (token pair) does not follow")
		w.second.Must(w.second.site.removeToken(w.Context(), "rebuilt"))
		w.says(w.second.problems(), "[]")
	})
}
