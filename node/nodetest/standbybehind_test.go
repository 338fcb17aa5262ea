package nodetest

import (
	"bytes"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/backup"
	atoll "github.com/atollregistry/atoll/proto"
)

const mutePartnerToken = "token-of-a-mute-partner"

// takeRole gives a cluster a role, with a partner from which it gets nothing.
func takeRole(t *testing.T, m *Member, role atoll.SiteRole) {
	mute := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(mute.Close)
	store := m.running().Metadata()
	site := &atoll.Site{Revision: store.LocalSite().GetRevision(), Role: role, Partner: &atoll.SitePartner{Url: mute.URL, Token: mutePartnerToken}}
	mustSucceed(t, store.PutSite(t.Context(), &atoll.PutSite{Site: site}))
}

func TestSiteThatIsBehindServesNoStranger(t *testing.T) {
	t.Parallel()
	m := Start(t, 1).Members[0]
	hub := m.addUpstream(t, "docker.io", "1h", registrytest.Options{})
	base := hub.Image("library/base", "v1", Bytes(1, 100))
	hub.Image("team/app", "v1", Bytes(2, 100))
	hub.pull("/v2/library/base", "v1", base)

	takeRole(t, m, atoll.SiteRole_SITE_ROLE_FENCED)
	hub.want(503, "GET /v2/team/app/manifests/v1", "this site is fenced", "Retry-After")
	hub.pull("/v2/library/base", "v1", base)

	takeRole(t, m, atoll.SiteRole_SITE_ROLE_STANDBY)
	hub.want(503, "GET /v2/team/app/manifests/v1", "this standby is incomplete")
	hub.want(404, "HEAD /v2/team/app/manifests/v1")
	hub.want(503, "GET /v2/library/base/manifests/v1")
	hub.wantRequests("team/", 0)
	hub.want(200, "GET team/app/manifests/v1")
	hub.want(200, "GET /v2/team/app/manifests/v1?ns=docker.io")

	takeRole(t, m, atoll.SiteRole_SITE_ROLE_PRIMARY)
	hub.want(200, "GET /v2/team/app/manifests/v1")
}

func TestBackupOfAnIncompleteStandby(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), Start(t, 1)
	m, n := c.Members[0], newNights(t, c)
	says := func(what string, faults []string) {
		t.Helper()
		if !strings.Contains(fmt.Sprint(faults), "the backup is incomplete") {
			t.Errorf("%s has the faults %q", what, faults)
		}
	}
	n.pass("", "good")
	takeRole(t, m, atoll.SiteRole_SITE_ROLE_STANDBY)
	n.pass("is incomplete", "partial good")
	n.pass("is incomplete", "partial good")
	made, err := n.location().Backup(ctx, m.Config.Home(), true, false)
	n.must(err)
	says("a backup by hand", made.Faults)
	if all, err := n.location().List(ctx); err != nil || !all[0].Incomplete || !all[1].Incomplete || !all[2].Current {
		t.Errorf("the list is %+v, %v", all, err)
	}

	renamed := backup.Location{Path: n.cfg.To + "/renamed"}
	n.must(os.Rename(n.state(0), renamed.Path))
	if content, err := os.ReadFile(renamed.Path); err != nil || bytes.Contains(content, []byte(mutePartnerToken)) {
		t.Errorf("the backup has the standby's token, or can't be read: %v", err)
	}
	checked, err := renamed.Check(ctx)
	n.must(err)
	says("the check", checked.Faults)
	next := Start(t, 1).Members[0]
	restored, err := renamed.Restore(ctx, next.Config.Home(), backup.RestoreOptions{})
	n.must(err)
	says("the restore", restored.Faults)
	if store := next.running().Metadata(); store.UnfinishedRestore() == nil || !store.IsPrimary() {
		t.Error("the restored cluster is not a primary with an unfinished restore")
	}

	takeRole(t, m, atoll.SiteRole_SITE_ROLE_PRIMARY)
	n.pass("", "good")
}
