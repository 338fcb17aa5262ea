package dev

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// childHelper makes this test program start a child and wait to be killed.
const childHelper = "ATOLL_TEST_START_CHILD"

func TestMain(m *testing.M) {
	if os.Getenv(childHelper) == "" {
		os.Exit(m.Run())
	}
	log, err := openNodeLog(filepath.Join(os.Getenv(childHelper), "log"), func([]byte) {}, nil)
	if err != nil {
		panic(err)
	}
	children, _, err := startChildren([]childSpec{{argv: []string{"sleep", "600"}, log: log}})
	if err != nil {
		panic(err)
	}
	if _, err := os.Stdout.WriteString(strconv.Itoa(children[0].pid) + "\n"); err != nil {
		panic(err)
	}
	select {}
}

// Children end with dev, also when it gets no chance to end them.
func TestChildrenDieWithParent(t *testing.T) {
	needtest.Programs(t, "sleep")
	executable, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	parent := exec.Command(executable)
	parent.Env = append(os.Environ(), childHelper+"="+t.TempDir())
	out, err := parent.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	line := make([]byte, 32)
	n, err := out.Read(line)
	if err != nil {
		t.Fatal(err)
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(line[:n])))
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(pid, 0); err != nil {
		t.Fatalf("the child does not run: %v", err)
	}
	if err := parent.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	_ = parent.Wait() // it was killed
	proctest.Eventually(t, 10*time.Second, "the child is gone", func() bool { return !proctest.Alive(pid) })
}

func TestChildOutput(t *testing.T) {
	needtest.Programs(t, "sh", "env", "grep")
	path := filepath.Join(t.TempDir(), "log")
	var lines []string
	log, err := openNodeLog(path, func(line []byte) { lines = append(lines, string(line)) }, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("ATOLL_NAME", "leaked")
	children, release, err := startChildren([]childSpec{{argv: []string{"sh", "-c", "echo out; echo err >&2; env | grep ATOLL_; printf unfinished; exit 3"}, log: log}})
	if err != nil {
		t.Fatal(err)
	}
	defer release()
	<-children[0].ended
	if got := children[0].outcome; got != "exit status 3" {
		t.Errorf("outcome is %q", got)
	}
	if got := strings.Join(lines, "|"); got != "out|err|unfinished" {
		t.Errorf("lines are %q", got)
	}
	content, err := os.ReadFile(path)
	if err != nil || string(content) != "out\nerr\nunfinished" {
		t.Errorf("log is %q, %v", content, err)
	}
}

func TestStartFailureStopsTheOthers(t *testing.T) {
	needtest.Programs(t, "sleep")
	open := func() *nodeLog {
		log, err := openNodeLog(filepath.Join(t.TempDir(), "log"), func([]byte) {}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return log
	}
	began := time.Now()
	_, _, err := startChildren([]childSpec{{argv: []string{"sleep", "600"}, log: open()}, {argv: []string{"/nowhere/atoll"}, log: open()}})
	if err == nil || !strings.Contains(err.Error(), "/nowhere/atoll") {
		t.Errorf("error is %v", err)
	}
	if took := time.Since(began); took > time.Minute {
		t.Errorf("it took %s: the first child was not killed", took)
	}
}

const (
	infoLine  = `{"level":"info","node":"n1","time":"2026-01-02T03:04:05.000Z","message":"request"}`
	warnLine  = `{"level":"warn","node":"n1","time":"2026-01-02T03:04:05.000Z","message":"disk is slow"}`
	errorLine = `{"level":"error","node":"n1","time":"2026-01-02T03:04:05.000Z","error":"broken","message":"disk is gone"}`
)

type brokenWriter struct{}

func (brokenWriter) Write([]byte) (int, error) { return 0, errors.New("terminal is gone") }
