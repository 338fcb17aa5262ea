package simtest

import (
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/freeze"
)

// freeze stops all changes of images for a while. If the operator's call to end that fails, the status names the remedy.
func (s *step) freeze() {
	at := s.primary
	if at.restore != nil || s.freezing {
		return
	}
	s.freezing = true
	defer func() { s.freezing = false }()
	c, thaws := s.operator(at), s.thaws
	err := s.request(c, freeze.FreezeCluster, api.WithBody(freeze.NewFreeze{Reason: "a move"}))()
	s.tell("%s: %s", c, told(err))
	s.sleep(s.between(0, 30*time.Second))
	if at != s.primary {
		return
	}
	if err == nil && s.tryCanary(s.node(at)) == nil && s.thaws == thaws && at == s.primary && !s.pair.promoting {
		s.violate(withdrawnIsRefused, "%s has taken a push while it was frozen", at.name)
	}
	s.tell("the end: %s", told(s.unfreeze(s.node(at))))
}

func (s *step) unfreeze(at *machine) error {
	s.thaws++
	return s.request(bySocket(at), freeze.UnfreezeCluster, api.None{})()
}
