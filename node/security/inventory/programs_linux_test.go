package inventory

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/proto"
)

const elf = "\x7fELF\x00"

// accounts lists the packages that are compared by themselves, and then the files that nothing accounts for.
func accounts(contents *packages.Contents) string {
	var words []string
	for _, p := range contents.Packages {
		if !p.Type.OfSystem() && (p.Owner == "" || p.ThirdParty) {
			words = append(words, cmp.Or(p.SourceName, p.Name)+"@"+p.Version)
		}
	}
	for _, file := range contents.Unidentified {
		words = append(words, file.Kind+file.Path)
	}
	for _, file := range contents.Unread {
		if !file.OfDistribution {
			words = append(words, "unread"+file.Path)
		}
	}
	return strings.Join(words, " ")
}

func TestEveryProgramIsAccountedFor(t *testing.T) {
	t.Parallel()
	const (
		assembly = "MZ..PE\x00\x00"
		shared   = "dotnet/shared/Microsoft.NETCore.App/8.0.1/"
		pack     = "Microsoft.NETCore.App.Runtime.linux-x64"
	)
	deps := func(library string) string {
		return fmt.Sprintf(`{"targets":{"t":{%q:{"runtime":{"lib/System.dll":{}}}}},"libraries":{%[1]q:{}}}`, library)
	}
	classes := zipOf("A.class", "")
	c := newChild(t)
	for want, layer := range map[string][]string{
		"": {"bin/start", "#!/bin/sh", "a.o", elf, "a.docx", classes, "man.1.gz", "\x1f\x8b", "bin/node", "#!/bin/sh node.js/v1.2.3", "release", "1"},
		"program/bin/a program/lib/b.so program/lib/c.so": {"bin/a", elf, "lib/b.so", elf, "lib/c.so", "=> lib/b.so"},
		"archive/a archive/b.tgz archive/c": {"a", classes, "b.tgz", "\x1f\x8b", "c",
			string(filetest.Tar("d", ""))},
		"archive/store unread/a.jar": {"store", classes, "a.jar", "=> store"},
		"program/bin/nginx":          {"bin/nginx", elf},

		"python@3.12.1 program/bin/python3.9": {
			"lib/libpython3.12.so.1.0", elf + "3.2.0\x0013.12.9\x003.12.1\x00", "bin/python3.12", elf, "lib/python3.12/lib-dynload/a.so", elf, "bin/python3.9", elf,
		},
		"node@20.1.12":                  {"bin/node", elf + strings.Repeat(" ", 256<<10-20) + "node.js/v20.1.12\x00"}, // A piece ends within the version.
		"java@1.8.0_352 rt@1.8.0_352":   {"opt/jdk/release", `JAVA_VERSION="1.8.0_352"`, "opt/jdk/bin/java", elf, "opt/jdk/lib/rt.jar", classes},
		"java@21 program/usr/bin/other": {"usr/release", `JAVA_VERSION="21"`, "usr/bin/other", elf},
		"ruby@3.4.1":                    {"lib/libruby.so.3.4.1", elf + "ruby 3.4.1 (2024-12-25", "bin/ruby", elf, "lib/ruby/3.4.0/x/a.so", elf},
		"php@8.2.3":                     {"sbin/php-fpm", elf + "X-Powered-By: PHP/8.2.3\x00"},
		"nginx@1.22.1":                  {"sbin/nginx", elf + "nginx version: nginx/1.22.1\n"},
		"haproxy@2.7.3":                 {"sbin/haproxy", elf + " version 2.7.3-1065b10, released 2023/02/14"},
		"redis@4.0.11":                  {"bin/redis-server", elf + "4.0.11841ce7054bd9-1542359302000000000\x00", "bin/redis-cli", elf},
		"valkey@9.0.10":                 {"bin/valkey-server", elf + "valkey9.0.10buildkitsandbox-1764887574000000000\x00"},
		"postgresql@16.2":               {"bin/postgres", elf + "PostgreSQL 9.1 or later\x00PostgreSQL 16.2 on x86_64", "bin/psql", elf},
		pack + "@8.0.1":                 {shared + "Microsoft.NETCore.App.deps.json", deps(pack + "/8.0.1-servicing.1.2"), shared + "a.so", elf, "dotnet/dotnet", elf},
		pack + "@8.0.2 program/app/Other.dll": {
			"app/a.deps.json", deps("runtimepack." + pack + "/8.0.2"), "app/a", elf, "app/System.dll", assembly, "app/Other.dll", assembly,
		},

		"app@1.0 jar/app-1.0.jar": {"app-1.0.jar", zipOf("com/example/A.class", "", "org/apache/logging/B.class", "")},
		"app@1.0":                 {"app-1.0.jar", zipOf("com/example/A.class", "", "com/example/b/B.class", "")},
		"java@8 program/jre/bin/server jar/jre/lib/ext/app.jar": {"jre/release", `JAVA_VERSION="8"`, "jre/bin/server", elf, "jre/lib/ext/app.jar", classes},
		"A@1": {"a.deps.json", `{"targets":{"t":{"A/1":{"native":{"a":{}}},"B/1":{}}},"libraries":{"A/1":{},"B/1":{}}}`},

		"kelp-core@1.2":                  {"processed_kelp-core-1.2.jar", classes},
		"kelp-native@4.1.Final":          {"kelp-native-4.1.Final-linux-x86_64.jar", classes},
		"kelp-1.2-api@2.17.1":            {"kelp-1.2-api-2.17.1.jar", classes},
		"kelp@1.0 jar/kelp-1.0-all.jar":  {"kelp-1.0-all.jar", classes},
		"a:inner@2 kelp@1.0":             {"kelp-1.0.jar", zipOf("META-INF/pom.properties", "groupId=a\nartifactId=inner\nversion=2\n")},
		"jar/a.war jar/a.war!/lib/b.jar": {"a.war", zipOf("lib/b.jar", classes)},
	} {
		files, contents := newFolder(nil), &packages.Contents{}
		files.add("1", listBy(t, c, filetest.Tar(layer...)).PackageList)
		if files.fill(contents); accounts(contents) != want {
			t.Errorf("got %q, want %q", accounts(contents), want)
		}
	}
}

