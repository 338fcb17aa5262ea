package nodetest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"oras.land/oras-go/v2"
	"oras.land/oras-go/v2/content/memory"
	"oras.land/oras-go/v2/registry/remote"
)

// makeImage makes an image of a platform, whose config is larger than what the state keeps if large is set. It returns its size with all
// that it refers to.
func makeImage(t *testing.T, store *memory.Store, architecture string, large bool) (image ocispec.Descriptor, size uint64) {
	t.Helper()
	push := func(mediaType string, content []byte) ocispec.Descriptor {
		d, err := oras.PushBytes(t.Context(), store, mediaType, content)
		if err != nil {
			t.Fatal(err)
		}
		size += uint64(d.Size)
		return d
	}
	platform := ocispec.Platform{OS: "linux", Architecture: architecture}
	labels := map[string]string{"org.opencontainers.image.title": "<b>app</b>"}
	if large {
		labels["text"] = strings.Repeat("x", 100<<10)
	}
	config, err := json.Marshal(ocispec.Image{Platform: platform, Config: ocispec.ImageConfig{Entrypoint: []string{"/app"}, Labels: labels}, History: []ocispec.History{{CreatedBy: "COPY app"}}})
	if err != nil {
		t.Fatal(err)
	}
	configured := push(ocispec.MediaTypeImageConfig, config)
	layers := []ocispec.Descriptor{push(ocispec.MediaTypeImageLayer, append(Bytes(7, 300_000), architecture...))}
	image, err = oras.PackManifest(t.Context(), store, oras.PackManifestVersion1_1, "", oras.PackManifestOptions{ConfigDescriptor: &configured, Layers: layers})
	if err != nil {
		t.Fatal(err)
	}
	image.Platform, image.Annotations = &platform, nil
	return image, size + uint64(image.Size)
}

// TestContents pushes an image for two platforms by a client's library, and has each node say what it is made of.
func TestContents(t *testing.T) {
	t.Parallel()
	c, store := Start(t, 3), memory.New()
	amd64, size := makeImage(t, store, "amd64", false)
	arm64, more := makeImage(t, store, "arm64", true)
	index, err := json.Marshal(ocispec.Index{SchemaVersion: 2, MediaType: ocispec.MediaTypeImageIndex, Manifests: []ocispec.Descriptor{amd64, arm64}})
	if err != nil {
		t.Fatal(err)
	}
	listed, err := oras.PushBytes(t.Context(), store, ocispec.MediaTypeImageIndex, index)
	if err == nil {
		err = store.Tag(t.Context(), listed, "v1")
	}
	if err != nil {
		t.Fatal(err)
	}
	repository, err := remote.NewRepository(strings.TrimPrefix(c.Members[0].URL(), "http://") + "/team/app")
	if err != nil {
		t.Fatal(err)
	}
	repository.PlainHTTP = true
	if _, err := oras.Copy(t.Context(), store, "v1", repository, "v1", oras.DefaultCopyOptions); err != nil {
		t.Fatal(err)
	}
	sbom, err := oras.PackManifest(t.Context(), repository, oras.PackManifestVersion1_1, "application/spdx+json", oras.PackManifestOptions{Subject: &listed})
	if err != nil {
		t.Fatal(err)
	}

	total := size + more + uint64(listed.Size)
	for _, m := range c.Members {
		var tags struct {
			Items []struct {
				Name, Digest string
				Bytes        uint64
				Platforms    []string
			}
		}
		m.getContents("/tags", &tags)
		if len(tags.Items) != 1 || tags.Items[0].Bytes != total || !slices.Equal(tags.Items[0].Platforms, []string{"linux/amd64", "linux/arm64"}) {
			t.Errorf("%s: tags %+v, want %d bytes", m.Config.Name, tags, total)
		}
		var image struct {
			Digest    string
			Bytes     uint64
			Platforms []struct {
				Name, Problem string
				Bytes         uint64
				Config        struct{ Labels map[string]string }
				Layers        []struct{ Command string }
			}
		}
		m.getContents("/image?reference=v1", &image)
		if image.Digest != string(listed.Digest) || image.Bytes != total || len(image.Platforms) != 2 || image.Platforms[0].Bytes != size || image.Platforms[1].Bytes != more {
			t.Fatalf("%s: %+v, want %d bytes, of which %d and %d", m.Config.Name, image, total, size, more)
		}
		for _, p := range image.Platforms {
			if p.Problem != "" || p.Config.Labels["org.opencontainers.image.title"] != "<b>app</b>" || len(p.Layers) != 1 || p.Layers[0].Command != "COPY app" {
				t.Errorf("%s: %.500s", m.Config.Name, fmt.Sprint(p))
			}
		}
		var referrers struct {
			Items []struct{ Kind, Digest string }
		}
		m.getContents("/referrers?reference=v1", &referrers)
		if len(referrers.Items) != 1 || referrers.Items[0].Kind != "sbom" || referrers.Items[0].Digest != string(sbom.Digest) {
			t.Errorf("%s: referrers %+v", m.Config.Name, referrers)
		}
	}
	c.Members[1].wantStatus(http.StatusOK, http.MethodDelete, "/api/v1/repository?repository=team/app", nil, nil)
	for _, m := range c.Members {
		m.wantStatus(http.StatusNotFound, http.MethodGet, "/api/v1/repository?repository=team/app", nil, nil)
		m.wantStatus(http.StatusNotFound, http.MethodGet, "/v2/team/app/manifests/v1", nil, nil)
	}
	c.Check()
}

// getContents asks a member about the repository team/app.
func (m *Member) getContents(path string, answer any) {
	m.cluster.t.Helper()
	at, err := url.Parse("/api/v1" + path)
	if err != nil {
		m.cluster.t.Fatal(err)
	}
	query := at.Query()
	query.Set("repository", "team/app")
	at.RawQuery = query.Encode()
	_, content, err := m.expect(http.StatusOK, http.MethodGet, at.String(), nil)
	if err == nil {
		err = json.Unmarshal(content, answer)
	}
	if err != nil {
		m.cluster.t.Fatalf("GET %s on %s: %v", at, m.Config.Name, err)
	}
}
