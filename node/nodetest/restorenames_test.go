package nodetest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/proto"
)

func (m *Member) wantAnswer(status int, method, path string) {
	m.cluster.t.Helper()
	if _, _, err := m.expect(status, method, path, nil); err != nil {
		m.cluster.t.Error(err)
	}
}

// backUpAndHide makes a backup, and takes one layer out of it. It returns where that has been.
func (m *Member) backUpAndHide(layer []byte) (dir, file string) {
	dir = m.cluster.t.TempDir()
	_, err := backupAt(dir).Backup(context.Background(), m.Config.Home(), true, false)
	hex := strings.TrimPrefix(Digest(layer), "sha256:")
	file = filepath.Join(dir, "blobs", "sha256", hex[:2], hex)
	m.cluster.must(err, os.Remove(file))
	return dir, file
}

func TestRestoreGivesNothingAway(t *testing.T) { nettest.Run(t, testRestoreGivesNothingAway) }

func testRestoreGivesNothingAway(t *testing.T) {
	const size = 100 << 10
	ctx := t.Context()
	from := Start(t, 1).Members[0]
	release := from.pushSeeded("app", "release", 1, size)
	secret := from.pushSeeded("app", "secret", 2, size)
	from.pushSeeded("app", "untagged", 3, size)
	from.pushSeeded("doomed", "v1", 1, size)
	former, err := from.cluster.PushImage("former", "v1", [][]byte{Bytes(1, size), Bytes(6, size)}, from)
	from.cluster.must(err)
	from.pushSeeded("former", "v2", 7, size)
	leak := from.pushSeeded("leak", "v1", 1, size)
	old := from.running().Metadata()
	_, err = from.Call(ctx, access.CreateAccount,
		api.WithBody(access.NewAccount{Name: "leaked", Kind: access.KindRobot}))
	from.cluster.must(err)
	_, err = from.Call(ctx, access.CreateAccount, api.WithBody(access.NewAccount{Name: "ci", Kind: access.KindRobot}))
	past := from.pushSeeded("app", "past", 5, size)
	from.cluster.must(err, old.DeleteManifest(ctx, "app", past, nil), old.PutRuling(ctx, &proto.Ruling{Id: "lifted", Repositories: "**", Digest: Digest(nil), Ban: true, Reason: "a mistake"}))
	from.cluster.must(old.DeleteManifest(ctx, "leak", leak, nil), old.DeleteRepository(ctx, "former"),
		old.ChangeSettings(ctx, func(s *proto.Settings) { s.StaleAsAnonymous = true }))
	dir, file := from.backUpAndHide(Bytes(1, size))

	c := Start(t, 1)
	to := c.Members[0]
	store := to.running().Metadata()
	if summary, err := backupAt(dir).Restore(ctx, to.Config.Home(), backup.RestoreOptions{}); err != nil || summary.FaultCount == 0 {
		t.Fatalf("the restore without a layer: %+v, %v", summary, err)
	}
	for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodDelete} {
		to.wantAnswer(http.StatusServiceUnavailable, method, "/v2/app/manifests/release")
		to.wantAnswer(http.StatusServiceUnavailable, method, "/v2/app/manifests/"+release)
		to.wantAnswer(http.StatusNotFound, method, "/v2/app/manifests/other")
	}
	if _, err := c.PushImage("app", "release", [][]byte{Bytes(4, 100)}, to); err == nil || !strings.Contains(err.Error(), "503") {
		t.Errorf("a push to an awaited tag: %v", err)
	}
	to.pushSeeded("app", "other", 4, 100)
	c.must(store.DeleteForever(ctx, "app", secret, nil), store.DeleteTag(ctx, "app", "untagged", nil), store.DeleteRepository(ctx, "doomed"),
		store.DeleteAccount(ctx, "leaked"), store.DeleteRuling(ctx, "lifted"), store.DeleteForever(ctx, "app", past, nil))
	_, err = store.ChangeAccount(ctx, "ci", func(account *proto.Account) error {
		account.Secrets = nil
		return nil
	})
	c.must(err, store.DeleteHistory(ctx, "leak"), store.ChangeSettings(ctx, func(s *proto.Settings) { s.StaleAsAnonymous = false }))

	c.must(os.WriteFile(file, Bytes(1, size), 0o600))
	summary, err := backupAt(dir).Restore(ctx, to.Config.Home(), backup.RestoreOptions{Resume: true})
	if err != nil || summary.FaultCount > 0 || store.UnfinishedRestore() != nil {
		t.Fatalf("the resumed restore: %+v, %v", summary, err)
	}
	to.wantTag("app", "release", release)
	for _, path := range []string{"app/manifests/secret", "app/manifests/" + secret, "app/manifests/untagged", "doomed/manifests/v1"} {
		to.wantAnswer(http.StatusNotFound, http.MethodGet, "/v2/"+path)
	}
	if _, err := store.Account(ctx, "leaked"); err == nil || store.LocalRulings().Names(Digest(nil)) {
		t.Errorf("the account or the ban is back: %v", err)
	}
	if account, err := store.Account(ctx, "ci"); err != nil || len(account.GetSecrets()) > 0 || store.LocalSettings().GetStaleAsAnonymous() {
		t.Errorf("the revoked secret or the setting is back: %v", err)
	}
	if _, err := store.LocalKeptManifest("former", former); err != nil {
		t.Errorf("the history of a deleted repository: %v", err)
	}
	for _, name := range []string{
		"account ci", "deleted image app@" + past, "deleted image leak@" + leak, "account leaked", "ruling lifted", "app:secret", "app@" + secret,
		"app:untagged", "doomed:v1",
	} {
		if !strings.Contains(fmt.Sprint(summary.LeftOut), name) {
			t.Errorf("the restore does not name %s: %q", name, summary.LeftOut)
		}
	}
	if left, err := store.Awaited(ctx, metadata.AwaitedRepository, "app", ""); err != nil || len(left) > 0 {
		t.Errorf("the list still has %v (%v)", left, err)
	}
}

