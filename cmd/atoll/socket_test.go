package main

import (
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/settings"
)

// The limits that refuse clients on the registry's port don't hold for commands on the socket.
func TestCommandsWorkOnAnOverloadedNode(t *testing.T) {
	s := startSite(t, 1, func(cfg *settings.Config) {
		cfg.Limits.RequestsPerSecond = 1
		cfg.Limits.RequestBurst = 1
		cfg.Limits.RequestsPerClient = 1
	})
	m := s.Members[0]

	s.Eventually(nodetest.FormTimeout, "the port refuses requests", func() error {
		response, _, err := m.Do(http.MethodGet, "/api/v1/me", nil, nil)
		if err == nil && response.StatusCode != http.StatusTooManyRequests {
			return errors.New(response.Status)
		}
		return err
	})

	// An upload whose body does not end holds the one turn of this machine's address.
	body, sender := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		_, _, err := m.Do(http.MethodPost, "/v2/app/blobs/uploads/?digest="+nodetest.Digest(nil), body, nil)
		ended <- err
	}()
	defer func() {
		sender.Close()
		if err := <-ended; err != nil {
			t.Errorf("the upload: %v", err)
		}
	}()
	s.Eventually(nodetest.FormTimeout, "the upload has begun", func() error {
		if !strings.Contains(s.metrics(), `atoll_gateway_limit_in_use{limit="uploads"} 1`) {
			return errors.New("no upload runs")
		}
		return nil
	})

	s.atoll("status", "health ok")
	s.atoll("cluster repair --concurrency 2")
	s.atoll("cluster gc --dry-run")
	s.atoll("node token list")
	s.atoll("upgrade hold")
	s.atoll("robot add ci")
	s.atoll("robot list", "ci")
	s.atoll("robot remove ci")
	s.policy("rules: [{repositories: ['**'], subjects: [anonymous], rights: [admin]}]")
}

// A node without a quorum answers what it knows by itself, and names the quorum where it needs one.
func TestCommandsWorkWithoutQuorum(t *testing.T) {
	s := startSite(t, 3)
	s.Members[1].Crash()
	s.Members[2].Crash()
	s.Eventually(nodetest.FormTimeout, "the node has no quorum", func() error {
		status, err := s.Members[0].Status()
		if err == nil && status.Works.Quorum {
			return errors.New("it still has one")
		}
		return err
	})

	s.atoll("status", "to do", "quorum")
	s.atoll("cluster repair", "without a quorum")
	s.atoll("cluster scrub", "n1")
	s.atoll("upgrade", "level")
	s.refused("upgrade check", "should not be stopped now")
	s.refused("robot add ci", "the cluster has no quorum")

	for _, m := range s.Members[1:] {
		m.Start()
	}
	s.WaitWhole()
}
