package systemtest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// regsync asks for each token with all scopes that it has needed so far, and nginx bounds the length of a request's lines.
func TestRegsyncCopiesManyRepositories(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "regsync", "skopeo")
	if _, err := findProxy("nginx"); err != nil {
		needtest.Missing(t, "nginx is not installed")
	}
	const repositories = 200
	c := startProxied(t)
	host := c.run(t, proxyRuns[1])
	secret := c.operate("robot", "add", "sync", "--pull", "source/**", "--push", "vendor/**")
	source := filepath.Join(t.TempDir(), "layout")
	command(t, "skopeo", "copy", "docker-archive:"+makeImage(t, 100), "oci:"+source+":v1")

	var settings strings.Builder
	fmt.Fprintf(&settings, "version: 1\ncreds: [{registry: %q, user: sync, pass: %q}]\ndefaults: {skipDockerConfig: true}\nsync:\n", host, secret)
	for _, tag := range []string{"first", "second"} { // One process makes both rounds, so the second begins with all scopes.
		for i := range repositories {
			fmt.Fprintf(&settings, "- {type: image, source: 'ocidir://%s:v1', target: '%s/vendor/tool-%d:%s'}\n", source, host, i, tag)
		}
	}
	file := filepath.Join(t.TempDir(), "regsync.yaml")
	must(t, os.WriteFile(file, []byte(settings.String()), 0o600))
	command(t, "regsync", "once", "--config", file)

	var usage []struct{ Tags int }
	must(t, json.Unmarshal([]byte(c.operate("repository", "list", "--json")), &usage))
	if len(usage) != repositories || slices.ContainsFunc(usage, func(r struct{ Tags int }) bool { return r.Tags != 2 }) {
		t.Errorf("the repositories have these numbers of tags: %v", usage)
	}
}
