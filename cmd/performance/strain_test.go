package main

import (
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/bench"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// While a crowd fills the links, no pull, push or tag read fails, and nobody is elected.
func TestCrowdOnFullLinks(t *testing.T) {
	needtest.Slow(t, "it fills the links of three nodes for some seconds")
	if err := runCommand(exec.Command("unshare", "--net", "sh", "-ec", "tc qdisc; nft list tables; sysctl net.ipv4.tcp_rmem")); err != nil {
		needtest.Missing(t, fmt.Sprintf("it takes root, iproute2, nftables and procps: %v", err))
	}
	if err := checkDisk(defaultFolder); err != nil {
		needtest.Missing(t, err.Error())
	}
	cmd := exec.CommandContext(t.Context(), "go", "run", ".", "--only=crowd", "--cases=image-30$", "--duration=6s", "--distribution=none")
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "0 of 30 failed") {
		t.Errorf("%v:\n%s", err, out)
	}
}

func TestOnlyAtollsFailuresBind(t *testing.T) {
	s := &strain{strainReport: &strainReport{progress: io.Discard}, server: distribution}
	s.tellOutcome("pulls", bench.Outcome{Failed: 1})
	s.server = atoll
	s.tellOutcome("pulls", bench.Outcome{Done: 1, Broken: 1})
	s.tell(judgeRatio("share", 0.5, 0.9))
	s.tellOutcome("pushes", bench.Outcome{Done: 9, Failed: 1})
	if first := slices.IndexFunc(s.findings, finding.isFailure); first != 3 {
		t.Errorf("the first failure is finding %d of %+v", first, s.findings)
	}
}
