package harbortest

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	v1 "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
)

func artifactsOf(repository string) string {
	project, name, _ := strings.Cut(repository, "/")
	return "/projects/" + project + "/repositories/" + name + "/artifacts"
}

func stamp(at time.Time) string { return at.UTC().Format("2006-01-02T15:04:05.000Z") }

// Artifact adds an image with tags. It was never pulled if that time is zero.
func (s *Server) Artifact(repository string, pushed, pulled time.Time, tags ...string) registrytest.Image {
	image := s.Registry.Image(repository, "", []byte(repository+stamp(pushed)))
	s.addArtifact(repository, image.Descriptor, pushed, pulled, tags)
	return image
}

// Index is Artifact for an image of two platforms, and returns its digest and theirs.
func (s *Server) Index(repository string, pushed, pulled time.Time, tags ...string) []string {
	amd := s.Registry.Image(repository, "", []byte("amd64"+stamp(pushed)))
	arm := s.Registry.Image(repository, "", []byte("arm64"+stamp(pushed)))
	index := s.Registry.Index(repository, "", amd.For("linux/amd64"), arm.For("linux/arm64"))
	s.AddIndex(repository, index, pushed, pulled, tags, amd.Descriptor, arm.Descriptor)
	return []string{index.Digest.String(), amd.Digest.String(), arm.Digest.String()}
}

// AddIndex lists an index that Registry has. Its parts are listed only to those who ask for them.
func (s *Server) AddIndex(repository string, index v1.Descriptor, pushed, pulled time.Time, tags []string, parts ...v1.Descriptor) {
	s.addArtifact(repository, index, pushed, pulled, tags)
	var references []Object
	for _, part := range parts {
		references = append(references, Object{"child_digest": part.Digest})
		s.edit(repository, part.Digest.String(), "is_part", true)
	}
	s.edit(repository, index.Digest.String(), "references", references)
}

func (s *Server) addArtifact(repository string, image v1.Descriptor, pushed, pulled time.Time, tags []string) {
	var listed []Object
	for _, tag := range tags {
		s.Registry.Tag(repository, tag, image.Digest)
		listed = append(listed, Object{"name": tag, "push_time": stamp(pushed), "pull_time": stamp(time.Time{})})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastID++
	others, _ := s.answers[artifactsOf(repository)].([]any)
	s.answers[artifactsOf(repository)] = append(others, Object{
		"id": s.lastID, "digest": image.Digest.String(), "manifest_media_type": image.MediaType, "push_time": stamp(pushed), "pull_time": stamp(pulled), "tags": listed,
	})
}

// Accessory adds a signature that neither a tag nor the referrers API shows, and returns its digest.
func (s *Server) Accessory(repository string, subject registrytest.Image) string {
	digest := s.Registry.Image(repository, "", []byte(subject.Digest)).Digest.String()
	s.edit(repository, subject.Digest.String(), "accessories", []Object{{"digest": digest, "type": "signature.cosign"}})
	return digest
}

// Pull sets when an artifact was last pulled.
func (s *Server) Pull(repository, digest string, at time.Time) {
	s.edit(repository, digest, "pull_time", stamp(at))
}

func (s *Server) edit(repository, digest, field string, value any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, artifact := range s.list(artifactsOf(repository)) {
		if artifact["digest"] == digest {
			artifact[field] = value
		}
	}
}

// notePull takes each GET of a manifest for a pull, except those of Harbor's replication.
func (s *Server) notePull(q *http.Request) {
	repository, digest, found := strings.Cut(strings.TrimPrefix(q.URL.Path, "/v2/"), "/manifests/")
	if found && q.Method == http.MethodGet && q.UserAgent() != "harbor-registry-client" {
		s.Pull(repository, digest, time.Now())
	}
}

// Delete deletes a manifest with its tags.
func (s *Server) Delete(repository, digest string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var left []any
	for _, artifact := range s.list(artifactsOf(repository)) {
		if artifact["digest"] != digest {
			left = append(left, artifact)
			continue
		}
		for _, tag := range artifact["tags"].([]Object) {
			s.Registry.Delete(repository, tag["name"].(string))
		}
	}
	s.answers[artifactsOf(repository)] = left
	s.Registry.DeleteReferrer(repository, digest)
}

// Block has a check for vulnerable or unsigned images refuse a manifest. Then only the folder Storage has it.
func (s *Server) Block(t testing.TB, repository string, manifest v1.Descriptor) {
	t.Helper()
	s.blocked.Store("/v2/"+repository+"/manifests/"+manifest.Digest.String(), true)
	s.Store(t, repository, manifest)
}

// Store puts a manifest of Registry into the folder Storage.
func (s *Server) Store(t testing.TB, repository string, manifest v1.Descriptor) {
	t.Helper()
	path := "/v2/" + repository + "/manifests/" + manifest.Digest.String()
	stored := httptest.NewRecorder()
	s.Registry.ServeHTTP(stored, httptest.NewRequest(http.MethodGet, path, nil))
	hex := manifest.Digest.Encoded()
	for name, content := range map[string][]byte{
		"repositories/" + repository + "/_manifests/revisions/sha256/" + hex + "/link": []byte(manifest.Digest),
		"blobs/sha256/" + hex[:2] + "/" + hex + "/data":                                stored.Body.Bytes(),
	} {
		name = filepath.Join(s.Storage, "docker/registry/v2", name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, content, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

func (s *Server) serveRegistry(w http.ResponseWriter, q *http.Request, who string) {
	switch _, blocked := s.blocked.Load(q.URL.Path); {
	case who == "", q.URL.Path != "/v2/" && q.Header.Get("Authorization") == "": // A cookie is not enough for a repository.
		w.Header().Set("Www-Authenticate", `Bearer realm="`+s.URL+`/service/token",service="harbor-registry"`)
		Refuse(w, http.StatusUnauthorized, "unauthorized")
	case blocked:
		Refuse(w, http.StatusPreconditionFailed, "the project's policy forbids this pull")
	default:
		s.notePull(q)
		s.Registry.ServeHTTP(w, q)
	}
}
