package simtest

import (
	"errors"
	"net/http"
	"time"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
)

// whyTries is how often in a row why must be wrong. Other steps can change an image between the question and the pull.
const whyTries = 4

// askWhy asks whether a pull would work, and then pulls.
func (s *step) askWhy() {
	wanted := s.drawKey(ofTag, ofImage)
	if wanted.name == "" {
		return
	}
	asking := caller{s.node(s.primary), s.drawLogin(projectOf(wanted.scope), "reader")}
	question := access.WhyQuestion{Image: wanted.scope + ":" + wanted.name}
	if isDigest(wanted.name) {
		question.Image = wanted.scope + "@" + wanted.name
	}
	began := time.Now()
	for try := 1; ; try++ {
		answer, err := s.world.call(asking, access.Why, api.WithBody(question))
		if err != nil {
			s.tell("%s %s: %s", question.Image, asking, told(err))
			return
		}
		err = s.clientOf(asking.at, wanted.scope, asking.login).pullWithParts(wanted.name)
		isCalm := s.faults == 0 && s.lastFault.Before(began)
		if !isCalm || answer.Allowed == (err == nil) || errors.Is(err, errPartIsMissing) {
			s.tell("%s %s: allowed is %t, and the pull: %s", question.Image, asking, answer.Allowed, told(err))
			return
		}
		if try == whyTries {
			s.violate(okMeansServed, "why says of %s %s that allowed is %t (%s), but the pull: %s", question.Image, asking, answer.Allowed, answer.Reason, told(err))
			return
		}
		s.sleep(3 * time.Second)
	}
}

// errPartIsMissing leaves why its choice: a missing platform breaks an image that is tagged or runs, and no other.
var errPartIsMissing = errors.New("a platform is missing")

// pullWithParts pulls an image as the clients of all its platforms do.
func (c registryClient) pullWithParts(reference string) error {
	served, _, err := c.getManifest(reference)
	if err != nil {
		return err
	}
	for _, part := range served.parts {
		switch err := c.pullWithParts(part.digest); {
		case statusOf(err) == http.StatusNotFound:
			return errPartIsMissing
		case err != nil:
			return err
		}
	}
	return c.getBlobs(served)
}
