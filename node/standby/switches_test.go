package standby

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/proto"
)

// These rescues come late: the roles were switched again after the failover.

// pairWithUser gives both sites the user and the tag that write changes.
func (w *world) pairWithUser() {
	w.Helper()
	w.main.Must(w.main.Store.PutAccount(w.Context(), &proto.Account{Name: "lea", Kind: proto.AccountKind_ACCOUNT_KIND_USER}, nil))
	w.main.write("old")
	w.pair()
}

// write sets a password, moves a tag, and lets a second pass.
func (c *cluster) write(value string) {
	_, err := c.Store.ChangeAccount(context.Background(), "lea", func(a *proto.Account) error {
		a.PasswordHash = []byte(value)
		return nil
	})
	c.Must(err)
	c.tagAs("app", "stable", value)
	time.Sleep(time.Second)
}

func (c *cluster) written() (password, digest string) {
	user, userErr := c.Store.Account(context.Background(), "lea")
	tag, tagErr := c.Store.TagRecord(context.Background(), "app", "stable")
	c.Must(errors.Join(userErr, tagErr))
	return string(user.GetPasswordHash()), tag.GetDigest()
}

// forceBack promotes the first site, and waits until the second one has listed what only it has.
func (w *world) forceBack() {
	w.Helper()
	w.main.Must(w.main.site.promote(w.Context(), true))
	w.within(time.Minute, "the second site has compared", func() bool { return !w.second.Store.IsPrimary() && !w.second.status().Uncompared })
}

// switchBackAndForth leaves the second site with the first one's stranded changes on its trail, behind its own.
func (w *world) switchBackAndForth() {
	w.Helper()
	w.followByForce()
	w.forceBack()
	w.second.Must(w.follow(w.second, "main", true))
	w.awaitEqual(w.main, w.second)
	w.second.Must(w.second.site.promote(w.Context(), false))
	w.awaitEqual(w.second, w.main)
}

// loseState replaces the first site by one that lacks its last write, and lets that follow the promoted standby.
func (w *world) loseState(id string) *cluster {
	w.Helper()
	w.main.write("kept")
	w.awaitEqual(w.main, w.second)
	w.main.stop()
	anew := w.start("main", id)
	anew.Must(anew.Store.PutStandbyToken(w.Context(), w.second.Store.LocalStandbyTokens()[0]))
	anew.Must(anew.Store.PutAccount(w.Context(), &proto.Account{Name: "lea", Kind: proto.AccountKind_ACCOUNT_KIND_USER}, nil))
	anew.write("stranded")
	w.second.Must(w.second.site.promote(w.Context(), true))
	w.within(time.Minute, "a site of the same family is fenced", func() bool { return !anew.Store.IsPrimary() || id != "main" })
	anew.Must(w.follow(anew, "second", true))
	w.awaitEqual(w.second, anew)
	return anew
}

