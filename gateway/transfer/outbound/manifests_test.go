package outbound

import (
	"testing"

	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
)

func TestTypeOf(t *testing.T) {
	for _, c := range []struct{ content, sent, want string }{
		{`{"schemaVersion":2,"mediaType":"` + manifests.DockerListType + `"}`, manifests.OCIIndexType, manifests.DockerListType},
		{`{"schemaVersion":2,"config":{}}`, manifests.DockerManifestType, manifests.DockerManifestType},
		{`{"schemaVersion":2,"config":{}}`, "text/plain", manifests.OCIManifestType},
		{`{"schemaVersion":2,"manifests":[]}`, "application/json", manifests.OCIIndexType},
		{`{"schemaVersion":1,"fsLayers":[]}`, "application/json", "application/json"},
		{`{"errors":[]}`, "application/json", "application/json"},
		{`<html>`, "text/html", "text/html"},
	} {
		if got := typeOf([]byte(c.content), c.sent); got != c.want {
			t.Errorf("%s as %s is %s, want %s", c.content, c.sent, got, c.want)
		}
	}
}

func TestHeadersOfManifestsAreOfNoUse(t *testing.T) {
	r := registrytest.New(t, registrytest.Options{})
	image := r.Image("app", "v1")
	for _, header := range [][2]string{{digestHeader, ""}, {digestHeader, "md5:00"}, {"Content-Type", ""}, {"Content-Type", "text/plain; ;"}} {
		mend := r.Inject(t, "/manifests/", registrytest.Header(header[0], header[1]))
		app := newClient(t, Config{URL: r.URL, Role: Source}).Repository("app")
		if found, err := app.Resolve(t.Context(), "v1"); found.Digest != image.Digest {
			t.Errorf("with %q, the tag is at %q: %v", header, found.Digest, err)
		}
		found, body, err := app.FetchReference(t.Context(), image.Digest.String())
		if err != nil || body.Close() != nil || found.MediaType != image.MediaType {
			t.Errorf("with %q, the manifest has the type %q: %v", header, found.MediaType, err)
		}
		mend()
	}
}
