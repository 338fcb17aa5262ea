package main

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
)

// Without systemd, both commands print how to run the node, and finish when they are repeated. cmd/release tests them with systemd.
func TestInitAndJoinWithoutSystemd(t *testing.T) {
	needtest.Long(t, "starts nodes")
	dir := t.TempDir()
	local := func() string { return fmt.Sprint("127.0.0.1:", proctest.FreePort(t)) }
	flags := func(name string) string {
		return fmt.Sprintf(" --name %s --config %s/%[1]s.yaml --data %[2]s/%[1]s --node-host localhost", name, dir) +
			fmt.Sprintf(" --registry-listen %s --cluster-listen %s --operations-listen %s", local(), local(), local())
	}
	expect := func(line, pattern string) []string {
		t.Helper()
		var out strings.Builder
		fmt.Fprint(&out, "error: ", run(t.Context(), strings.Fields(line), &out, &out))
		found := regexp.MustCompile(pattern).FindStringSubmatch(out.String())
		if found == nil {
			t.Fatalf("atoll %s\ndoes not print %s, but:\n%s", line, pattern, &out)
		}
		return found
	}
	write := func(name, content string) {
		filetest.Write(t, filepath.Join(dir, name), content)
	}
	var nodes sync.WaitGroup
	t.Cleanup(nodes.Wait)
	start := func(line string) {
		t.Helper()
		printed := strings.Fields(expect(line, `  atoll (serve .*)`)[1])
		nodes.Go(func() { _ = run(t.Context(), printed, io.Discard, io.Discard) })
		expect(fmt.Sprint("node health --wait ", time.Minute, " --config ", printed[2]), "^ok")
	}
	taken := nettest.Serve(t, nettest.Listen(t), func(net.Conn) {})

	sealKey := filepath.Join(t.TempDir(), "seal.key")
	expect("cluster seal keygen "+sealKey, "has the new key")
	expect("cluster seal keygen "+sealKey+".other", "has the new key")

	first := "init --host localhost --backup-keep 3 --seal-key-file " + sealKey + flags("n1")
	expect(first+" --host https://localhost", "without scheme")
	expect(first+" --address 10", "not an IP address")
	expect(first+" --registry-listen "+taken, "already in use")
	expect(first+" --dry-run --node-host 127.0.0.1", "redirects to this node stay off")
	expect(first+" --dry-run", `registry.url: "https://localhost:`)
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Fatalf("dry and refused runs have left %v", left)
	}
	start(first)
	printed := expect(first, `(?s)atoll (join \S+) --token-file -\s+(\S+).*--fingerprint \w{64}.*password of admin`)
	expect(first, "has users already")
	expect("user list --json --data "+dir+"/n1", "first administrator of the cluster") // A restore knows it by that.
	expect(first+" --backup-keep 4", "backup.keep is 3, not 4")
	expect(first+" --config "+dir+"/other.yaml", "has the data of a node")

	write("token", printed[2])
	second := printed[1] + " --token-file " + dir + "/token" + flags("n2")
	write("edited.yaml", "zone: a")
	expect(second+" --config "+dir+"/edited.yaml", "was edited")
	expect(second+" --name n1", "has a node n1 already")
	expect(second+" --cluster-address "+local(), `(?s)FAILED +the member can't reach.*nothing was changed`)
	expect(second+" --seal-key-file "+sealKey+".other", `(?s)lacks the cluster's seal key.*nothing was changed`)
	expect(second+" --dry-run", "backup.keep: 3")
	expect(second+" --dry-run --witness", "witness: true")
	expect(second+" --dry-run --node-host n2.invalid --registry-listen "+taken, "certificate is not for n2.invalid")
	start(second)
	expect(second, "The cluster has 2 nodes")
}
