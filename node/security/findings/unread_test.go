package findings

import (
	"testing"

	"github.com/atollregistry/atoll/gateway/api/packages"
)

func TestWhichUnreadFilesGatesRefuse(t *testing.T) {
	for path, want := range map[string]bool{
		"/srv/test/app.war":                               true,
		"/app/package.json":                               true,
		"/app/node_modules/@a/test/package.json":          true,
		"/lib/site-packages/spark/jars/log.jar":           true,
		"/app/node_modules/a/esm/package.json":            false,
		"/app/node_modules/a/test/malformed/package.json": false,
		"/lib/site-packages/a/tests/data/broken.egg":      false,
		"/var/lib/dpkg/status.d/notes":                    false,
		"/root/.bun/install/cache/a@1/test/package.json":  false,
	} {
		gaps := unreadGaps([]packages.UnreadFile{{Path: path}})
		if len(gaps) != 1 || gaps[0].Unread != want || gaps[0].Examples[0] != path {
			t.Errorf("%s: got %+v", path, gaps)
		}
	}
}
