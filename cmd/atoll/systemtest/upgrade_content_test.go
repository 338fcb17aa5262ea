package systemtest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// Sizes that are stored in different ways: in the state of every node, whole on two of them,
// and cut into stripes of several cells.
const (
	inlineBytes   = 3 << 10
	mirroredBytes = 100 << 10
	stripedBytes  = 5<<20 + 1234
	// noteBytes makes a manifest too large for one log entry of the usual size.
	noteBytes = 200 << 10
)

// releasedPolicy has a tag that stays where it is. Its rules come last, so that level2Policy can go on with them.
const releasedPolicy = `# Who may do what at Example Inc.
immutable:
  - {repositories: ["team/**"], tags: ["v*"]}
rules:
  - {repositories: ["**"], subjects: [authenticated], rights: [pull]}
  - {repositories: ["team/**"], subjects: ["group:developers"], rights: [push]}
`

// releasedRepository has everything of releasedContent.
const releasedRepository = "team/app"

// layerOf returns random bytes. Those of a release that is being stored repeat, so that its archive is small. Their
// period is a prime, so neighbouring cells still differ.
func layerOf(size int) []byte {
	const period = 251
	if !*storeRelease {
		return randomBytes(size)
	}
	return bytes.Repeat(randomBytes(period), size/period+1)[:size]
}

// imageOf makes an image of random layers, with a note in its manifest.
func imageOf(note string, sizes ...int) libraryImage {
	image := libraryImage{config: fmt.Appendf(nil, `{"architecture":"amd64","os":"linux","author":%q}`, digestOf(randomBytes(8)))}
	manifest := ocispec.Manifest{
		SchemaVersion: 2, MediaType: ocispec.MediaTypeImageManifest,
		Config: describe(ocispec.MediaTypeImageConfig, image.config), Annotations: map[string]string{"org.example.note": note},
	}
	for _, size := range sizes {
		layer := layerOf(size)
		image.layers = append(image.layers, layer)
		manifest.Layers = append(manifest.Layers, describe(ocispec.MediaTypeImageLayer, layer))
	}
	image.manifest = encoded(manifest)
	return image
}

// encoded is the JSON of a manifest that the test has made.
func encoded(manifest any) []byte {
	content, err := json.Marshal(manifest)
	if err != nil {
		panic(err) // it has nothing that JSON has not
	}
	return content
}

// releasedContent is something of everything that a release can store.
type releasedContent struct {
	// images are there under their tags.
	images map[string]libraryImage
	// index lists two of them, signature refers to the one under v1.
	index, signature []byte
	// upload is where one goes on whose bytes are half there.
	upload string
	blob   []byte
	// password is the user alice's, secret that of the robot ci.
	password, secret string
	policy           string
	settings         cluster.RepairSettings
	level2           *level2Content
	level3           *level3Content
	// backup is a folder with all of it that was there before the upload.
	backup string
}

// foundRelease starts three nodes of a release in three zones, and fills them. It leaves room for two more.
func foundRelease(t *testing.T, r *release) (*releasedCluster, *releasedContent) {
	t.Helper()
	c := planCluster(t, 6)
	c.zoned = true
	c.found(r.program(t), 3)
	c.age()
	content := c.fill()
	content.level3 = c.fillLevel3() // This comes first, since fillLevel2 records what the commands show.
	c.fillLevel4()
	c.fillLevel5(content)
	c.fillLevel6(content)
	c.fillLevel7()
	content.level2 = c.fillLevel2(content)
	c.operate("backup", "--blobs", "--to="+content.backup)
	client := newRegistryClient(c.nodes[1].registry, "ci", content.secret)
	defer client.close()
	must(t, client.login(releasedRepository))
	var err error
	content.upload, err = client.begin(releasedRepository, content.blob[:len(content.blob)/2])
	must(t, err)
	return c, content
}

