package advisories

import (
	"os"
	"slices"
	"testing"
)

// The records are not part of the repository, since some of their licenses don't allow that.
func TestRealRecords(t *testing.T) {
	folder := os.Getenv("TESTS_ADVISORIES")
	if folder == "" {
		t.Skip("no samples of OSV's export: name a folder with them in TESTS_ADVISORIES")
	}
	entries, err := os.ReadDir(folder)
	must(t, err)
	tested := checkExport(t, folder, realCases)
	for _, entry := range entries {
		if entry.IsDir() && slices.Contains(Ecosystems(), entry.Name()) && !tested[entry.Name()] {
			t.Errorf("no case has a record of %s", entry.Name())
		}
	}
}

var realCases = []fixCase{
	{"Alpine:v3.20", system("alpine", "3.20.3"), "musl-utils", "musl", 0, "1.2.5-r0", "1.2.5-r1", "CVE-2025-26519", "high"},
	{"Debian:9", system("debian", "9"), "libssl1.1", "openssl", 0, "1.1.0l-1~deb9u5", "1.1.0l-1~deb9u6", "CVE-2022-1292", "unknown"},
	{"Ubuntu:18.04:LTS", system("ubuntu", "18.04"), "libwayland-client0", "wayland", 0, "1.16.0-1ubuntu1.1~18.04.3", "1.16.0-1ubuntu1.1~18.04.4", "CVE-2021-3782", "medium"},
	{"Ubuntu:Pro:16.04:LTS", system("ubuntu", "16.04"), "libwayland-client0", "wayland", 0, "1.12.0-1~ubuntu16.04.3", "1.12.0-1~ubuntu16.04.3+esm1", "CVE-2021-3782", "medium"},
	{"AlmaLinux:8", system("almalinux", "8.4"), "lemon", "sqlite", 0, "3.26.0-13.el8", "3.26.0-15.el8", "CVE-2019-5827", "medium"},
	{"Rocky Linux:8", system("rocky", "8.4"), "java-11-openjdk-headless", "java-11-openjdk", 1, "11.0.12.0.7-0.el8_4", "11.0.13.0.8-1.el8_4", "CVE-2021-35550", "high"},
	{
		"Red Hat:rhel_aus:8.6::appstream", system("rhel", "8.6", "rhel-8-for-x86_64-appstream-aus-rpms__8_DOT_6"),
		"git-lfs", "git-lfs", 0, "2.13.3-3.el8_6", "2.13.3-3.el8_6.1", "CVE-2023-45288", "high",
	},
	{"Go", nil, "github.com/gin-gonic/gin", "", 0, "1.5.0", "1.6.0", "CVE-2020-36567", "unknown"},
	{"Go", nil, "stdlib", "", 0, "1.22.1", "1.22.2", "CVE-2023-45288", "high"}, // by Red Hat's score
	{"PyPI", nil, "SetupTools", "", 0, "0.6c11", "0.7", "CVE-2013-1633", "unknown"},
	{"Maven", nil, "junit:junit", "", 0, "4.13", "4.13.1", "CVE-2020-15250", "medium"},
	{"Maven", nil, "org.apache.logging.log4j:log4j-core", "", 0, "2.25.3", "2.25.4", "CVE-2026-34480", "medium"},
	{"npm", nil, "ansi-html", "", 0, "0.0.7", "0.0.8", "CVE-2021-23424", "high"},
	{"Packagist", nil, "league/flysystem", "", 0, "1.1.3", "1.1.4", "CVE-2021-32708", "critical"},
}
