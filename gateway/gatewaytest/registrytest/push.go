package registrytest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"

	"github.com/opencontainers/go-digest"
	v1 "github.com/opencontainers/image-spec/specs-go/v1"
)

var pushRoute = regexp.MustCompile(`^/v2/(.+)/(manifests|blobs/uploads)/([^/]*)$`)

// refuse answers with an error of the protocol.
func refuse(w http.ResponseWriter, status int, code, message string) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(encode(map[string]any{"errors": []map[string]string{{"code": code, "message": message}}}))
}

func (r *Registry) servePush(w http.ResponseWriter, q *http.Request) {
	parts := pushRoute.FindStringSubmatch(q.URL.Path)
	body, err := io.ReadAll(q.Body)
	switch {
	case r.options.Profile == "" || parts == nil || q.Method == http.MethodDelete:
		w.WriteHeader(http.StatusMethodNotAllowed)
	case err != nil:
		w.WriteHeader(http.StatusBadRequest)
	case parts[2] == "manifests":
		r.putManifest(w, parts[1], parts[3], q.Header.Get("Content-Type"), body)
	case q.Method == http.MethodPost:
		r.beginUpload(w, q, parts[1])
	default:
		r.continueUpload(w, q, parts[1], parts[3], body)
	}
}

func (r *Registry) beginUpload(w http.ResponseWriter, q *http.Request, name string) {
	if blob, found := r.find("/v2/" + q.FormValue("from") + "/blobs/" + q.FormValue("mount")); found {
		r.Blob(name, blob.MediaType, blob.Data)
		w.WriteHeader(http.StatusCreated)
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	w.Header().Set("Location", fmt.Sprintf("/v2/%s/blobs/uploads/%d", name, len(r.uploads)))
	r.uploads = append(r.uploads, nil)
	w.WriteHeader(http.StatusAccepted)
}

func (r *Registry) continueUpload(w http.ResponseWriter, q *http.Request, name, id string, chunk []byte) {
	n, _ := strconv.Atoi(id) // A test that makes up an upload panics below.
	r.mu.Lock()
	r.uploads[n] = append(r.uploads[n], chunk...)
	content := r.uploads[n]
	r.mu.Unlock()
	switch {
	case q.Method == http.MethodPatch:
		w.Header().Set("Location", q.URL.Path)
		w.WriteHeader(http.StatusAccepted)
	case digest.FromBytes(content).String() != q.URL.Query().Get("digest"):
		refuse(w, http.StatusBadRequest, "DIGEST_INVALID", "the digest is not that of the content")
	default:
		r.Blob(name, "application/octet-stream", content)
		w.WriteHeader(http.StatusCreated)
	}
}

// putManifest refuses a manifest whose parts are missing, as most registries do.
func (r *Registry) putManifest(w http.ResponseWriter, name, reference, mediaType string, content []byte) {
	var parts struct {
		Config            *v1.Descriptor
		Layers, Manifests []v1.Descriptor
	}
	if err := json.Unmarshal(content, &parts); err != nil {
		refuse(w, http.StatusBadRequest, "MANIFEST_INVALID", err.Error())
		return
	}
	if parts.Config != nil {
		parts.Layers = append(parts.Layers, *parts.Config)
	}
	lacks := func(kind string) func(v1.Descriptor) bool {
		return func(part v1.Descriptor) bool { return !r.Has(name, kind, part.Digest.String()) }
	}
	if slices.ContainsFunc(parts.Layers, lacks("blobs")) || slices.ContainsFunc(parts.Manifests, lacks("manifests")) {
		refuse(w, http.StatusBadRequest, "MANIFEST_BLOB_UNKNOWN", "blob unknown to registry")
		return
	}
	if digest.Digest(reference).Validate() == nil {
		reference = ""
	}
	w.Header().Set("Docker-Content-Digest", r.Manifest(name, reference, mediaType, content).Digest.String())
	w.WriteHeader(http.StatusCreated)
}

// Has reports whether a repository has a digest or tag among its "blobs" or "manifests".
func (r *Registry) Has(name, kind, reference string) bool {
	_, found := r.find("/v2/" + name + "/" + kind + "/" + reference)
	return found
}

// Create adds an empty repository.
func (r *Registry) Create(name string) { r.change(name, func(*repository) {}) }
