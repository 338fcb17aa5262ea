package nodetest

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// requireLogins restarts a cluster with logins.
func requireLogins(c *Cluster) {
	for _, m := range c.Members {
		m.Stop()
		m.Config.Auth.Enabled = true
		m.Start()
		m.WaitReady()
	}
}

// addRestrictedImages adds a private and a banned image. It returns the logins of a member, an outsider, a removed robot and nobody.
func addRestrictedImages(t *testing.T, c *Cluster) (logins []*url.Userinfo) {
	m, store, ctx := c.Members[0], c.Members[0].running().Metadata(), t.Context()
	for _, name := range []string{"member", "outsider", "removed"} {
		created, err := m.Call(ctx, access.CreateAccount,
			api.WithBody(access.NewAccount{Name: name, Kind: access.KindRobot}))
		mustSucceed(t, err)
		logins = append(logins, url.UserPassword(name, string(created.Secret)))
	}
	members := []*atoll.Member{{Subject: "robot:member", Role: atoll.Role_ROLE_DEVELOPER}, {Subject: "robot:removed", Role: atoll.Role_ROLE_DEVELOPER}}
	mustSucceed(t, store.RestoreProject(metadata.FromBackup(ctx), &atoll.Project{Name: "payroll", Visibility: atoll.Visibility_VISIBILITY_PRIVATE, Members: members}))
	_, err := c.PushImage("payroll/app", "good", [][]byte{Bytes(71, 1<<20)}, m)
	mustSucceed(t, err)
	bad, err := c.PushImage("payroll/app", "bad", [][]byte{Bytes(72, 100)}, m)
	mustSucceed(t, err)
	mustSucceed(t, store.PutRuling(ctx, &atoll.Ruling{Id: "backdoor", Ban: true, Repositories: "**", Digest: bad, Reason: "it has a back door"}))
	mustSucceed(t, store.DeleteAccount(ctx, "removed"))
	return append(logins, nil)
}

// answersOf returns the status and the digest that each login gets for each path.
func answersOf(t *testing.T, m *Member, logins []*url.Userinfo, paths []string) (answers []string) {
	for _, m.User = range logins {
		for _, path := range paths {
			response, _, err := m.Do(http.MethodGet, path, nil, nil)
			mustSucceed(t, err)
			answers = append(answers, fmt.Sprintln(m.User.Username(), path, response.StatusCode, response.Header.Get("Docker-Content-Digest")))
			if m.User != nil && response.StatusCode == http.StatusUnauthorized && m.User.Username() == "removed" {
				break // Further failed logins would be throttled.
			}
		}
	}
	return answers
}

func TestEveryBucketIsFollowed(t *testing.T) {
	needtest.Slow(t, "copies a thousand tags")
	t.Parallel()
	ctx, main := t.Context(), StartWithTokens(t, 1, func(*Member) {})
	second := Start(t, 3, func(cfg *settings.Config) { cfg.Auth.Enabled = true })
	fillImages(t, main)
	logins := addRestrictedImages(t, main)
	fillTheRest(t, main)
	requireLogins(main)
	before := recordsOf(t, main)

	atMain, atSecond := remote.Sender(main.Members[0].Config.Home()), remote.Sender(second.Members[0].Config.Home())
	token, err := standbys.AddToken.Call(ctx, atMain, struct{ Body standbys.NewStandbyToken }{})
	mustSucceed(t, err)
	_, err = standbys.Follow.Call(ctx, atSecond, struct{ Body standbys.PrimaryToFollow }{standbys.PrimaryToFollow{URL: main.Members[0].URL(), Token: token.Token}})
	mustSucceed(t, err)
	second.Eventually(3*time.Minute, "the first copy is complete", func() error {
		status, err := standbys.GetStatus.Call(ctx, atSecond, api.None{})
		if err == nil && status.Standbys[0].State != standbys.Following {
			return fmt.Errorf("%+v", status)
		}
		return err
	})
	imported := []*url.Userinfo{url.UserPassword("moved-user", "password"), url.UserPassword("moved-robot", "password")}
	for _, answer := range answersOf(t, second.Members[1], imported, []string{"/v2/"}) {
		if !strings.Contains(answer, " 200 ") {
			t.Errorf("the standby refuses an imported hash: %s", answer)
		}
	}
	if !second.Members[1].running().Metadata().LocalSettings().GetStaleAsAnonymous() {
		t.Error("the standby lacks auth.stale-as-anonymous")
	}
	unchanged := recordsOf(t, main) // Work in the background changes some.
	_, err = standbys.Promote.Call(ctx, atSecond, struct{ Body standbys.Promotion }{standbys.Promotion{Force: true}})
	mustSucceed(t, err)

	after := recordsOf(t, second)
	for name, records := range before {
		for record := range records {
			isOwn := name == "cluster/settings" || name == "cluster/outages" || strings.HasPrefix(name, "stranded") ||
				name == "blobs" && !strings.Contains(record, "references") ||
				name == "changes" && (strings.Contains(record, "STANDBY_TOKEN") || strings.Contains(record, "FROZEN") || strings.Contains(record, "IMAGE_BROKEN"))
			if recordKinds[name].Backup.Mode != metadata.NotRestored && unchanged[name][record] && !after[name][record] && !isOwn {
				t.Errorf("%s lacks %s; it has %.600s", name, record, fmt.Sprint(slices.Sorted(maps.Keys(after[name]))))
				break
			}
		}
	}
	paths := []string{"/v2/payroll/app/manifests/good", "/v2/payroll/app/manifests/bad"}
	for _, acked := range main.Acked() {
		paths = append(paths, "/v2/"+acked.Repository+"/manifests/"+acked.Digest, "/v2/"+acked.Repository+"/blobs/"+acked.Digest)
	}
	want, got := answersOf(t, main.Members[0], logins, paths), answersOf(t, second.Members[1], logins, paths)
	if !slices.Equal(got, want) || !strings.Contains(got[0], " 200 ") || !strings.Contains(got[1], " 403 ") {
		t.Errorf("the promoted site answers\n%s\nand the primary\n%s", got, want)
	}
}
