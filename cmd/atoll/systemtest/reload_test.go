package systemtest

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/node/cluster/identity"
)

// servedNode is a process of atoll serve that is a cluster of its own.
type servedNode struct {
	cmd  *exec.Cmd
	log  *filetest.Log
	port int
}

// serveNode starts a node with a configuration file, and waits until it is ready.
func serveNode(t *testing.T, config string, prepare func(*exec.Cmd)) *servedNode {
	t.Helper()
	n := &servedNode{log: &filetest.Log{}, port: proctest.FreePort(t)}
	address := func(offset int) string { return fmt.Sprintf("127.0.0.1:%d", n.port+offset) }
	n.cmd = exec.Command(program(t, "atoll"), "serve", "--config="+config, "--name=n1", "--bootstrap",
		"--registry-listen="+address(0), "--cluster-listen="+address(100), "--cluster-address="+address(100), "--operations-listen="+address(200))
	n.cmd.Stderr = n.log
	if prepare != nil {
		prepare(n.cmd)
	}
	if err := n.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = n.cmd.Process.Kill()
		_ = n.cmd.Wait()
		if t.Failed() {
			t.Logf("the node says:\n%s", n.log)
		}
	})
	proctest.Eventually(t, proctest.ReadyTimeout, "the node is ready", n.isReady)
	return n
}

func (n *servedNode) isReady() bool {
	answer, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/readyz", n.port+200))
	if err != nil {
		return false
	}
	answer.Body.Close()
	return answer.StatusCode == http.StatusOK
}

// reload sends a signal and waits until the log has everything that is wanted since.
func (n *servedNode) reload(t *testing.T, signal syscall.Signal, want ...string) {
	t.Helper()
	before := len(n.log.String())
	if err := n.cmd.Process.Signal(signal); err != nil {
		t.Fatal(err)
	}
	for _, text := range append(want, "reloaded the files of these settings") {
		proctest.Eventually(t, proctest.ReadyTimeout, "the log says "+text, func() bool { return strings.Contains(n.log.String()[before:], text) })
	}
	if !n.isReady() {
		t.Errorf("the node is not ready after %s", signal)
	}
}

// A node goes on after SIGHUP, with what has changed in its files.
func TestServeReloads(t *testing.T) {
	besideOthers(t)
	dir := t.TempDir()
	config, audit := filepath.Join(dir, "atoll.yaml"), filepath.Join(dir, "audit.log")
	certificate, err := identity.MakeRegistryCertificate(filepath.Join(dir, "registry"), []string{"127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	write := func(rest string) {
		t.Helper()
		text := fmt.Sprintf("data: %s/data\naudit: {file: %s}\nregistry: {tls: {cert: %s, key: %s}}\n%s", dir, audit, certificate.Cert, certificate.Key, rest)
		filetest.Write(t, config, text)
	}
	write("log: {level: warn}\n")
	n := serveNode(t, config, nil)

	write("reads: available\nlimits: {pulls: 7}\n")
	if err := os.Rename(audit, audit+".1"); err != nil {
		t.Fatal(err)
	}
	n.reload(t, syscall.SIGHUP, `"log.level":"info"`, `"settings":["limits.pulls","reads"]`, `"settings":["registry.tls.cert","audit.file"]`)
	if _, err := os.Stat(audit); err != nil {
		t.Errorf("the audit log is not there anew: %v", err)
	}
	if err := os.Remove(certificate.Cert); err != nil {
		t.Fatal(err)
	}
	if _, err := identity.MakeRegistryCertificate(filepath.Join(dir, "registry"), []string{"127.0.0.1"}); err != nil {
		t.Fatal(err)
	}
	n.reload(t, syscall.SIGUSR1, "certificate replaced")
	write("colour: red\n")
	n.reload(t, syscall.SIGHUP, `line 4: unknown key \"colour\"`, "new configuration is invalid; keeping the old one")
	status := func() (string, error) {
		return tryCommand(t, program(t, "atoll"), "status", "--check", "--data="+filepath.Join(dir, "data"))
	}
	if out, err := status(); err == nil || !strings.Contains(out, `can't use its new configuration`) || !strings.Contains(out, `unknown key "colour"`) || !strings.Contains(err.Error(), "exit status 1") {
		t.Errorf("status --check says %v of a bad configuration", err)
	}
	write("")
	n.reload(t, syscall.SIGHUP)
	if _, err := status(); err != nil {
		t.Errorf("status --check says %v of a good one", err)
	}
	filetest.Write(t, certificate.Cert, "nothing")
	n.reload(t, syscall.SIGHUP, "cannot use new certificate; keeping the old one")
	out, err := status()
	if err == nil || !strings.Contains(out, "can't use the file of registry.tls.cert") || !strings.Contains(err.Error(), "exit status 1") {
		t.Errorf("status --check says %v", err)
	}
}

// A node lives on when whoever has read its log is gone.
func TestServeOutlivesLogReader(t *testing.T) {
	besideOthers(t)
	dir := t.TempDir()
	config := filepath.Join(dir, "atoll.yaml")
	filetest.Write(t, config, "data: "+dir+"/data\nregistry: {plain-http: true}\nlog: {level: debug}\n")
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	n := serveNode(t, config, func(cmd *exec.Cmd) { cmd.Stderr = writer })
	writer.Close()
	reader.Close()
	for range 10 { // each request is a line in the log
		answer, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/v2/", n.port))
		if err != nil {
			t.Fatalf("the node does not answer any more: %v", err)
		}
		answer.Body.Close()
	}
}
