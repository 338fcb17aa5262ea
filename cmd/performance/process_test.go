package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

func startTest(t *testing.T, script string) *process {
	t.Helper()
	p, err := startProcess(filepath.Join(t.TempDir(), "log"), "/bin/sh", "-c", script)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := p.kill(); err != nil {
			t.Error(err)
		}
	})
	return p
}

// A process is asked to end, is known by what it has started, and tells why it ended.
func TestProcess(t *testing.T) {
	needtest.Programs(t, "sleep")
	p := startTest(t, "sleep 600 & echo ready; wait")
	if err := p.failure(); err != nil {
		t.Errorf("it runs, and: %v", err)
	}
	var children []int
	for len(children) == 0 {
		var err error
		if children, err = p.children(); err != nil {
			t.Fatal(err)
		}
	}
	if err := p.stop(); err != nil {
		t.Error(err)
	}
	if err := syscall.Kill(children[0], syscall.SIGKILL); err != nil { // sh does not
		t.Error(err)
	}
	failed := startTest(t, "echo no room here; exit 3")
	<-failed.ended
	if err := failed.failure(); err == nil || !strings.Contains(err.Error(), "exit status 3): no room here") {
		t.Errorf("its end is told as %v", err)
	}
	if err := failed.stop(); err != nil {
		t.Errorf("stopped again: %v", err)
	}
}

func TestEnvironment(t *testing.T) {
	got := environment([]string{"HOME=/root", "ATOLL_NAME=x", "REGISTRY_LOG_LEVEL=debug", "GODEBUG=gctrace=1", "GOGC=400", "GOMAXPROCS=1", "PATH=/bin"})
	if !slices.Equal(got, []string{"HOME=/root", "PATH=/bin", "OTEL_TRACES_EXPORTER=none"}) {
		t.Errorf("servers get %q", got)
	}
}

// No address is handed out twice, even if nothing listens there yet.
func TestPorts(t *testing.T) {
	free, seen := ports{next: 22_900}, map[string]bool{}
	for range 2 {
		hosts, err := free.hosts(2)
		if err != nil {
			t.Fatal(err)
		}
		for _, h := range hosts {
			seen[h.registry], seen[h.cluster], seen[h.operations] = true, true, true
		}
	}
	if len(seen) != 4*hostPorts {
		t.Errorf("four hosts have the addresses %v", seen)
	}
}

// What is done before turns is done to the files that it is for.
func TestBetween(t *testing.T) {
	for _, test := range []struct {
		between       between
		want          string
		starts, stops int
	}{
		{settle, "cache data kept", 0, 0}, {restart, "cache data kept", 1, 1},
		{cool, "data kept", 1, 1}, {empty, "cache kept", 1, 0},
	} {
		s := newStill(t)
		if err := test.between.do(t.Context(), s); err != nil {
			t.Fatal(err)
		}
		entries, err := os.ReadDir(s.at.folder)
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, entry := range entries {
			names = append(names, entry.Name())
		}
		if got := strings.Join(names, " "); got != test.want || s.starts != test.starts || s.stops != test.stops {
			t.Errorf("%d: %q are left after %d starts and %d stops, want %q, %d and %d", test.between, got, s.starts, s.stops, test.want, test.starts, test.stops)
		}
	}
}
