package systemtest

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
)

// testdata has an archive for each release, with the data folders of three nodes, a backup, and storedFile. All keys
// and passwords in there were made for these tests.

var storeRelease = flag.Bool("store-release", false, "have TestStoreLastRelease write that release to testdata")

// storedVersions are the releases in testdata, in the order of their levels.
var storedVersions = []string{"0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0"}

const (
	// storedFile has the storedContent.
	storedFile = "content.json"
	// unappliedTag is only in the nodes' logs.
	unappliedTag = "only-in-the-log"
)

// storedContent is what a test must know to use a stored release.
type storedContent struct {
	Password, Secret, Policy, ProjectRobot string
	Settings                               cluster.RepairSettings
	Index, Signature                       []byte
	// Tagged are in releasedRepository. Others has the rest, by the names of otherImages.
	Tagged, Others map[string]storedImage
	Views          views
}

type storedImage struct {
	Config, Manifest []byte
	Layers           [][]byte
}

func storedImageOf(i libraryImage) storedImage { return storedImage{i.config, i.manifest, i.layers} }

func (i storedImage) image() libraryImage {
	return libraryImage{config: i.Config, manifest: i.Manifest, layers: i.Layers}
}

// otherImages names the images of the levels after the first.
func (content *releasedContent) otherImages() map[string]*libraryImage {
	return map[string]*libraryImage{
		"latest": &content.level2.latest, "replaced": &content.level2.replaced,
		"deleted": &content.level2.deleted, "retired": &content.level2.retired,
		"project": &content.level3.image, "banned": &content.level3.banned,
	}
}

func archiveOf(version string) string { return filepath.Join("testdata", version+".tar.zst") }

// TestStoreLastRelease is run once after each release. Later releases must open what it writes.
func TestStoreLastRelease(t *testing.T) {
	if !*storeRelease {
		t.Skip("it writes to testdata: run it with -store-release")
	}
	c, content := foundRelease(t, lastRelease)
	dir := t.TempDir()
	unapplied := c.killWithUnappliedPush(content, dir)
	stored := storedContent{
		Password: content.password, Secret: content.secret, Policy: content.policy, ProjectRobot: content.level3.robot,
		Settings: content.settings, Index: content.index, Signature: content.signature, Views: content.level2.views,
		Tagged: map[string]storedImage{}, Others: map[string]storedImage{unappliedTag: storedImageOf(unapplied)},
	}
	for tag, image := range content.images {
		stored.Tagged[tag] = storedImageOf(image)
	}
	for name, image := range content.otherImages() {
		stored.Others[name] = storedImageOf(*image)
	}
	must(t, os.WriteFile(filepath.Join(dir, storedFile), encoded(stored), 0o600))
	must(t, os.Rename(content.backup, filepath.Join(dir, "backup")))

	var packed bytes.Buffer
	compressor, err := zstd.NewWriter(&packed, zstd.WithEncoderLevel(zstd.SpeedBestCompression))
	must(t, err)
	archive := tar.NewWriter(compressor)
	must(t, errors.Join(archive.AddFS(os.DirFS(dir)), archive.Close(), compressor.Close()))
	must(t, os.WriteFile(archiveOf(lastRelease.version), packed.Bytes(), 0o644))
}

// killWithUnappliedPush pushes an image, and moves the data folders into dir as a power failure may leave them: the
// logs have that push, and the states don't.
func (c *releasedCluster) killWithUnappliedPush(content *releasedContent, dir string) libraryImage {
	c.t.Helper()
	c.stop(c.nodes...)
	for _, n := range c.nodes {
		command(c.t, "cp", "-a", filepath.Join(n.data, "state"), n.data+"-state")
	}
	c.startAll(c.nodes[0].program)
	image := imageOf("", inlineBytes, mirroredBytes)
	must(c.t, c.client("ci", content.secret).pushImage(releasedRepository, unappliedTag, image))
	c.sameState()
	c.kill(c.nodes...)
	for _, n := range c.nodes {
		must(c.t, os.RemoveAll(filepath.Join(n.data, "state")))
		must(c.t, os.Rename(n.data+"-state", filepath.Join(n.data, "state")))
		must(c.t, os.Remove(filepath.Join(n.data, "admin.sock")))
		must(c.t, os.Rename(n.data, filepath.Join(dir, n.name)))
	}
	return image
}

// unpackRelease returns the stopped cluster of a stored release, with its content and the image under unappliedTag.
func unpackRelease(t *testing.T, version string) (*releasedCluster, *releasedContent, libraryImage) {
	t.Helper()
	c := planCluster(t, 3)
	c.zoned = true
	c.nodes, c.spare = c.spare, nil
	dir := filepath.Dir(c.nodes[0].data)
	unpack(t, archiveOf(version), dir)
	text := filetest.ReadBytes(t, filepath.Join(dir, storedFile))
	var stored storedContent
	must(t, json.Unmarshal(text, &stored))

	content := &releasedContent{
		password: stored.Password, secret: stored.Secret, policy: stored.Policy, settings: stored.Settings,
		index: stored.Index, signature: stored.Signature, images: map[string]libraryImage{},
		level2: &level2Content{ci: stored.Secret, views: stored.Views},
		level3: &level3Content{robot: stored.ProjectRobot},
		backup: filepath.Join(dir, "backup"),
	}
	for tag, image := range stored.Tagged {
		content.images[tag] = image.image()
	}
	for name, image := range content.otherImages() {
		*image = stored.Others[name].image()
	}
	return c, content, stored.Others[unappliedTag].image()
}

func unpack(t *testing.T, path, dir string) {
	t.Helper()
	packed := filetest.ReadBytes(t, path)
	decompressor, err := zstd.NewReader(bytes.NewReader(packed))
	must(t, err)
	defer decompressor.Close()
	root, err := os.OpenRoot(dir)
	must(t, err)
	defer root.Close()
	archive := tar.NewReader(decompressor)
	for {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		must(t, err)
		if header.Typeflag == tar.TypeDir {
			must(t, root.MkdirAll(header.Name, header.FileInfo().Mode().Perm()))
			continue
		}
		content, err := io.ReadAll(archive)
		must(t, err)
		must(t, root.WriteFile(header.Name, content, header.FileInfo().Mode().Perm()))
	}
}
