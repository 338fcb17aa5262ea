package gateway

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// TestPushByHand runs the commands that docs/protocol.md has for curl.
func TestPushByHand(t *testing.T) {
	needtest.Programs(t, "curl")
	page := filetest.Read(t, "../docs/protocol.md")
	_, rest, found := strings.Cut(page, "\n## Push and pull with curl\n")
	_, rest, fenced := strings.Cut(rest, "\n```sh\n")
	script, _, _ := strings.Cut(rest, "\n```")
	if !found || !fenced || strings.Count(script, "\n") != 2 {
		t.Fatalf("the page has no three lines: %q", script)
	}
	dir, layer := t.TempDir(), bytes.Repeat([]byte("layer"), 1000)
	filetest.Write(t, filepath.Join(dir, "layer.tar"), layer)
	r := newRegistry(t, Config{})
	shell := exec.CommandContext(t.Context(), "sh", "-euc", script)
	shell.Dir, shell.Env = dir, append(os.Environ(), "REGISTRY="+r.server.URL, "LOGIN=ann:secret")
	if out, err := shell.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	r.want(200, "GET", fmt.Sprintf("/v2/team/app/blobs/sha256:%x", sha256.Sum256(layer)), nil)
}
