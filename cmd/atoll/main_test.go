package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/cluster"
	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	clusterapi "github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/cluster/membership"
	"github.com/atollregistry/atoll/node/nodetest/ramdisk"
	"github.com/atollregistry/atoll/node/recovery/lineage"
)

func TestMain(m *testing.M) {
	proctest.OverlapWaits()
	ramdisk.Use()
	needtest.KeepQuick(quickTests...)
	os.Exit(m.Run())
}

func runCommand(t *testing.T, args ...string) (stdout string, err error) {
	t.Helper()
	var out, errs bytes.Buffer
	err = run(t.Context(), args, &out, &errs)
	return out.String(), err
}

func TestCommandFaults(t *testing.T) {
	tests := []struct {
		args []string
		want string
	}{
		{[]string{"sevre"}, `unknown command "sevre": did you mean "serve"?`},
		{[]string{"serve", "--registry-lisen=x"}, `unknown flag "--registry-lisen": did you mean "--registry-listen"?`},
		{[]string{"serve", "extra"}, "wrong number of arguments (1): use atoll serve"},
		{[]string{"serve", "--name=Not A Name", "--data=" + t.TempDir()}, `name: "Not A Name" is not a node name`},
		{[]string{"serve", "--limits-uploads=0"}, "limits.uploads: 0 is less than 1"},
		{[]string{"config", "chek"}, `did you mean "check"?`},
		{[]string{"config", "check", "/nowhere/atoll.yaml"}, "open /nowhere/atoll.yaml"},
		{[]string{"dev", "--nodes=0"}, "--nodes: 0 is not between 1 and 9"},
		{[]string{"dev", "--nodes=10"}, "--nodes: 10 is not between 1 and 9"},
		{[]string{"dev", "--listen=nonsense"}, `--listen: "nonsense" is not HOST:PORT`},
		{[]string{"dev", "--data=~/atoll"}, `--data: "~/atoll" has a ~`},
		{[]string{"cluster", "certs", "n1"}, `"dir"`},
		{[]string{"cluster", "certs", "--dir=~/certs", "n1"}, `--dir: "~/certs" has a ~`},
		{[]string{"backup", "--to=~/backup"}, `--to: "~/backup" has a ~`},
		{[]string{"status", "--data=" + t.TempDir()}, "is not a data folder"},
		{[]string{"status", "--data=/nowhere"}, "/nowhere"},
	}
	for _, test := range tests {
		t.Run(strings.Join(test.args, " "), func(t *testing.T) {
			_, err := runCommand(t, test.args...)
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("error is %v, want it to say %q", err, test.want)
			}
		})
	}
}

func TestVersion(t *testing.T) {
	out, err := runCommand(t, "version")
	if err != nil || !strings.HasPrefix(out, "atoll ") {
		t.Errorf("version prints %q, %v", out, err)
	}
}

func TestCertsCommand(t *testing.T) {
	dir := t.TempDir()
	for _, want := range []string{"made " + dir + "/n1/node.crt\n", "kept " + dir + "/n1/node.crt\n"} {
		out, err := runCommand(t, "cluster", "certs", "--dir", dir, "n1")
		if err != nil || out != want {
			t.Errorf("certs prints %q, %v, want %q", out, err, want)
		}
	}
}

// A command ends when it is told to, before it has done anything.
func TestCancelled(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := run(ctx, []string{"version"}, &bytes.Buffer{}, &bytes.Buffer{}); err != nil {
		t.Errorf("version: %v", err)
	}
}

// A service manager can tell a node that was removed from one that failed.
func TestExitCode(t *testing.T) {
	for err, want := range map[error]int{fmt.Errorf("join: %w", identity.ErrRemoved): 3, fmt.Errorf("join: %w", lineage.ErrSuperseded): 3, membership.ErrCopy: 3, consensus.ErrWritesLost: 3, node.ErrFatal: 1} {
		if got := exitCode(err); got != want {
			t.Errorf("%v ends with %d, want %d", err, got, want)
		}
	}
}

func TestCheckHealth(t *testing.T) {
	for health, want := range map[clusterapi.Health]int{
		clusterapi.HealthOK: 0, clusterapi.HealthDegraded: 1, clusterapi.HealthReadOnly: 1, clusterapi.HealthLosing: 2,
	} {
		code := 0
		if err := cluster.CheckHealth(health); err != nil {
			code = exitCode(err)
		}
		if code != want {
			t.Errorf("%s: exit status %d, want %d", health, code, want)
		}
	}
}
