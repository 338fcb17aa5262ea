package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/cmd/atoll/cluster"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/node/nodetest"
)

func TestLeaderBehindAFirewall(t *testing.T) {
	needtest.Slow(t, "waits for heartbeats to fail")
	c := nodetest.Start(t, 3)
	c.WaitWhole()
	blocked := c.Leader()
	sound := slices.DeleteFunc(slices.Clone(c.Members), func(m *nodetest.Member) bool { return m == blocked })
	name := blocked.Config.Name
	await := func(problem string, readiness int) {
		c.Eventually(nodetest.FormTimeout, "the nodes agree on "+name, func() error {
			response, err := http.Get("http://" + blocked.Config.Operations.Listen + "/readyz")
			if err != nil {
				return err
			}
			response.Body.Close()
			status, err := sound[0].Status()
			if err != nil || response.StatusCode != readiness || !regexp.MustCompile(problem).MatchString(strings.Join(status.Problems, "\n")) {
				return errors.Join(err, fmt.Errorf("/readyz is %d, and the status %+v", response.StatusCode, status))
			}
			return nil
		})
	}

	c.Firewall(blocked)
	await("node "+name+" is set aside, since connections from n., n. to "+name+" fail", http.StatusServiceUnavailable)
	if _, err := c.PushImage("app", "v1", [][]byte{nodetest.Bytes(1, 300<<10)}, sound...); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	command := cluster.NewStatusCommand()
	command.SetOut(&out)
	command.SetErr(io.Discard)
	command.SetArgs([]string{"--links", "--check", "--data", blocked.Config.Home()})
	err := command.ExecuteContext(t.Context())
	working := regexp.MustCompile(`(?m)^n. +n. +[0-9.]+ ms +ok +[0-9.]+ Mbit/s`).FindAllString(out.String(), -1)
	failing := regexp.MustCompile(`(?m)^n. +`+name+` +- +unknown`).FindAllString(out.String(), -1)
	if err == nil || len(working) != 4 || len(failing) != 2 {
		t.Errorf("status --links ends with %v:\n%s", err, &out)
	}

	c.Rejoin(blocked)
	await("^$", http.StatusOK)
}
