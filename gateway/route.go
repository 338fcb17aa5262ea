package gateway

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"

	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata"
)

// operation is what a path refers to.
type operation uint8

const (
	opUnknown operation = iota
	opRoot              // the server's root
	opBase
	opCatalog
	opTags
	opReferrers
	opBlob
	opUploads // where uploads start
	opUpload  // one upload
	opManifest
	opToken     // the token service
	opPreflight // a CORS preflight, of any path
	opAPI       // everything below /api/
	opPages     // everything below /ui/
	opSearch    // docker search
	opEdge      // everything below /edge/
)

// String returns the name in logs and metrics.
func (o operation) String() string {
	switch o {
	case opRoot:
		return "root"
	case opBase:
		return "base"
	case opCatalog:
		return "catalog"
	case opTags:
		return "tags"
	case opReferrers:
		return "referrers"
	case opBlob:
		return "blob"
	case opUploads:
		return "uploads"
	case opUpload:
		return "upload"
	case opManifest:
		return "manifest"
	case opToken:
		return "token"
	case opPreflight:
		return "preflight"
	case opAPI:
		return "api"
	case opPages:
		return "pages"
	case opSearch:
		return "search"
	case opEdge:
		return "edge"
	default:
		return "unknown"
	}
}

// Routes lists what the registry's protocol has here, as operations with their methods, such as "manifest GET". The API and the pages have
// lists of their own.
func (g *gateway) Routes() (routes []string) {
	for operation, handlers := range g.handlers {
		for method := range handlers {
			routes = append(routes, operation.String()+" "+method)
		}
	}
	return routes
}

// route is a parsed path.
type route struct {
	operation operation
	// repository is set for all operations but root, base, catalog, token and search.
	repository string
	// reference is the last path element: the digest of a blob or subject, the id of an upload, a manifest's tag or
	// digest.
	reference string
}

// byDigest reports whether the reference is a digest: no tag has a colon.
func (r route) byDigest() bool { return strings.Contains(r.reference, ":") }

// isProbe reports whether the path is one that balancers use for health checks.
func (r route) isProbe() bool { return r.operation == opRoot || r.operation == opBase }

// splitPath parses a decoded path without checking the syntax of its parts. Repository names may contain the separating
// words, as in "blobs/uploads/manifests", so it reads from the end: the last two or three elements decide, and the rest
// is the name. Doubled and trailing slashes are ignored, since scripts often produce them.
func splitPath(path string) route {
	switch whole := strings.Trim(path, "/"); {
	case path == "": // a request to a proxy
		return route{}
	case whole == "":
		return route{operation: opRoot}
	case whole == "v2":
		return route{operation: opBase}
	case whole == "v1/search":
		return route{operation: opSearch}
	case whole == strings.Trim(tokenPath, "/"):
		return route{operation: opToken}
	}
	elements := strings.FieldsFunc(path, func(c rune) bool { return c == '/' })
	n := len(elements)
	switch elements[0] {
	case "api":
		return route{operation: opAPI}
	case "edge":
		return route{operation: opEdge}
	case "ui":
		return route{operation: opPages}
	}
	if elements[0] == "v2" && n == 2 && elements[1] == "_catalog" {
		return route{operation: opCatalog}
	}
	if elements[0] != "v2" || n < 4 {
		return route{}
	}
	verb, last := elements[n-2], elements[n-1]
	named := func(o operation, nameEnd int, reference string) route {
		return route{operation: o, repository: strings.Join(elements[1:nameEnd], "/"), reference: reference}
	}
	switch {
	case verb == "tags" && last == "list":
		return named(opTags, n-2, "")
	case verb == "manifests":
		return named(opManifest, n-2, last)
	case verb == "referrers":
		return named(opReferrers, n-2, last)
	case verb == "blobs" && last == "uploads":
		return named(opUploads, n-2, "")
	case verb == "blobs":
		return named(opBlob, n-2, last)
	case verb == "uploads" && n >= 5 && elements[n-3] == "blobs":
		return named(opUpload, n-3, last)
	}
	return route{}
}

// uploadGrammar matches upload ids: UUIDs.
var uploadGrammar = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,63}$`)

// check validates the parts of the path.
func (r route) check(method string) error {
	switch r.operation {
	case opRoot, opBase, opCatalog, opToken, opSearch:
		return nil
	default:
	}
	if err := reference.CheckRepository(r.repository); err != nil {
		return err
	}
	switch r.operation {
	case opBlob, opReferrers:
		return reference.CheckDigest(r.reference)
	case opUpload:
		if !uploadGrammar.MatchString(r.reference) {
			return fmt.Errorf("upload id %q: %w", r.reference, metadata.ErrUploadUnknown)
		}
	case opManifest:
		if r.byDigest() {
			return reference.CheckDigest(r.reference)
		}
		if reference.ValidTag(r.reference) {
			return nil
		}
		if method == http.MethodPut {
			return reference.CheckTag(r.reference)
		}
		return fmt.Errorf("tag %q: %w", r.reference, metadata.ErrTagUnknown)
	default:
	}
	return nil
}

// Paths for Location headers, below any prefix that proxies have removed. They have no host: behind a balancer a node
// may not know the client's scheme and host, and several clients refuse a Location on another host.
func blobPath(repository, digest string) string {
	return "/v2/" + repository + "/blobs/" + digest
}

func uploadPath(repository, id string) string {
	return "/v2/" + repository + "/blobs/uploads/" + id
}

func manifestPath(repository, digest string) string {
	return "/v2/" + repository + "/manifests/" + digest
}
