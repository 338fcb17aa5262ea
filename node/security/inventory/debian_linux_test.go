package inventory

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/api/packages"
)

// debianRoot is a root file system with this machine's database of dpkg, in which the real dpkg works.
type debianRoot struct {
	*testing.T
	dir string
	// seen has the files that are in layers.
	seen map[string]string
}

func (r *debianRoot) write(path, content string) {
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
		r.Fatal(err)
	}
}

func (r *debianRoot) dpkg(args ...string) {
	output(r, append([]string{"dpkg", "--root=" + r.dir, "--log=/dev/null", "--force-not-root", "--force-bad-path", "--no-triggers"}, args...)...)
}

// install builds and installs a package with a file of configuration, and a module of Python.
func (r *debianRoot) install(name, version string) {
	dir := filepath.Join(r.TempDir(), name)
	r.write(dir+"/DEBIAN/control", fmt.Sprintf("Package: %s\nVersion: 1:%s\nSource: sample (0.%[2]s)\nArchitecture: all\nMaintainer: A <a@example.com>\nDescription: a sample\n", name, version))
	r.write(dir+"/DEBIAN/conffiles", "/etc/"+name+"\n")
	r.write(dir+"/etc/"+name, "")
	r.write(fmt.Sprintf("%s/opt/%s-%s.dist-info/METADATA", dir, name, version), fmt.Sprintf("Name: %s\nVersion: %s\n", name, version))
	output(r, "dpkg-deb", "-Znone", "--root-owner-group", "--build", dir, dir+".deb")
	r.dpkg("--install", dir+".deb")
}

// layer returns what has changed since the last one.
func (r *debianRoot) layer() []byte {
	var pairs []string
	now := map[string]string{}
	err := fs.WalkDir(os.DirFS(r.dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			now[path] = fileAt(r, r.dir, path)
			if old, had := r.seen[path]; !had || old != now[path] {
				pairs = append(pairs, path, now[path])
			}
		}
		return err
	})
	if err != nil {
		r.Fatal(err)
	}
	for path := range r.seen {
		if _, stays := now[path]; !stays {
			pairs = append(pairs, filepath.Dir(path)+"/.wh."+filepath.Base(path), "")
		}
	}
	r.seen = now
	return filetest.Tar(pairs...)
}

// check compares the packages of some layers with those of dpkg-query, and returns the samples among them.
func (r *debianRoot) check(layers ...[]byte) string {
	var got, want []string
	const format = "${db:Status-Status} ${Package} ${Version} ${Architecture} ${source:Package} ${source:Version}\n"
	for line := range strings.Lines(output(r, "dpkg-query", "--admindir="+r.dir+"/var/lib/dpkg", "--show", "--showformat="+format)) {
		if status, rest, _ := strings.Cut(strings.TrimSpace(line), " "); status != "config-files" && status != "not-installed" {
			want = append(want, rest)
		}
	}
	contents := fold(r, layers...)
	for _, p := range contents.Packages {
		if p.Type == packages.Deb {
			got = append(got, strings.Join([]string{p.Name, p.Version, p.Architecture, p.SourceName, p.SourceVersion}, " "))
		}
	}
	slices.Sort(got)
	if slices.Sort(want); len(want) < 50 || !slices.Equal(got, want) {
		r.Errorf("after %d layers there are %d packages, and dpkg-query has %d:\n%q\n%q", len(layers), len(got), len(want), got, want)
	}
	contents.Packages = slices.DeleteFunc(contents.Packages, func(p packages.Package) bool { return !strings.HasPrefix(p.Name, "sample-") })
	return summary(contents)
}

func TestPackagesEqualThoseOfDpkg(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat("/var/lib/dpkg/status"); err != nil {
		needtest.Missing(t, "this machine has no database of dpkg")
	}
	r := &debianRoot{T: t, dir: t.TempDir()}
	r.write(r.dir+"/var/lib/dpkg/status", fileAt(t, "/var/lib/dpkg/status"))
	r.write(r.dir+"/var/lib/dpkg/info/format", "1\n")
	r.write(r.dir+"/var/lib/dpkg/updates/.keep", "")
	layers := [][]byte{r.layer()}
	r.check(layers...)

	for _, name := range []string{"sample-kept", "sample-upgraded", "sample-removed", "sample-purged"} {
		r.install(name, "1.0")
	}
	layers = append(layers, r.layer())
	r.check(layers...)

	r.install("sample-upgraded", "2.0")
	r.dpkg("--remove", "sample-removed")
	r.dpkg("--purge", "sample-purged")
	const want = "sample-kept@1:1.0:2 sample-upgraded@1:2.0:3 sample-kept@1.0:2/sample-kept sample-upgraded@2.0:3/sample-upgraded"
	if got := r.check(append(layers, r.layer())...); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
