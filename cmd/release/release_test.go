package main

import (
	"context"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/atollregistry/atoll/consensus/util/needtest"
)

var withMachines = flag.Bool("machines", false, "install the package on Debian with systemd, in containers; takes root, Docker and mmdebstrap")

const (
	testVersion    = "1.2.0-test.1"
	testMaintainer = "Ann Lee <ann@example.net>"
	// scriptTimeout bounds a script that builds nothing.
	scriptTimeout = 15 * time.Minute
	top           = "../.."
)

// dist has the release that the tests share.
var dist string

func TestMain(m *testing.M) {
	m.Run()
	if err := os.RemoveAll(dist); err != nil {
		panic(err)
	}
}

var makeRelease = sync.OnceValue(func() (err error) {
	if dist, err = os.MkdirTemp("", "atoll-dist-"); err != nil {
		return err
	}
	flags := []string{"-out", dist, "-version", testVersion, "-maintainer", testMaintainer}
	if !*withMachines {
		flags = append(flags, "-gzip=0") // The program is packed four times.
	}
	return runRelease(flags...)
})

// runRelease runs the command without the race detector, which makes compression many times slower.
func runRelease(flags ...string) error {
	_, err := output(context.Background(), "", []string{"CGO_ENABLED=0"}, append([]string{"go", "run", "-trimpath", ".", "-platforms", nativePlatform}, flags...)...)
	return err
}

// needRelease fills dist, for a test that needs these programs.
func needRelease(t *testing.T, programs ...string) {
	t.Helper()
	needtest.Slow(t, "makes a release, which takes long")
	for _, name := range programs {
		if err := usable(t.Context(), name); err != nil && *withMachines {
			t.Fatal(err)
		} else if err != nil {
			needtest.Missing(t, err.Error())
		}
	}
	if err := makeRelease(); err != nil {
		t.Fatal(err)
	}
}

// usable says why a program can't be used.
func usable(ctx context.Context, name string) error {
	_, err := exec.LookPath(name)
	if err == nil && name == "docker" {
		_, err = output(ctx, "", nil, name, "version") // fails without an engine
	}
	return err
}

func TestDockerWithoutAnEngineIsOfNoUse(t *testing.T) {
	t.Setenv("DOCKER_HOST", "unix://"+filepath.Join(t.TempDir(), "none"))
	if usable(t.Context(), "docker") == nil {
		t.Error("tests would fail instead of being skipped")
	}
}

// shell runs scripts in a folder, or on a machine. They end at the first command that fails.
type shell struct {
	t *testing.T
	// enter precedes the shell's command line.
	enter []string
}

// newShell returns one in an empty folder.
func newShell(t *testing.T) shell {
	t.Helper()
	repository, err := filepath.Abs(top)
	if err != nil {
		t.Fatal(err)
	}
	return shell{t, []string{"env", "--chdir=" + t.TempDir(), "DIST=" + dist, "TOP=" + repository}}
}

func (s shell) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), scriptTimeout) // not the test's: scripts clean up, too
	defer cancel()
	out, err := output(ctx, "", nil, append(s.enter, "bash", "-eo", "pipefail", "-c", script)...)
	return strings.TrimSpace(string(out)), err
}

// build runs a script that builds something. It has no deadline: how long it takes depends on what is cached.
func (s shell) build(script string) {
	s.t.Helper()
	if _, err := output(s.t.Context(), "", nil, append(s.enter, "bash", "-eo", "pipefail", "-c", script)...); err != nil {
		s.t.Fatal(err)
	}
}

// run runs a script that must succeed, and print these texts.
func (s shell) run(script string, want ...string) string {
	s.t.Helper()
	out, err := s.try(script)
	if err != nil {
		s.t.Fatal(err)
	}
	for _, text := range want {
		if !strings.Contains(out, text) {
			s.t.Errorf("%s\ndoes not print %q, but:\n%s", script, text, out)
		}
	}
	return out
}

// refuse runs a script that must fail, and say this.
func (s shell) refuse(script, want string) {
	s.t.Helper()
	s.run("if ("+script+") 2>&1; then exit 1; fi", want)
}

// await runs a script until it succeeds.
func (s shell) await(script string) {
	s.t.Helper()
	deadline := time.Now().Add(3 * time.Minute)
	for ticks := time.Tick(time.Second); ; <-ticks {
		if _, err := s.try(script); err == nil {
			return
		} else if time.Now().After(deadline) {
			s.t.Fatal(err)
		}
	}
}

