package main

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

// Without -version, the files and the program name the commit, wherever it is checked out and whatever GOFLAGS says.
func TestVersionIsTheCommit(t *testing.T) {
	needtest.Programs(t, "git")
	t.Setenv("GOFLAGS", "-buildvcs=false")
	sh := newShell(t)
	dir := sh.run(`mkdir -p clone/{cmd/atoll,node/cluster/upgrade}
		cp $TOP/node/cluster/upgrade/release.go clone/node/cluster/upgrade; cd clone
		printf 'module github.com/atollregistry/atoll\ngo 1.27\n' > go.mod
		echo 'package main; import ("os"; "github.com/atollregistry/atoll/node/cluster/upgrade")
			func main() { os.Stdout.WriteString(upgrade.Release()) }' > cmd/atoll/main.go
		git init -q; git add .
		GIT_COMMITTER_DATE=2026-01-02T03:04:05Z git -c user.name=Ann -c user.email=ann@example.net -c commit.gpgsign=false commit -qm one
		git worktree add -q --detach ../linked; cd ..; pwd`)
	id := sh.run(`git -C clone rev-parse HEAD`)
	for _, step := range []struct{ script, want string }{
		{"", "0.0.0-20260102030405-" + id[:12]},
		{"git -C clone tag v0.3.0", "0.3.0"},
		{"touch clone/new linked/new", "0.3.0+dirty"},
	} {
		sh.run(step.script)
		for _, folder := range []string{"clone", "linked"} {
			t.Chdir(filepath.Join(dir, folder))
			r := &release{progress: io.Discard, work: t.TempDir()}
			if err := r.identify(t.Context()); err != nil {
				t.Fatal(err)
			}
			said := strings.TrimPrefix(sh.run(r.native), "v")
			if r.version != step.want || said != step.want || r.commit != id || r.time.Year() != 2026 || r.time.YearDay() != 2 {
				t.Errorf("%s: files have version %s of %s at %s, and the program has %s; want %s", folder, r.version, r.commit, r.time, said, step.want)
			}
		}
	}
}
