package systemtest

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
)

// TestReadmeInOrder runs the commands of the README one after the other. TestCompose runs that of Compose, TestReadme in cmd/release those
// that name a machine, and .ci/run that of the tests.
func TestReadmeInOrder(t *testing.T) {
	besideOthers(t)
	requireDocker(t)
	readme := filetest.Read(t, filepath.Join("..", "..", "..", "README.md"))
	runElsewhere := regexp.MustCompile(`^(go test |\w+\$ |.* docker compose up )`)
	dir, base := t.TempDir(), "atolltest-readme"
	var here *strings.Replacer
	var said strings.Builder
	for _, block := range regexp.MustCompile("(?s)```sh\n(.*?)\n```").FindAllStringSubmatch(readme, -1) {
		for line := range strings.SplitSeq(block[1], "\n") {
			switch {
			case runElsewhere.MatchString(line):
			case line == "go run ./cmd/atoll dev":
				host, atoll := startDev(t, filepath.Join(dir, "atoll-data")).host(""), program(t, "atoll")
				here = strings.NewReplacer("127.0.0.1:5000", host, "go run ./cmd/atoll ", atoll+" ", "atoll ", atoll+" ", "alpine", base)
				removeImage(t, host+"/"+base)
			case line == "docker pull alpine": // Tests don't use the internet.
				dockerImage(t, base, 4<<20)
			default:
				said.WriteString(command(t, "bash", "-c", `cd "$0" && `+here.Replace(line), dir))
			}
		}
	}
	for _, want := range []string{"Downloaded newer image", "degraded", "added to project shop", "robot:shop+ci can push shop/web:v1"} {
		if !strings.Contains(said.String(), want) {
			t.Errorf("no command says %q:\n%s", want, &said)
		}
	}
}
