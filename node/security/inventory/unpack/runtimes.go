package unpack

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"

	scalibr "github.com/google/osv-scalibr/extractor"
	"github.com/google/osv-scalibr/extractor/filesystem"
	"github.com/google/osv-scalibr/inventory"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/proto"
)

// knownRuntime is a runtime or a server that images install without a package.
type knownRuntime struct {
	// name is the one in Bitnami's advisories.
	name string
	// file matches the name of the file that has the version.
	file *regexp.Regexp
	// version matches near anchor, which is much faster to find. An anchor may refer to a group of file.
	anchor  string
	version *regexp.Regexp
	// parts is an expression for its other files, from the folder above bin. SERIES stands for a version like 3.12.
	parts string
}

var re = regexp.MustCompile

var knownRuntimes = []knownRuntime{
	{
		"python", re(`^(?:lib)?python(\d\.\d+)[dmtu]*(?:\.so[.\d]*)?$`), "${1}.", re(`[^\d.](\d\.\d+\.\d+(?:(?:a|b|rc)\d+)?)\+?\x00`),
		`bin/pythonSERIESm?|lib/libpython3\.so|lib/pythonSERIES/(lib-dynload|test)/.+`,
	},
	{"node", re(`^(node|nodejs|libnode\.so[.\d]*)$`), "node.js/v", re(`node\.js/v(\d+\.\d+\.\d+)`), ""},
	{"java", re(`^release$`), "JAVA_VERSION=", re(`\bJAVA_VERSION="(\d[\d._]*)`), javaParts},
	{"ruby", re(`^(ruby[.\d]*|libruby[-.\d]*\.so[.\d]*)$`), "ruby ", re(`ruby (\d+\.\d+\.\d+)\w* \(\d{4}-`), `bin/ruby|lib/ruby/SERIES\.0/.+`},
	{"php", re(`^(php(-fpm|-cgi|dbg)?[.\d]*|libphp[.\d]*\.so)$`), "By: PHP/", re(`X-Powered-By: PHP/(\d+\.\d+\.\d+)`), ""},
	{"nginx", re(`^nginx(-debug)?$`), "nginx version: ", re(`nginx version: (?:nginx|openresty)/(\d+\.\d+\.\d+)`), ""},
	{"haproxy", re(`^haproxy$`), " version ", re(` version (\d+\.\d+\.\d+)\S*(?:, released)? \d{4}/`), ""},
	{"redis", re(`^redis-(server|sentinel|check-rdb|check-aof)$`), redisAnchor, redisBuild, "bin/redis-(cli|benchmark)"},
	{"valkey", re(`^valkey-(server|sentinel|check-rdb|check-aof)$`), redisAnchor, redisBuild, "bin/valkey-(cli|benchmark)"},
	{"postgresql", re(`^postgres$`), "PostgreSQL ", re(`PostgreSQL (\d+(?:\.\d+){1,2}|\d+(?:beta|rc)\d+)(?: \([^)]*\))? on `), postgresParts},
}

const (
	postgresParts = `bin/(pg_\w+|(cluster|create|drop|init|reindex|vacuum)db|(create|drop)user|ecpg|oid2name|pgbench|psql|vacuumlo)`
	javaParts     = `(jre/)?(bin/(j[a-z]+|keytool|rmi[a-z]+|serialver|(un)?pack200)|jmods/.+|lib/(\w+/)*lib\w+\.so|` +
		`lib/(jexec|jspawnhelper|ct\.sym|src\.zip|(jrt-fs|rt|jsse|jce|jfr|charsets|resources|tools|dt)\.jar))`
	redisAnchor = "000000000\x00"
	// searchBytes is how much of a file is searched at once, and nearBytes how far from its anchor a version may reach.
	searchBytes = 256 << 10
	nearBytes   = 128
)

