package nodetest

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/node/backup"
	atoll "github.com/atollregistry/atoll/proto"
)

// A restore goes on where it was cut off, and brings nothing back anywhere else.
func TestResumeOnlyWhatWasCutOff(t *testing.T) { nettest.Run(t, testResumeOnlyWhatWasCutOff) }

func testResumeOnlyWhatWasCutOff(t *testing.T) {
	c, to := Start(t, 1), t.TempDir()
	for i, tag := range []string{"v1", "v2", "v3"} {
		push(t, c, "a", tag, uint64(i+1), c.Members...)
	}
	if _, err := backupAt(to).Backup(t.Context(), c.Members[0].Config.Home(), true, false); err != nil {
		t.Fatal(err)
	}
	notHere := func(m *Member, when string) {
		t.Helper()
		if _, _, err := m.expect(http.StatusAccepted, "DELETE", "/v2/a/manifests/v3", nil); err != nil {
			t.Fatal(err)
		}
		if _, err := backupAt(to).Restore(t.Context(), m.Config.Home(), backup.RestoreOptions{Resume: true}); !errors.Is(err, backup.ErrNotCutOff) {
			t.Errorf("resume %s: %v", when, err)
		}
		if _, _, err := m.expect(http.StatusNotFound, "HEAD", "/v2/a/manifests/v3", nil); err != nil {
			t.Errorf("resume %s has brought a deleted tag back: %v", when, err)
		}
	}
	notHere(c.Members[0], "in the cluster that the backup is of")

	for name, forget := range map[string]bool{"noted": false, "by the first release": true} {
		restored := Start(t, 1)
		m := restored.Members[0]
		ctx, cutOff := context.WithCancel(t.Context())
		folder := interposed(t, m, func(path string) {
			if strings.HasSuffix(path, "/manifests/v2") {
				cutOff()
			}
		})
		if _, err := backupAt(to).Restore(ctx, folder, backup.RestoreOptions{}); !errors.Is(err, context.Canceled) {
			t.Fatalf("%s: restore that is cut off: %v", name, err)
		}
		newer := ""
		if forget {
			err := m.running().Metadata().ChangeSettings(t.Context(), func(s *atoll.Settings) { s.Restore = nil })
			if err != nil {
				t.Fatal(err)
			}
		} else {
			newer = push(t, restored, "a", "v1", 7, m) // This one is back.
		}
		summary, err := backupAt(to).Restore(t.Context(), m.Config.Home(), backup.RestoreOptions{Resume: true})
		if err != nil || summary.FaultCount > 0 || summary.Tags+summary.KeptTags != 3 || (summary.KeptTags == 1) != (newer != "") {
			t.Fatalf("%s: resume: %+v %v", name, summary, err)
		}
		response, _, err := m.expect(http.StatusOK, "HEAD", "/v2/a/manifests/v1", nil)
		if err != nil || newer != "" && response.Header.Get("Docker-Content-Digest") != newer {
			t.Errorf("%s: a tag that was pushed meanwhile has moved back: %v", name, err)
		}
		notHere(m, name+", and complete")
	}
}
