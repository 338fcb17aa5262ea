package advisories

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
)

// fixCase is a package that has a vulnerability in the version before, and not in the version fixed.
type fixCase struct {
	table         string
	system        *packages.System
	name, source  string
	epoch         int
	before, fixed string
	id            string
	severity      vulnerabilities.Severity
}

// checkExport compiles a folder like OSV's export, checks cases against it, and returns their ecosystems.
func checkExport(t *testing.T, folder string, cases []fixCase) map[string]bool {
	c := newCompiler(t)
	must(t, c.AddPath(t.Context(), folder))
	m := push(t, c).matcher(t)
	if m.Malformed > 0 {
		t.Errorf("%d records could not be read", m.Malformed)
	}
	tested := map[string]bool{}
	for _, c := range cases {
		ecosystem, _, _ := strings.Cut(c.table, ":")
		tested[ecosystem] = true
		t.Run(c.table+" "+c.name, func(t *testing.T) {
			find := func(version string) (vulnerabilities.Finding, bool) {
				p := packages.Package{Type: ecosystemOfTable(c.table).kind, Name: c.name, Version: version, Epoch: c.epoch, SourceName: c.source}
				report := match(t, m, c.system, p)
				if report.Compared != 1 {
					t.Fatalf("version %s is not compared: %v", version, report.NotCovered)
				}
				if i := slices.IndexFunc(report.Findings, func(f vulnerabilities.Finding) bool { return f.ID == c.id }); i >= 0 {
					return report.Findings[i], true
				}
				return vulnerabilities.Finding{}, false
			}
			if f, found := find(c.before); !found || f.Ecosystem != c.table || f.Severity != c.severity || !strings.Contains(f.FixedIn(), c.fixed) {
				t.Errorf("version %s has %+v, want %s of %s, fixed in %s", c.before, f, c.id, c.severity, c.fixed)
			}
			if f, found := find(c.fixed); found {
				t.Errorf("version %s has %+v, which it fixes", c.fixed, f)
			}
		})
	}
	return tested
}

// TestMadeUpRecords has a record for each ecosystem, since their databases put CVEs, severities and versions into different fields.
func TestMadeUpRecords(t *testing.T) {
	export := t.TempDir()
	for _, name := range Ecosystems() {
		content := filetest.Read(t, filepath.Join("testdata", "madeup", strings.ReplaceAll(name, " ", "")+".json"))
		archive, err := io.ReadAll(archiveOf(t, content))
		must(t, err)
		must(t, os.Mkdir(filepath.Join(export, name), 0o700))
		must(t, os.WriteFile(filepath.Join(export, name, "all.zip"), archive, 0o600))
	}
	tested := checkExport(t, export, madeUpCases)
	for _, name := range Ecosystems() {
		if !tested[name] {
			t.Errorf("no case has a record of %s", name)
		}
	}
}

var euler = &packages.System{ID: "openEuler", VersionID: "22.03", Version: "22.03 (LTS-SP3)"}

var madeUpCases = []fixCase{
	{"AlmaLinux:9", system("almalinux", "9.2"), "kelp-libs", "kelp", 0, "2.1-9.el9", "2.1-10.el9", "CVE-2099-1001", "medium"},
	{"Alpine:v3.21", system("alpine", "3.21.2"), "kelp-utils", "kelp", 0, "2.1-r9", "2.1-r10", "CVE-2099-1002", "high"},
	{"Debian:12", system("debian", "12"), "libkelp2", "kelp", 0, "2.1-1~deb12u1", "2.1-1~deb12u2", "CVE-2099-1003", "unknown"},
	{
		"Red Hat:rhel_eus:9.2::baseos", system("rhel", "9.2", "rhel-9-for-x86_64-baseos-eus-rpms__9_DOT_2"),
		"kelp", "kelp", 0, "2.1-3.el9_2", "2.1-3.el9_2.1", "CVE-2099-1004", "high",
	},
	{"Rocky Linux:9", system("rocky", "9.2"), "kelp-libs", "kelp", 1, "2.1-1.el9_2", "2.2-1.el9_2", "CVE-2099-1005", "low"},
	{"Ubuntu:24.04:LTS", system("ubuntu", "24.04"), "libkelp2", "kelp", 0, "2.1-1ubuntu1", "2.1-1ubuntu1.1", "CVE-2099-1006", "medium"},
	{"Ubuntu:Pro:18.04:LTS", system("ubuntu", "18.04"), "libkelp1", "kelp", 0, "1.4-1", "1.4-1+esm1", "CVE-2099-1006", "medium"},
	{"Alpaquita:stream", system("alpaquita", "stream"), "libkelp", "kelp", 0, "2.1-r9", "2.1-r10", "CVE-2099-1020", "unknown"},
	{"Azure Linux:3", system("azurelinux", "3.0"), "libkelp", "kelp", 1, "2.1-9", "2.1-10", "CVE-2099-1021", "unknown"},
	{"Chainguard", system("chainguard", "20230214"), "libkelp", "kelp", 0, "2.1-r9", "2.1-r10", "CVE-2099-1022", "unknown"},
	{"Mageia:9", system("mageia", "9"), "libkelp", "kelp", 1, "2.1-9", "2.1-10", "CVE-2099-1023", "unknown"},
	{"MinimOS", system("minimos", "20241031"), "libkelp", "kelp", 0, "2.1-r9", "2.1-r10", "CVE-2099-1024", "unknown"},
	{"openEuler:22.03-LTS-SP3", euler, "libkelp", "kelp", 1, "2.1-9", "2.1-10", "CVE-2099-1025", "unknown"},
	{"openSUSE:Leap 15.6", system("opensuse-leap", "15.6"), "libkelp", "kelp", 1, "2.1-9", "2.1-10", "CVE-2099-1026", "unknown"},
	{"SUSE:Linux Enterprise Server 15 SP7", system("sles", "15.7"), "libkelp", "kelp", 1, "2.1-9", "2.1-10", "CVE-2099-1027", "unknown"},
	{"Wolfi", system("wolfi", "20230201"), "libkelp", "kelp", 0, "2.1-r9", "2.1-r10", "CVE-2099-1028", "unknown"},
	{"Bitnami", nil, "postgresql", "", 0, "16.9", "16.10", "CVE-2099-1029", "unknown"},
	{"Go", nil, "example.com/kelp", "", 0, "1.9.0", "1.10.0", "CVE-2099-1004", "high"}, // by Red Hat's score
	{"Maven", nil, "com.example:kelp", "", 0, "2.1-rc1", "2.1", "CVE-2099-1007", "high"},
	{"npm", nil, "@example/kelp", "", 0, "2.1.0-beta.1", "2.1.0", "CVE-2099-1008", "critical"},
	{"NuGet", nil, "example.KELP", "", 0, "2.1.0", "2.1.0.1", "CVE-2099-1009", "medium"},
	{"Packagist", nil, "example/kelp", "", 0, "v2.1.0", "2.1.1", "CVE-2099-1010", "low"},
	{"PyPI", nil, "Example_Kelp", "", 0, "2.1rc1", "2.1", "CVE-2099-1011", "unknown"},
	{"RubyGems", nil, "example-kelp", "", 0, "2.1.0.pre", "2.1.0", "CVE-2099-1012", "high"},
	{"crates.io", nil, "example-kelp", "", 0, "0.2.9", "0.2.10", "RUSTSEC-2099-0001", "high"},
}
