package contents

import (
	"fmt"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/gateway/api"
)

// configOf is a config of an image for a platform, with a history of two layers.
func configOf(t testing.TB, architecture string, labels map[string]string) []byte {
	t.Helper()
	return encode(t, ocispec.Image{
		Author: "ann", OS: "linux", Architecture: architecture,
		Config: ocispec.ImageConfig{
			User: "1000", ExposedPorts: map[string]struct{}{"80/tcp": {}, "443/tcp": {}}, Env: []string{"PATH=/bin", "A=b=c"}, Entrypoint: []string{"/app"},
			Cmd: []string{"serve"}, WorkingDir: "/srv", StopSignal: "SIGINT", Labels: labels, Volumes: map[string]struct{}{"/data": {}},
		},
		History: []ocispec.History{{CreatedBy: "ADD rootfs"}, {CreatedBy: "ENV A=b=c", EmptyLayer: true}, {CreatedBy: "COPY app", Comment: "buildkit"}},
	})
}

func TestImage(t *testing.T) {
	r := open(t, nil)
	config := configOf(t, "amd64", map[string]string{"version": "1"})
	image := r.pushImage("app", config, []int64{5_000_000, 700}, "v1")
	arm := r.pushImage("app", configOf(t, "arm64", nil), []int64{5_000_000, 800})
	image.Platform, arm.Platform = &ocispec.Platform{OS: "linux", Architecture: "amd64"}, &ocispec.Platform{OS: "linux", Architecture: "arm64", Variant: "v8"}
	missing := ocispec.Descriptor{MediaType: ocispec.MediaTypeImageManifest, Digest: digest.FromString("missing"), Size: 7, Platform: &ocispec.Platform{OS: "windows", Architecture: "amd64", OSVersion: "10.0"}}
	attestation := r.putManifest("app", ocispec.Manifest{
		SchemaVersion: 2, Config: r.pushBlob("app", ocispec.MediaTypeImageConfig, []byte(`{}`), 0),
		Layers: []ocispec.Descriptor{r.pushBlob("app", "application/vnd.in-toto+json", []byte(`{"a":1}`), 0)},
	}, ocispec.MediaTypeImageManifest)
	attestation.Annotations = map[string]string{referenceTypeAnnotation: "attestation-manifest", referenceDigestAnnotation: string(image.Digest)}
	listed := r.putManifest("app", ocispec.Index{
		SchemaVersion: 2, Manifests: []ocispec.Descriptor{image, arm, missing, attestation}, Annotations: map[string]string{"title": "App"},
	}, ocispec.MediaTypeImageIndex, "all")

	one := r.get[Image]("/image", "repository", "app", "reference", "v1")
	p := one.Platforms[0]
	wantConfig := &Config{
		Author: "ann", Entrypoint: []string{"/app"}, Command: []string{"serve"}, Environment: []string{"PATH=/bin", "A=b=c"}, User: "1000", Directory: "/srv",
		Ports: []string{"443/tcp", "80/tcp"}, Volumes: []string{"/data"}, StopSignal: "SIGINT", Labels: map[string]string{"version": "1"},
	}
	if !reflect.DeepEqual(p.Config, wantConfig) || p.Name != "linux/amd64" || p.Problem != "" {
		t.Errorf("%+v, config %+v", p, p.Config)
	}
	wantBytes := uint64(image.Size) + uint64(len(config)) + 5_000_700
	if one.Bytes != wantBytes || p.Bytes != wantBytes || one.By != "user:ann" || one.Pushed == nil || one.Digest != string(image.Digest) {
		t.Errorf("%+v, want %d bytes", one, wantBytes)
	}
	if len(p.Layers) != 2 || p.Layers[0].Command != "ADD rootfs" || p.Layers[1].Command != "COPY app" || p.Layers[1].Bytes != 700 {
		t.Errorf("layers %+v", p.Layers)
	}
	if len(p.Steps) != 3 || p.Steps[1].Layer != 0 || p.Steps[2].Layer != 2 {
		t.Errorf("steps %+v", p.Steps)
	}

	all := r.get[Image]("/image", "repository", "app", "reference", string(listed.Digest))
	var names []string
	for _, p := range all.Platforms {
		names = append(names, fmt.Sprint(p.Name, p.OSVersion, " ", len(p.Layers), p.Missing, p.Config != nil))
	}
	want := []string{"linux/amd64 2 false true", "linux/arm64/v8 2 false true", "windows/amd6410.0 0 true false", " 1 false false"}
	if !slices.Equal(names, want) || all.Platforms[3].Attests != string(image.Digest) || all.Annotations["title"] != "App" {
		t.Errorf("%q\nwant %q, %+v", names, want, all)
	}
	// The large layer, which both platforms have, counts once.
	if all.Bytes > 5_010_000 || all.Bytes < 5_001_500 {
		t.Errorf("%d bytes of both platforms", all.Bytes)
	}
}

