package harbor

import (
	"slices"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/internal/harbor/harbortest"
)

func openImages(t *testing.T, s *harbortest.Server, user string) *Images {
	t.Helper()
	images, err := connect(t, s, user, harbortest.Password).Images(t.Context(), nil, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	return images
}

func TestOneLoginUntilItEnds(t *testing.T) {
	s := harbortest.New(t)
	image := s.Artifact("payments/api", time.Now(), time.Time{}, "v1")
	images := openImages(t, s, "admin")
	for logins := int64(1); logins <= 2; logins++ {
		_, manifestErr := images.Manifest(t.Context(), "payments/api", image.Digest.String())
		_, fileErr := images.client.Translate(t.Context(), Options{})
		if manifestErr != nil || fileErr != nil || s.Hashed.Load() != logins {
			t.Errorf("%d logins, want %d: %v, %v", s.Hashed.Load(), logins, manifestErr, fileErr)
		}
		s.EndSessions()
	}
}

func TestEndedSessionHidesNoProject(t *testing.T) {
	s := harbortest.New(t)
	images := openImages(t, s, "admin")
	s.EndSessions()
	if names, err := images.Repositories(t.Context()); err != nil || !slices.Contains(names, "payments/api") {
		t.Errorf("repositories %v, %v", names, err)
	}
}

func TestRobotReadsWithOneToken(t *testing.T) {
	s := harbortest.New(t)
	image := s.Artifact("payments/api", time.Now(), time.Time{}, "v1")
	images := openImages(t, s, "robot$backup")
	before := s.Hashed.Load()
	for range 3 {
		if _, err := images.Manifest(t.Context(), "payments/api", image.Digest.String()); err != nil || s.Hashed.Load() != before+1 {
			t.Errorf("%d logins: %v", s.Hashed.Load()-before, err)
		}
	}
}
