package inventory

import (
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/packages"
)

func TestPackagesAsTheirToolsInstallThem(t *testing.T) {
	t.Parallel()
	const (
		lock = `{"packages":[{"name":"a/log","version":"1"}],"packages-dev":[{"name":"a/unit","version":"2"}]}`
		pnpm = "usr/src/node_modules/.pnpm/@a+b_c@1.2.3-rc.1_d@4.0.0/node_modules/@a/b_c/"
	)
	for _, test := range []struct {
		name  string
		layer []string
		want  string
	}{
		{"unusual fields of npm", []string{"package.json", "\ufeff" + `{"name":"a","version":"1","contributors":"all","author":["ann"],"dependencies":[]}`}, "a@1:1"},
		{
			"links into pnpm's store", []string{"pnpm/1f", npm("@a/b_c", "1.2.3-rc.1"), "pnpm/2f", "{}", pnpm + "package.json", "=> pnpm/1f", pnpm + "esm/package.json", "=> pnpm/2f"},
			"@a/b_c@1.2.3-rc.1:1 unread/" + pnpm + "esm/package.json",
		},
		{"a link to an executable file", []string{"bin/1f", npm("a", "1"), "a/package.json", "=> bin/1f"}, "unread/a/package.json"},
		{"a link to a file without packages", []string{"b/package.json", "{}", "a/package.json", "=> b/package.json"}, ""},
		{"a bundled wheel", []string{"dist/a-1-py3.8.egg-info/METADATA", "Name: a\nVersion: 1\n"}, "a@1:1"},
		{"a library's lock file", []string{"app/vendor/b/c/composer.lock", lock}, ""},
		{"composer install --no-dev", []string{"app/composer.lock", lock, "app/vendor/composer/installed.json", `{"packages":[{"name":"a/log","version":"1"}]}`}, "a/log@1:1"},
		{"Composer 1", []string{"vendor/composer/installed.json", `[{"name":"a/log","version":"1"}]`}, "a/log@1:1"},
	} {
		if got := summary(fold(t, filetest.Tar(test.layer...))); got != test.want {
			t.Errorf("%s: got %q, want %q", test.name, got, test.want)
		}
	}
}

func TestAGuessedGroupIsMarked(t *testing.T) {
	t.Parallel()
	found := fold(t, filetest.Tar(
		"a.war", zipOf("lib/log-core-2.1.jar", zipOf("META-INF/pom.properties", "groupId=org.example\nartifactId=log-core\nversion=2.1\n")),
		"b.war", zipOf("lib/spring-beans-5.3.17.jar", zipOf("META-INF/MANIFEST.MF", "Implementation-Title: spring-beans\nImplementation-Version: 5.3.17\n")),
	)).Packages
	if len(found) != 2 || found[0].SourceName != "" || found[1].SourceName != "spring-beans" {
		t.Errorf("got %+v", found)
	}
}

func TestAnEditorsExtensionIsNoPackageOfNPM(t *testing.T) {
	t.Parallel()
	found := fold(t, filetest.Tar("package.json", `{"name":"npm","version":"1","engines":{"vscode":"*"}}`)).Packages
	if len(found) != 1 || found[0].Type != packages.Extension {
		t.Errorf("got %+v", found)
	}
}