// TestHostileConfigs pushes as configs what no tool would write. What can be told is told, as the text that it is.
func TestHostileConfigs(t *testing.T) {
	r := open(t, nil)
	long := strings.Repeat("x", 100<<10)
	for _, test := range []struct {
		name, config, problem string
		labels                map[string]string
	}{
		{"markup", `{"config":{"Labels":{"<script>alert(1)</script>":"<img src=x onerror=alert(1)>&amp;"}}}`, "", map[string]string{"<script>alert(1)</script>": "<img src=x onerror=alert(1)>&amp;"}},
		{"long", `{"config":{"Labels":{"long":"` + long + `"}}}`, "", map[string]string{"long": long}},
		{"right to left", `{"config":{"Labels":{"a":"\u202egpj.exe"}}}`, "", map[string]string{"a": "\u202egpj.exe"}},
		{"control", `{"config":{"Labels":{"a":"\u001b[2J\u0000\u2028"}}}`, "", map[string]string{"a": "\x1b[2J\x00\u2028"}},
		{"invalid UTF-8", "{\"config\":{\"Labels\":{\"a\":\"\xff\xfe\"}}}", "", map[string]string{"a": "\ufffd\ufffd"}},
		{"no JSON", "\x7fELF", "the config is no JSON", nil},
		{"empty", "", "the config is no JSON", nil},
		{"a list", "[]", "wrong type", nil},
		{"wrong types", `{"history":7,"config":{"Env":"A=b","Labels":{"a":"b"}}}`, "wrong type", map[string]string{"a": "b"}},
		{"wrong type of a long name", `{"config":{"Labels":{"` + long + `":1}}}`, "... is of the wrong type", nil},
		{"deep", strings.Repeat("[", 20_000), "the config is no JSON", nil},
		{"many values", `{"history":[` + strings.Repeat("{},", 100_000) + `{}]}`, "more than 50000 values", nil},
		{"large", `{"a":"` + strings.Repeat(long, 11) + `"}`, "bytes, and is not shown", nil},
		{"more history than layers", `{"history":[{"created_by":"a"},{"created_by":"b"}]}`, "", nil},
	} {
		r.pushImage("app", []byte(test.config), []int64{10}, "v1")
		image := r.get[Image]("/image", "repository", "app", "reference", "v1")
		p := image.Platforms[0]
		if !strings.Contains(p.Problem, test.problem) || (p.Problem == "") != (test.problem == "") || len(p.Layers) != 1 {
			t.Errorf("%s: problem %q, %d layers", test.name, p.Problem, len(p.Layers))
		}
		if test.labels != nil && (p.Config == nil || !reflect.DeepEqual(p.Config.Labels, test.labels)) {
			t.Errorf("%s: %.300v", test.name, p.Config)
		}
		if p.Layers[0].Command != "" {
			t.Errorf("%s: nobody knows which step made the layer: %q", test.name, p.Layers[0].Command)
		}
		if list := r.get[api.List[Tag]]("/tags", "repository", "app"); len(list.Items) != 1 {
			t.Errorf("%s: %+v", test.name, list)
		}
	}
	// A config whose shards can't be read, and one whose bytes have rotted.
	for name, harm := range map[string]func(string){
		"lost":   func(config string) { delete(r.stored, config) },
		"rotten": func(config string) { r.stored[config] = make([]byte, len(r.stored[config])) },
	} {
		config := []byte(`{"a":"` + long + name + `"}`)
		r.pushImage("app", config, nil, "v1")
		harm(string(digest.FromBytes(config)))
		if p := r.get[Image]("/image", "repository", "app", "reference", "v1").Platforms[0]; p.Problem == "" || p.Config != nil {
			t.Errorf("%s: %+v", name, p)
		}
	}
	if w := r.ask(root, http.MethodGet, "/image", "repository", "app", "reference", "<v1>"); w.Code != http.StatusBadRequest {
		t.Errorf("a reference that is none: %d", w.Code)
	}
}

// TestManyPlatforms bounds what one answer has of an index whose images are as large as they may be.
func TestManyPlatforms(t *testing.T) {
	r := open(t, nil)
	index := ocispec.Index{SchemaVersion: 2}
	for i := range maxPlatforms + 10 {
		config := fmt.Appendf(nil, `{"config":{"Labels":{"a":"%s"}},"n":%d}`, strings.Repeat("y", 500<<10*min(1, max(0, 40-i))), i)
		index.Manifests = append(index.Manifests, r.pushImage("app", config, nil))
	}
	r.putManifest("app", index, ocispec.MediaTypeImageIndex, "all")
	w := r.ask(root, http.MethodGet, "/image", "repository", "app", "reference", "all")
	if w.Code != http.StatusOK || w.Body.Len() > readBytes+imageBytesOfState {
		t.Errorf("%d with %d bytes", w.Code, w.Body.Len())
	}
	image := r.get[Image]("/image", "repository", "app", "reference", "all")
	leftOut := 0
	for _, p := range image.Platforms {
		if p.Problem == errLeftOut.Error() {
			leftOut++
		}
	}
	if len(image.Platforms) != maxPlatforms || image.Omitted != 10 || leftOut == 0 || leftOut == maxPlatforms {
		t.Errorf("%d platforms, %d omitted, %d left out", len(image.Platforms), image.Omitted, leftOut)
	}
}