// age gives a cluster a past: a node has come and gone, and the keys and the authority are not its first.
func (c *releasedCluster) age() {
	c.t.Helper()
	gone := c.add(c.nodes[0].program)
	c.operate("node", "remove", gone.name)
	c.nodes, c.removed = c.nodes[:len(c.nodes)-1], append(c.removed, gone)
	c.waitWell()
	c.operate("cluster", "keys", "rotate")
	c.operate("cluster", "ca", "rotate", "--wait")
	c.makeToken()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fill stores what level 1 has, by the first node's program.
func (c *releasedCluster) fill() *releasedContent {
	c.t.Helper()
	content := &releasedContent{
		images: map[string]libraryImage{
			"v1": imageOf("", inlineBytes, mirroredBytes, stripedBytes), "large": imageOf(strings.Repeat("x", noteBytes), inlineBytes), "latest": imageOf("", mirroredBytes),
		},
		blob:     layerOf(stripedBytes),
		password: c.operate("user", "add", "alice", "--group=developers"),
		secret:   c.operate("robot", "create", "ci", "--group=developers"),
		backup:   filepath.Join(c.t.TempDir(), "backup"),
		policy:   releasedPolicy,
	}
	c.operate("policy", "set", filetest.Temp(c.t, content.policy))
	c.operate("cluster", "repair", "--rate=48MiB", "--concurrency=3")
	c.operate("cluster", "rebalance", "--pause")
	content.settings = c.repairSettings()

	client := newRegistryClient(c.nodes[1].registry, "ci", content.secret)
	defer client.close()
	for tag, image := range content.images {
		if err := client.pushImage(releasedRepository, tag, image); err != nil {
			c.t.Fatal(err)
		}
	}
	v1 := content.images["v1"]
	content.signature, _ = v1.signature(c.t)
	content.index = encoded(ocispec.Index{
		SchemaVersion: 2, MediaType: ocispec.MediaTypeImageIndex, Manifests: []ocispec.Descriptor{v1.descriptor(), content.images["latest"].descriptor()},
	})
	content.push(c.t, client)
	return content
}

// push pushes what is not an image.
func (content *releasedContent) push(t *testing.T, client *registryClient) {
	t.Helper()
	_, layer := content.images["v1"].signature(t)
	for _, blob := range [][]byte{layer, ocispec.DescriptorEmptyJSON.Data} {
		if err := client.pushBlob(releasedRepository, blob); err != nil {
			t.Fatal(err)
		}
	}
	if err := client.pushManifest(releasedRepository, digestOf(content.signature), ocispec.MediaTypeImageManifest, content.signature); err != nil {
		t.Fatal(err)
	}
	if err := client.pushManifest(releasedRepository, "all", ocispec.MediaTypeImageIndex, content.index); err != nil {
		t.Fatal(err)
	}
}

func (c *releasedCluster) repairSettings() cluster.RepairSettings {
	c.t.Helper()
	repair, err := remote.Call(c.t.Context(), c.nodes[0].data, cluster.GetRepair, api.None{})
	if err != nil {
		c.t.Fatal(err)
	}
	return repair.Settings
}

// check reads all content through each node, byte for byte, as the user and as the robot, and
// tries whether the policy holds.
func (content *releasedContent) check(c *releasedCluster) {
	c.t.Helper()
	for _, n := range c.nodes {
		for name, secret := range map[string]string{"alice": content.password, "ci": content.secret} {
			client := newRegistryClient(n.registry, name, secret)
			if err := content.read(client); err != nil {
				c.t.Errorf("%s reads through %s: %v", name, n.name, err)
			}
			client.close()
		}
	}
	if got := c.operate("policy", "show"); got != strings.TrimSpace(content.policy) {
		c.t.Errorf("the policy is now:\n%s", got)
	}
	client := newRegistryClient(c.nodes[0].registry, "ci", content.secret)
	defer client.close()
	if err := client.pushImage(releasedRepository, "v1", imageOf("another", inlineBytes)); statusOf(err) != http.StatusForbidden {
		c.t.Errorf("an immutable tag was moved: %v", err)
	}
	if err := client.pushImage("other/app", "one", imageOf("", inlineBytes)); statusOf(err) != http.StatusForbidden {
		c.t.Errorf("a push without the right to: %v", err)
	}
}

// read reads it once.
func (content *releasedContent) read(client *registryClient) error {
	for tag, image := range content.images {
		if err := client.pullImage(releasedRepository, tag, image); err != nil {
			return err
		}
	}
	for reference, manifest := range map[string][]byte{"all": content.index, digestOf(content.signature): content.signature} {
		if err := client.pull(releasedRepository+"/manifests/"+reference, digestOf(manifest)); err != nil {
			return err
		}
	}
	path := "/v2/" + releasedRepository + "/referrers/" + digestOf(content.images["v1"].manifest)
	_, referrers, err := client.do(http.StatusOK, http.MethodGet, path, nil, nil)
	if err == nil && !strings.Contains(string(referrers), digestOf(content.signature)) {
		err = fmt.Errorf("%s lists %s", path, referrers)
	}
	return err
}

// checkSettings wants the settings that the cluster had.
func (content *releasedContent) checkSettings(c *releasedCluster) {
	c.t.Helper()
	if got := c.repairSettings(); got != content.settings {
		c.t.Errorf("settings are %+v, want %+v", got, content.settings)
	}
}

// finishUpload goes on with the upload that the release began.
func (content *releasedContent) finishUpload(c *releasedCluster) {
	c.t.Helper()
	client := newRegistryClient(c.nodes[len(c.nodes)-1].registry, "ci", content.secret)
	defer client.close()
	at, err := url.Parse(content.upload)
	if err != nil {
		c.t.Fatal(err)
	}
	if err := client.login(releasedRepository); err != nil {
		c.t.Fatal(err)
	}
	next, err := client.resume(at.RequestURI(), content.blob[len(content.blob)/2:])
	if err == nil {
		err = client.finish(next, digestOf(content.blob))
	}
	if err == nil {
		err = client.pull(releasedRepository+"/blobs/"+digestOf(content.blob), digestOf(content.blob))
	}
	if err != nil {
		c.t.Errorf("the upload of before goes on: %v", err)
	}
}

// moveTags makes so many log entries: tags that move between two images.
func (content *releasedContent) moveTags(c *releasedCluster, entries int) {
	c.t.Helper()
	const clients = 32
	images := [][]byte{content.images["v1"].manifest, content.images["latest"].manifest}
	var running sync.WaitGroup
	defer running.Wait()
	for i := range clients {
		running.Go(func() {
			client := newRegistryClient(c.nodes[i%2].registry, "ci", content.secret)
			defer client.close()
			err := client.login(releasedRepository)
			for moved := 0; moved <= entries/clients && err == nil; moved++ {
				err = client.pushManifest(releasedRepository, fmt.Sprintf("moved%d", i), ocispec.MediaTypeImageManifest, images[moved%2])
			}
			if err != nil {
				c.t.Errorf("move tags: %v", err)
			}
		})
	}
}