// The files are read by the tools that they are for. Nothing is installed.
func TestFiles(t *testing.T) {
	t.Parallel()
	needRelease(t, "dpkg-deb", "rpm", "groff", "skopeo", "systemd-analyze")
	sh := newShell(t)
	sh.run(`cd $DIST; sha256sum --check SHA256SUMS`, ".deb: OK", ".rpm: OK", ".tar.gz: OK", "oci.tar: OK", ".tgz: OK", ".cdx.json: OK")

	sh.run(`dpkg-deb --raw-extract $DIST/*.deb deb; cat deb/DEBIAN/{control,conffiles,templates}`,
		"Version: 1.2.0~test.1", "Maintainer: "+testMaintainer, "Architecture: "+runtime.GOARCH, "/etc/atoll.yaml", "atoll/purge-data")
	sh.run(`for script in deb/DEBIAN/{pre,post}{inst,rm}; do sh -n $script; done`)
	sh.run(`rpm --dbpath $PWD/db -qp --scripts --qf '%{VERSION}\n[%{FILEMODES:perms} %{FILEGROUPNAME} %{FILENAMES} %{FILEFLAGS:fflags}\n]' $DIST/*.rpm`,
		"1.2.0~test.1", "useradd", "-rwxr-xr-x root /usr/bin/atoll", "-rw-r----- atoll /etc/atoll.yaml cn", "/usr/lib/systemd/system/atoll.service",
		"/usr/lib/systemd/system/atoll-edge.service", "/etc/default/atoll-edge cn", "/usr/lib/systemd/system/atoll-report.timer", "/etc/default/atoll-report cn")
	sh.run(`tar -xf $DIST/*.tar.gz; cmp atoll_*/atoll deb/usr/bin/atoll; atoll_*/atoll version`, "atoll v"+testVersion, nativePlatform)
	sh.run(`tar -xOf $DIST/*.tgz atoll/Chart.yaml`, "\nversion: "+testVersion, "\nappVersion: "+testVersion)
	sh.run(`skopeo --insecure-policy copy --all oci-archive:$(ls $DIST/*_oci.tar):`+testVersion+` oci:copy:one; skopeo inspect oci:copy:one`,
		`"org.opencontainers.image.version": "`+testVersion, `"Architecture": "`+runtime.GOARCH)

	// The notices and the SBOM name exactly the modules that the program says it has, and Go.
	sh.run(`go version -m deb/usr/bin/atoll | awk 'NR == 1 {print "stdlib", substr($2, 3)} $1 == "dep" {print $2, $3}' | sort > linked
		sed -n 's/^======== \(.*\): .*/\1/p' deb/usr/share/doc/atoll/` + noticesFile + ` | sort -u | diff linked -
		grep -oP '"library","name":"\K[^"]*","version":"[^"]*' $DIST/*.cdx.json | sed 's/",.*"/ /' | sort | diff linked -`)
	sh.run(`mkdir image; tar -xf $DIST/*_docker_*.tar -C image; tar -xf image/$(grep -oP 'Layers":\["\K[^"]*' image/manifest.json) -C image
		cmp image/licenses/LICENSE $TOP/LICENSE
		for folder in atoll_* deb/usr/share/doc/atoll; do cmp $folder/`+noticesFile+` image/licenses/`+noticesFile+`; done
		rpm --dbpath $PWD/db -qlp $DIST/*.rpm; grep ^======== image/licenses/`+noticesFile,
		"/usr/share/doc/atoll/"+noticesFile, ": PATENTS", ": NOTICE", ": zstd/internal/xxhash/LICENSE.txt")

	sh.run(`systemd-analyze security --offline=true --threshold=19 deb/lib/systemd/system/atoll.service`)
	sh.run(`systemd-analyze security --offline=true --threshold=19 deb/lib/systemd/system/atoll-edge.service`)
	sh.run(`. deb/usr/share/bash-completion/completions/atoll; complete -p atoll`)
	sh.run(`zcat deb/usr/share/man/man1/atoll-user-add.1.gz | groff -man -Tutf8 -P-cbu`, "atoll user add NAME", "--password-stdin", "atoll-user(1)")
	if warnings := sh.run(`zcat deb/usr/share/man/man1/* | groff -man -Tutf8 -ww -z 2>&1`); warnings != "" {
		t.Errorf("groff warns of the manual pages:\n%s", warnings)
	}

	sh.run(`diff --recursive --exclude embed.go $TOP/docs deb/usr/share/doc/atoll/docs`)

	// The short form of TestInstall and TestProduction: the pages' files, commands and flags exist.
	sh.run(`for file in $(grep -oh '/usr/share/[a-z/.-]*' $TOP/docs/{install,production,proxies}.md); do ls deb$file; done`, "haproxy-tcp.cfg")
	for _, step := range slices.Concat(steps(t, "install.md"), steps(t, "production.md"), steps(t, haproxyGuide),
		steps(t, disasterGuide), steps(t, renameGuide), steps(t, certificateGuide), steps(t, renumberGuide)) {
		for _, command := range atollCommand.FindAllStringSubmatch(step.script, -1) {
			sh.run("deb/usr/bin/"+command[1]+" --help", "Usage:\n  "+commandName.FindString(command[1]))
		}
	}
	// And one line makes the settings complete.
	sh.refuse(`deb/usr/bin/atoll cluster certs --registry --dir tls localhost:5000`, "without scheme and port")
	sh.run(`deb/usr/bin/atoll cluster certs --registry --dir deb/etc/atoll localhost; sed -i "s| /| $PWD/deb/|" deb/etc/atoll.yaml`)
	check := `deb/usr/bin/atoll config check deb/etc/atoll.yaml --name=localhost ` + freePorts(t, "--registry-listen", "--cluster-listen", "--operations-listen")
	sh.refuse(check, "set bootstrap")
	sh.run(`echo 'bootstrap: true' >> deb/etc/atoll.yaml; ` + check)
}

func TestWrongFlags(t *testing.T) {
	for args, want := range map[string]string{
		"-platforms linux/mips":                  "is none of linux/amd64,",
		"-formats deb,":                          "is none of deb,",
		"-formats deb -platforms darwin/arm64":   "nothing to make",
		"-version ../1":                          "is not like 1.2.0",
		"-maintainer ann@example.net":            "is not like 'Ann Lee",
		"-gzip 10":                               "from 0 to 9",
		"deb":                                    "is not a flag",
		"-out .":                                 "has files already",
		"-key cosign.key":                        "add -publish",
		"-publish https://127.0.0.1/team":        "is not like registry.example.net/team",
		"-publish 127.0.0.1/team -github team":   "is not like OWNER/REPOSITORY",
		"-publish 127.0.0.1/team -program atoll": "leave out -program",
		"-publish 127.0.0.1/team -formats deb":   "needs the formats image and chart",
		"-program main.go":                       "-program: ",
	} {
		err := run(t.Context(), append([]string{"-out", t.TempDir()}, strings.Fields(args)...), io.Discard)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", args, err, want)
		}
	}
}
