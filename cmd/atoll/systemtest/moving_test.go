package systemtest

import (
	"regexp"
	"strings"
	"testing"

	"golang.org/x/crypto/bcrypt"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// The commands of docs/moving.md work, from a docker-registry that clients have filled to the tools that read an export.
func TestMovingPage(t *testing.T) {
	besideOthers(t)
	needtest.Programs(t, "docker-registry", "skopeo")
	requireDocker(t)
	dir, atoll, crane, podman := t.TempDir(), program(t, "atoll"), program(t, "crane"), containersTool(t, "podman")
	hash, _ := bcrypt.GenerateFromPassword([]byte("sesame"), bcrypt.MinCost)
	writeBelow(t, dir+"/htpasswd", append([]byte("ann:"), hash...))
	writeBelow(t, dir+"/old.password", []byte("sesame\n"))
	writeBelow(t, dir+"/docker/registry/config.yml", []byte("version: 0.1\nhttp: {addr: ':5000'}\n"))
	setenv(t, "DOCKER_CONFIG", t.TempDir())
	setenv(t, "REGISTRY_STORAGE_FILESYSTEM_ROOTDIRECTORY", dir+"/registry")
	old := withoutScheme(startReference(t, "auth: {htpasswd: {realm: old, path: "+dir+"/htpasswd}}"))
	command(t, crane, "auth", "login", old, "--username=ann", "--password=sesame")
	first := cranePush(t, old, "team/db:16", makeImage(t, 100))
	images := []pushed{cranePush(t, old, "team/db:16", makeImage(t, 200)), cranePush(t, old, "team/app:1.1", makeImage(t, 300<<10, 10))}
	command(t, "skopeo", "copy", "--format=oci", "--dest-tls-verify=false", "--dest-creds=ann:sesame", "docker-archive:"+makeImage(t, 1<<20), "docker://"+old+"/team/app:part")
	command(t, crane, "mutate", "--set-platform=linux/"+command(t, "go", "env", "GOARCH"), old+"/team/app:part")
	command(t, crane, "index", "append", "--manifest="+old+"/team/app:part", "--tag="+old+"/team/app:1.0")
	index := craneDigest(t, old, "team/app:1.0")
	images = append(images, pushed{"team/app:1.0", index}, cranePush(t, old, "team/app:"+strings.Replace(index, ":", "-", 1)+".sig", makeImage(t, 10)))

	here, there := startDev(t, t.TempDir(), "--nodes=1"), startDev(t, t.TempDir(), "--nodes=1")
	promoted := cranePush(t, here.host(""), "dev/app:1", makeImage(t, 10))
	removeImage(t, "team/app:1.0")
	removeImage(t, "team/db:16")
	page := filetest.Read(t, "../../../docs/moving.md")
	local := strings.NewReplacer("/var/lib", dir, "/etc", dir, "/mnt", dir, "https://old.example.net", "http://"+old, "release-", dir+"/release-")
	for _, line := range regexp.MustCompile(`(?m)^(atoll|docker|podman|skopeo) [^#\n]*`).FindAllString(page, -1) {
		if strings.Contains(line, "/mnt/backup") {
			command(t, atoll, "backup", "--blobs", "--to="+dir+"/backup", "--data="+here.dir)
		}
		tool, rest, _ := strings.Cut(local.Replace(line), " ")
		switch {
		case strings.Contains(rest, "https://"):
			t.Fatalf("%s would leave this machine", line)
		case tool == "podman":
			podman(strings.Fields(rest)...)
			continue
		case strings.HasPrefix(line, "atoll image import release-"):
			tool, rest = atoll, rest+" --server=http://"+there.host("")
		case strings.Contains(line, "atoll.yaml"):
			tool = atoll
		case tool == "atoll":
			tool, rest = atoll, rest+" --data="+here.dir
		}
		t.Logf("%s\n%s", line, command(t, "sh", "-c", "cd "+dir+" && "+tool+" "+rest))
	}

	for _, image := range images {
		image.verify(t, here.host(""))
		image.verify(t, there.host(""))
		pushed{"old/" + image.name, image.digest}.verify(t, here.host(""))
	}
	pushed{"prod/app:1", promoted.digest}.verify(t, here.host(""))
	pushed{"rescued/app:1.0", index}.verify(t, here.host(""))
	command(t, atoll, "tag", "restore", first.name, "--data="+here.dir)
	first.verify(t, here.host(""))
	verifySkopeoDir(t, dir+"/app", craneDigest(t, old, "team/app:part"))
	for _, name := range []string{"team/app:1.0", "team/db:16"} {
		if got, want := podman("image", "inspect", "--format=sha256:{{.Id}}", name), imageID(t, name); got != want {
			t.Errorf("%s is %s for podman and %s for docker", name, got, want)
		}
	}

	// And the way back: what skopeo writes, and another atoll.
	command(t, "skopeo", "copy", "--all", "--digestfile="+dir+"/digest", "--src-tls-verify=false", "docker://"+here.host("")+"/team/app:1.0", "oci-archive:"+dir+"/tool.tar:v1")
	command(t, atoll, "image", "import", dir+"/tool.tar", "--data="+there.dir)
	command(t, atoll, "image", "import", "http://"+there.host(""), "--repositories=t*", "--data="+here.dir)
	pushed{"tool:v1", command(t, "cat", dir+"/digest")}.verify(t, here.host(""))
}

// writeBelow writes a file, and the folders above it.
func writeBelow(t *testing.T, path string, content []byte) {
	t.Helper()
	filetest.Write(t, path, string(content))
}