func TestLateRescueKeepsWhatTheSiteHasNotSeen(t *testing.T) {
	for name, part := range map[string]func(*world) (stranded, primary *cluster){
		"the primary wrote first": func(w *world) (_, _ *cluster) {
			w.failOver(func() {
				w.second.write("kept")
				w.main.write("stranded")
			})
			w.switchBackAndForth()
			return w.main, w.second
		},
		"the primary wrote last": func(w *world) (_, _ *cluster) {
			w.failOver(func() {
				w.main.write("stranded")
				w.second.write("kept")
			})
			w.switchBackAndForth()
			return w.main, w.second
		},
		"the fenced site is promoted": func(w *world) (_, _ *cluster) {
			w.failOver(func() {
				w.main.write("kept")
				w.second.write("stranded")
			})
			w.forceBack()
			return w.second, w.main
		},
		"a third site has taken over": func(w *world) (_, _ *cluster) {
			third := w.start("third", "third")
			w.cuts.Store(linkOf("main", "second"), true)
			w.cuts.Store(linkOf("main", "third"), true)
			w.second.Must(w.second.site.promote(w.Context(), true))
			w.second.write("kept")
			w.main.write("stranded")
			third.Must(w.follow(third, "second", false))
			w.awaitEqual(w.second, third)
			third.Must(third.site.promote(w.Context(), false))
			w.awaitEqual(third, w.second)
			w.cuts.Clear()
			w.main.Must(w.follow(w.main, "third", true))
			w.awaitEqual(third, w.main)
			return w.main, third
		},
		"two sites were promoted in one epoch": func(w *world) (_, _ *cluster) {
			third := w.start("third", "third")
			third.Must(w.follow(third, "main", false))
			w.awaitEqual(w.main, third)
			w.cuts.Store(linkOf("second", "main"), true)
			w.cuts.Store(linkOf("second", "third"), true)
			w.second.Must(w.second.site.promote(w.Context(), true))
			third.Must(third.site.promote(w.Context(), false))
			third.write("kept")
			w.second.write("stranded")
			w.awaitEqual(third, w.main)
			w.main.Must(w.main.site.promote(w.Context(), false))
			w.awaitEqual(w.main, third)
			w.cuts.Clear()
			w.within(time.Minute, "the second site is fenced", func() bool { return !w.second.Store.IsPrimary() })
			return w.second, w.main
		},
		"the site was wiped":       func(w *world) (_, _ *cluster) { return w.loseState("other"), w.second },
		"the site was rolled back": func(w *world) (_, _ *cluster) { return w.loseState("main"), w.second },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(w *world) {
				w.pairWithUser()
				stranded, primary := part(w)
				_, kept := primary.written()
				w.says(w.rescue(stranded, standbys.RescueOptions{}).Records, "NOT revoked")
				if password, digest := primary.written(); password != "kept" || digest != kept {
					w.Errorf("the primary has the password %q, and its tag has moved: %t", password, digest != kept)
				}
			})
		})
	}
}

func TestLateRescueRepeatsWhatOnlyTheSiteHasChanged(t *testing.T) {
	run(t, func(w *world) {
		w.pairWithUser()
		var moved string
		w.failOver(func() {
			w.main.write("stranded")
			_, moved = w.main.written()
		})
		w.switchBackAndForth()
		w.rescue(w.main, standbys.RescueOptions{})
		if password, digest := w.second.written(); password != "" || digest != moved {
			w.Errorf("the primary has the password %q, and its tag has moved: %t", password, digest == moved)
		}
	})
}

// An image index leaves nothing in the past of its parts.
func TestLateRescueKeepsAPartOfThePrimarysIndex(t *testing.T) {
	run(t, func(w *world) {
		part := w.main.Index("app")
		w.pair()
		w.failOver(func() {
			w.second.Index("app", part)
			time.Sleep(time.Second)
			w.main.Must(w.main.Store.DeleteForever(w.Context(), "app", part.Digest.String(), nil))
		})
		w.switchBackAndForth()
		w.says(w.rescue(w.main, standbys.RescueOptions{}).Records, "not removed, since the primary may have changed or used it")
		w.says(w.second.serves("app", part), "true")
	})
}

// A repeated push leaves nothing on the trail, and the fenced site never saw the deletion.
func TestRescueKeepsWhatAPromotedFencedSiteHasPushedAgain(t *testing.T) {
	run(t, func(w *world) {
		image := w.main.Image("app", "v1")
		w.pair()
		w.failOver(func() {
			w.main.Image("app", "v1")
			time.Sleep(time.Second)
			w.second.Must(w.second.Store.DeleteForever(w.Context(), "app", image.Digest.String(), nil))
		})
		w.forceBack()
		w.says(w.rescue(w.second, standbys.RescueOptions{}).Records, "not removed, since the primary may have changed or used it")
		w.says(w.main.has("app", "v1"), "true")
	})
}