var (
	// redisBuild matches the id of a build: the version, the host's name and the time, with nothing between them.
	redisBuild = re(`[^\d.](\d+\.\d+\.\d+?)(?:[0-9a-f]{12}-|[A-Za-z][\w.-]*-)?\d{10}000000000\x00`)
	// javaHome matches a folder that has nothing but Java.
	javaHome = re(`(?i)java|jdk|jre|jvm`)
	series   = re(`^\d+\.\d+`)
	// runtimePrefixes spare most files the expressions.
	runtimePrefixes = []string{"python", "node", "release", "ruby", "php", "nginx", "haproxy", "redis", "valkey", "postgres"}
)

// runtimeAt returns the runtime whose version a file may have, or nil.
func runtimeAt(name string) *knownRuntime {
	base := path.Base(name)
	if !slices.ContainsFunc(runtimePrefixes, func(prefix string) bool { return strings.HasPrefix(strings.TrimPrefix(base, "lib"), prefix) }) {
		return nil
	}
	if i := slices.IndexFunc(knownRuntimes, func(r knownRuntime) bool { return r.file.MatchString(base) }); i >= 0 {
		return &knownRuntimes[i]
	}
	return nil
}

// runtimeReader is the fileReader for knownRuntimes.
type runtimeReader struct{}

func (runtimeReader) FileRequired(file filesystem.FileAPI) bool { return runtimeAt(file.Path()) != nil }

func (runtimeReader) Extract(_ context.Context, input *filesystem.ScanInput) (inventory.Inventory, error) {
	known := runtimeAt(input.Path)
	content := bufio.NewReaderSize(input.Reader, searchBytes)
	if head, _ := content.Peek(2); string(head) == "#!" { // A wrapper or a build script may mention any version.
		return inventory.Inventory{}, nil
	}
	anchor := []byte(known.file.ReplaceAllString(path.Base(input.Path), known.anchor))
	for {
		piece, err := content.Peek(searchBytes)
		last := errors.Is(err, io.EOF)
		if err != nil && !last {
			return inventory.Inventory{}, err
		}
		if version := known.versionIn(piece, anchor, last); version != "" {
			return inventory.Inventory{Packages: []*scalibr.Package{{Name: known.name, Version: version}}}, nil
		}
		if last {
			return inventory.Inventory{}, nil
		}
		_, _ = content.Discard(searchBytes - 2*nearBytes) // They are in the buffer.
	}
}

// versionIn searches a piece of a file. It leaves an anchor near the end to the next piece, if there is one.
func (r *knownRuntime) versionIn(piece, anchor []byte, last bool) string {
	for at := 0; ; at++ {
		skipped := bytes.Index(piece[at:], anchor)
		if at += skipped; skipped < 0 || !last && at+nearBytes > len(piece) {
			return ""
		}
		from := max(0, at-nearBytes)
		near := piece[from:min(len(piece), at+nearBytes)]
		for _, match := range r.version.FindAllSubmatchIndex(near, -1) {
			if from+match[0] <= at && at < from+match[1] {
				return string(near[match[2]:match[3]])
			}
		}
	}
}

// installation is a runtime in a folder.
type installation struct {
	version string
	// parts matches the paths of its files.
	parts *regexp.Regexp
}

// installationOf returns the runtime in a file, if it has one with other parts.
func installationOf(name string, file *proto.ListedFile) (_ installation, found bool) {
	known := runtimeAt(name)
	if known == nil || known.parts == "" || len(file.GetPackages()) != 1 || file.GetPackages()[0].GetType() != string(packages.Runtime) {
		return installation{}, false
	}
	root, _ := path.Split(path.Dir(name))
	if known.name == "java" {
		if root, _ = path.Split(name); !javaHome.MatchString(root) {
			return installation{}, false
		}
	}
	version := file.GetPackages()[0].GetVersion()
	parts, err := regexp.Compile("^" + regexp.QuoteMeta(root) + "(" + strings.ReplaceAll(known.parts, "SERIES", series.FindString(version)) + ")$")
	return installation{version, parts}, err == nil
}