func TestRestoreLeavesOutWhatWentWithItsProject(t *testing.T) {
	nettest.Run(t, testRestoreLeavesOutWhatWentWithItsProject)
}

func testRestoreLeavesOutWhatWentWithItsProject(t *testing.T) {
	ctx := t.Context()
	edit := func(store *metadata.Store, next *proto.Project) error {
		return store.EditProject(ctx, "pay", func(*policy.Compiled, *proto.Project) (metadata.ProjectEdit, error) {
			return metadata.ProjectEdit{Next: next}, nil
		})
	}
	from := Start(t, 1).Members[0]
	release := from.pushSeeded("app", "v1", 1, 100<<10)
	old := from.running().Metadata()
	from.cluster.must(edit(old, &proto.Project{}), old.PutAccount(ctx, &proto.Account{Name: "pay+ci", Kind: proto.AccountKind_ACCOUNT_KIND_ROBOT, Project: "pay"}, nil))
	dir, file := from.backUpAndHide(Bytes(1, 100<<10))

	c := Start(t, 1)
	to := c.Members[0]
	store := to.running().Metadata()
	_, err := backupAt(dir).Restore(ctx, to.Config.Home(), backup.RestoreOptions{})
	c.must(err, edit(store, nil), os.WriteFile(file, Bytes(1, 100<<10), 0o600))
	c.must(store.ChangeAwaited(ctx, []*proto.AwaitedName{{Kind: metadata.AwaitedAccount, Name: "pay+ci"}}, nil)) // as if the run had ended before the robot
	summary, err := backupAt(dir).Restore(ctx, to.Config.Home(), backup.RestoreOptions{Resume: true})
	c.must(err)
	if got := fmt.Sprint(summary.LeftOut); got != "[project pay, which was removed account pay+ci, whose project was removed]" {
		t.Errorf("the restore has left out %s", got)
	}
	to.wantTag("app", "v1", release)
}

// This runs in real time, since the restore waits for a pipe.
func TestWantedImageOvertakesTheRestore(t *testing.T) {
	needtest.Slow(t, "takes two clusters")
	t.Parallel()
	const size = 100 << 10
	from := Start(t, 1).Members[0]
	from.pushSeeded("a/first", "v1", 1, size)
	signature := strings.Replace(from.pushSeeded("z/last", "v1", 2, size), ":", "-", 1) + ".sig"
	from.pushSeeded("z/last", signature, 3, size)
	dir, file := from.backUpAndHide(Bytes(1, size))
	c := Start(t, 1)
	to := c.Members[0]
	c.must(syscall.Mkfifo(file, 0o600))
	ended := make(chan error, 1)
	go func() {
		_, err := backupAt(dir).Restore(t.Context(), to.Config.Home(), backup.RestoreOptions{})
		ended <- err
	}()
	c.Eventually(FormTimeout, "the last image is there before the first", func() error {
		_, _, err := to.expect(http.StatusOK, http.MethodGet, "/v2/z/last/manifests/v1", nil)
		return err
	})
	if _, err := to.running().Metadata().ManifestByTag(t.Context(), "a/first", "v1"); !errors.Is(err, metadata.ErrAwaited) {
		t.Errorf("the restore has not waited: %v", err)
	}
	to.wantAnswer(http.StatusOK, http.MethodGet, "/v2/z/last/manifests/"+signature)
	// A deletion would go by this time, to tell the index of a build's job from a release of its own.
	original, originalErr := from.running().Metadata().ManifestByTag(t.Context(), "z/last", "v1")
	restored, err := to.running().Metadata().ManifestByTag(t.Context(), "z/last", "v1")
	if c.must(originalErr, err); restored.GetCreatedUnixMs() != original.GetCreatedUnixMs() {
		t.Errorf("the image was pushed at %d, and now at %d", original.GetCreatedUnixMs(), restored.GetCreatedUnixMs())
	}
	pipe, err := os.OpenFile(file, os.O_WRONLY, 0)
	c.must(err)
	c.must(pipe.Close(), <-ended)
}

// A push makes the repository exist, so that it can be deleted. That would give up the tags that are still awaited there.
func TestRestoreKeepsAnImmutableNameThroughADeletion(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		ctx := t.Context()
		from := Start(t, 1).Members[0]
		rules, err := policy.Parse([]byte(`{rules: [{repositories: ["**"], subjects: ["group:admins"], rights: [admin]}], immutable: [{repositories: ["**"], tags: ["v*"]}]}`))
		from.cluster.must(err, from.running().Metadata().PutPolicy(ctx, from.running().Metadata().LocalPolicy().Revision(), rules))
		from.pushSeeded("app", "v1", 1, 100<<10)
		dir, _ := from.backUpAndHide(Bytes(1, 100<<10))

		to := Start(t, 1).Members[0]
		if summary, err := backupAt(dir).Restore(ctx, to.Config.Home(), backup.RestoreOptions{}); err != nil || summary.FaultCount == 0 {
			t.Fatalf("the restore without a layer: %+v, %v", summary, err)
		}
		to.pushSeeded("app", "build-7", 2, 100)
		if err := to.running().Metadata().DeleteRepository(ctx, "app"); !errors.Is(err, metadata.ErrTagImmutable) {
			t.Errorf("deleting the repository: %v", err)
		}
		to.wantAnswer(http.StatusServiceUnavailable, http.MethodHead, "/v2/app/manifests/v1")
	})
}