// imageBytesOfState is what the state gives for one image, and some more for what surrounds it.
const imageBytesOfState = 9 << 20

// TestHugeIndex: an index of manifests that each list thousands of layers is described in part, so that it can't fill the memory.
func TestHugeIndex(t *testing.T) {
	r := open(t, nil)
	const images, padding = 160, 130_000
	config := r.pushBlob("team/app", ocispec.MediaTypeImageConfig, configOf(t, "amd64", nil), 0)
	index := ocispec.Index{SchemaVersion: 2}
	for i := range images {
		image := ocispec.Manifest{SchemaVersion: 2, Config: config}
		image.Subject = &config // Annotations of referrers are in their records.
		image.Annotations = map[string]string{fmt.Sprint(i): strings.Repeat("x", padding)}
		index.Manifests = append(index.Manifests, r.putManifest("team/app", image, ocispec.MediaTypeImageManifest))
	}
	r.putManifest("team/app", index, ocispec.MediaTypeImageIndex, "huge")
	records, _, err := r.store.ImageRecords(t.Context(), "team/app", "huge")
	if err != nil || !records.Partial || len(records.Parts) == 0 || len(records.Parts) == images {
		t.Errorf("%v; %d of %d images are read", err, len(records.Parts), images)
	}
	image := r.get[Image]("/image", "repository", "team/app", "reference", "huge")
	if len(image.Platforms) == 0 || len(image.Platforms)+image.Omitted != images {
		t.Errorf("%d are described, %d omitted", len(image.Platforms), image.Omitted)
	}
	if tags := r.get[api.List[Tag]]("/tags", "repository", "team/app"); len(tags.Items) != 1 {
		t.Errorf("tags are %+v", tags)
	}
}

func TestManifestWithTooManyValues(t *testing.T) {
	r := open(t, nil)
	config := r.pushBlob("team/app", ocispec.MediaTypeImageConfig, configOf(t, "amd64", nil), 0)
	image := ocispec.Manifest{SchemaVersion: 2, Config: config}
	image.Config.URLs = make([]string, maxManifestValues/2)
	part := r.putManifest("team/app", image, ocispec.MediaTypeImageManifest)
	index := ocispec.Index{Versioned: image.Versioned, Manifests: []ocispec.Descriptor{part, part}}
	r.putManifest("team/app", index, ocispec.MediaTypeImageIndex, "twice")
	shown := r.get[Image]("/image", "repository", "team/app", "reference", "twice").Platforms
	if len(shown) != 2 || shown[0].Problem != "" || shown[1].Problem != errManyValues.Message {
		t.Errorf("the platforms are %+v", shown)
	}
}

func TestDifference(t *testing.T) {
	r := open(t, nil)
	r.pushImage("app", configOf(t, "amd64", map[string]string{"version": "1", "gone": "x"}), []int64{50_000, 700}, "v1")
	r.pushImage("new", configOf(t, "amd64", map[string]string{"version": "2", "come": "y"}), []int64{50_000, 900, 30}, "v2")
	d := r.get[Difference]("/difference", "repository", "new", "from-repository", "app", "from", "v1", "to", "v2")
	if len(d.Platforms) != 1 {
		t.Fatalf("%+v", d)
	}
	p := d.Platforms[0]
	if p.CommonBytes != 50_000 || p.AddedBytes != 930 || len(p.Common) != 1 || len(p.Added) != 2 || len(p.Removed) != 1 || p.Removed[0].Bytes != 700 {
		t.Errorf("layers %+v", p)
	}
	var changes []string
	for _, change := range p.Config {
		text := func(value *string) string {
			if value == nil {
				return "-"
			}
			return *value
		}
		changes = append(changes, fmt.Sprint(change.Field, " ", change.Name, " ", text(change.From), " ", text(change.To)))
	}
	if want := []string{"labels come - y", "labels gone x -", "labels version 1 2"}; !slices.Equal(changes, want) {
		t.Errorf("%q, want %q", changes, want)
	}
}

// TestCompare matches platforms.
func TestCompare(t *testing.T) {
	image := func(names ...string) *Image {
		i := &Image{}
		for _, name := range names {
			p := Platform{Name: name, Digest: "of " + name}
			if name == "" {
				p.Attests = "something"
			}
			i.Platforms = append(i.Platforms, p)
		}
		return i
	}
	for _, test := range []struct {
		from, to               *Image
		common, removed, added string
	}{
		{image("a"), image("b"), "b", "", ""}, // one image each
		{image("a", "b"), image("b", "c", ""), "b", "a", "c"},
		{image("a", "a"), image("a", "b"), "a", "a", "b"},
		{image(), image("a"), "", "", "a"},
		{image("", ""), image(""), "", "", ""},
	} {
		d := compare(test.from, test.to)
		var common []string
		for _, p := range d.Platforms {
			common = append(common, p.Name)
		}
		if got := [3]string{strings.Join(common, " "), strings.Join(d.Removed, " "), strings.Join(d.Added, " ")}; got != [3]string{test.common, test.removed, test.added} {
			t.Errorf("%+v and %+v: %q", test.from, test.to, got)
		}
	}
}
