package systemtest

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/linux"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

func TestRootLeavesFilesThatTheNodeCanUse(t *testing.T) {
	needtest.Root(t)
	besideOthers(t)
	const nobody = 65534
	atoll, dir := program(t, "atoll"), t.TempDir()
	home, further, logFile, secret := filepath.Join(dir, "home"), filepath.Join(dir, "further"), filepath.Join(dir, "log"), filepath.Join(dir, "root.yaml")
	err := errors.Join(os.Chmod(filepath.Dir(atoll), 0o755), os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755),
		os.Mkdir(home, 0o700), os.Chown(home, nobody, nobody), os.WriteFile(secret, []byte("name: n1\n"), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	address := func() string { return fmt.Sprint("127.0.0.1:", proctest.FreePort(t)) }
	cluster, operations := address(), address()
	settings := []string{
		"--name=n1", "--data=" + home + "," + further, "--log-file=" + logFile, "--registry-listen=" + address(), "--registry-plain-http",
		"--auth-enabled=false", "--cluster-listen=" + cluster, "--cluster-address=" + cluster, "--operations-listen=" + operations,
	}
	command := func(args ...string) *exec.Cmd { return exec.Command(atoll, append(args, settings...)...) }
	serveAndKill := func(serve *exec.Cmd) {
		t.Helper()
		var out filetest.Log
		serve.Stderr = &out
		if err := serve.Start(); err != nil {
			t.Fatal(err)
		}
		defer func() {
			_ = serve.Process.Kill() // It may have ended.
			t.Logf("%v: %v\n%s", serve.Args[1], serve.Wait(), out.String())
		}()
		proctest.Eventually(t, time.Minute, "the node is ready", func() bool {
			return proctest.HTTPStatus(t, "http://"+operations+"/readyz") == http.StatusOK
		})
	}
	checkOwners := func(after string) {
		t.Helper()
		for _, top := range []string{home, further, logFile} {
			err := filepath.Walk(top, func(path string, info fs.FileInfo, err error) error {
				if err == nil && linux.Owner(info) != nobody {
					err = fmt.Errorf("%s belongs to user %d", path, linux.Owner(info))
				}
				return err
			})
			if err != nil {
				t.Fatalf("after %s: %v", after, err)
			}
		}
	}

	serveAndKill(command("serve", "--bootstrap", "--config="+secret))
	checkOwners("serve")
	if out, err := command("cluster", "recover", "--yes", "--config="+secret).CombinedOutput(); err != nil {
		t.Fatalf("recover: %v: %s", err, out)
	}
	checkOwners("recover")
	if err := os.Remove(filepath.Join(home, "lock")); err != nil { // The rescue makes it again, and then finds no lost writes.
		t.Fatal(err)
	}
	out, _ := command("node", "rescue", "--config="+secret).CombinedOutput()
	if _, err := os.Stat(filepath.Join(home, "lock")); err != nil {
		t.Fatalf("rescue has written nothing: %v: %s", err, out)
	}
	checkOwners("rescue")
	asOwner := command("serve")
	asOwner.Dir, asOwner.SysProcAttr = "/", &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	serveAndKill(asOwner)
}