func TestOnlyTheDistributionAccountsForItsFiles(t *testing.T) {
	t.Parallel()
	installed := func(maintainer, folder string) []byte {
		return filetest.Tar("etc/os-release", "ID=debian", folder+"/a", elf, folder+"/package.json", npm("tar", "1"),
			folder+"/b/package.json", "{",
			"var/lib/dpkg/status", "Package: app\nStatus: install ok installed\nVersion: 1-1\nMaintainer: "+maintainer+"\n",
			"var/lib/dpkg/info/app.list", fmt.Sprintf("/%s/a\n/%[1]s/package.json\n/%[1]s/b/package.json\n", folder))
	}
	own := installed("<a@debian.org>", "lib")
	encoder, _ := zstd.NewWriter(nil)
	wall := `{"kind":"content","slice":"libc6_libs","path":"/lib/libc.so"}` + "\n" + `{"kind":"package","name":"libc6","version":"2"}` + "\n"
	for want, layers := range map[string][][]byte{
		"":              {own, filetest.Tar("lib/a", elf)},
		"program/lib/a": {own, filetest.Tar("lib/a", elf+"changed")},
		"tar@1 program/lib/a unread/lib/b/package.json": {installed("Ann Lee <a@example.com>", "lib")},
		"tar@1 program/opt/a unread/opt/b/package.json": {installed("<a@debian.org>", "opt")},
		"program/app": {filetest.Tar("lib/libc.so", elf, "app", elf, "var/lib/chisel/manifest.wall",
			string(encoder.EncodeAll([]byte(wall), nil)))},
		"program/bin/b": {filetest.Tar("bin/a", elf, "bin/b", elf,
			"usr/lib/apk/db/installed", "P:a\nV:1\nc:"+strings.Repeat("0", 40)+"\nF:bin\nR:a\n\nP:b\nV:1\nF:bin\nR:b\n\n")},
	} {
		if got := accounts(fold(t, layers...)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestWhoHasBuiltAPackage(t *testing.T) {
	for _, c := range []struct {
		system, vendor, version string
		want                    bool
	}{
		{"debian", "Ann Lee <ann@example.com>", "1:4.4.33-2", true},
		{"debian", "Ann Lee <ann@example.com>", "2.39-0+deb12u3", true},
		{"debian", "Ann Lee <ann@example.com>", "1.27-1~bookworm", false},
		{"debian", "Example Team <a@example.com>", "8.0.1-1", false},
		{"debian", "Debian Maintainers <team@tracker.debian.org>", "16.2-1.pgdg120+2", false},
		{"ubuntu", "Developers <devel@lists.ubuntu.com>", "1-1", true},
		{"ubuntu", "Ann Lee <ann@debian.org>", "1-1", false},
		{"rhel", "Red Hat, Inc.", "1-1.el9", true},
		{"rhel", "Fedora Project", "1-1.el9", false},
		{"rocky", "(none)", "1-1", false},
	} {
		if isBuiltBy(c.system, &proto.ListedPackage{Vendor: c.vendor, Version: c.version}, true) != c.want {
			t.Errorf("wrong for %+v", c)
		}
	}
}
