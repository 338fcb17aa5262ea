package copies

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/inprocess"
	"github.com/atollregistry/atoll/gateway/limit/bodies"
	"github.com/atollregistry/atoll/gateway/oci/manifests"
	"github.com/atollregistry/atoll/gateway/oci/reference"
	"github.com/atollregistry/atoll/metadata/artifact"
)

// DownloadFileInput has a request name a layer of a manifest.
type DownloadFileInput struct {
	OfImage
	File    string `query:"file" required:"true" maxLength:"255" doc:"The layer's digest."`
	Name    string `query:"name" maxLength:"255" doc:"Its save_as, if several layers have that digest."`
	Range   string `header:"Range" doc:"One range of bytes, as in bytes=100-."`
	IfRange string `header:"If-Range"`
}

// download pulls the manifest before the layer, so whatever keeps the caller from the manifest keeps them from its files.
func (r *routes) download(ctx context.Context, in *DownloadFileInput) (*huma.StreamResponse, error) {
	name, err := r.nameOfFile(ctx, in)
	if err != nil {
		return nil, err
	}
	wanted := http.Header{}
	if in.Range != "" && !strings.Contains(in.Range, ",") { // Several ranges would need another Content-Type.
		wanted = http.Header{"Range": {in.Range}, "If-Range": {in.IfRange}}
	}
	blob, err := r.pull(ctx, in.Repository+"/blobs/"+in.File, wanted) //nolint:bodyclose // Body closes it.
	if err != nil {
		return nil, err
	}
	return &huma.StreamResponse{Body: func(c huma.Context) {
		defer blob.Body.Close()
		for _, header := range []string{"Content-Length", "Content-Range", "Accept-Ranges", "Etag"} {
			if value := blob.Header.Get(header); value != "" {
				c.SetHeader(header, value)
			}
		}
		// Anybody who may push has written these bytes, and they come from the origin of the web UI. No browser may show them.
		c.SetHeader("Content-Type", "application/octet-stream")
		c.SetHeader("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": name}))
		c.SetHeader("X-Content-Type-Options", "nosniff")
		c.SetHeader("Content-Security-Policy", "default-src 'none'; sandbox")
		c.SetStatus(blob.StatusCode)
		// The pull has logged what it could not read, and an answer short of its length breaks the connection.
		switch {
		case c.Method() == http.MethodHead:
		case blob.StatusCode == http.StatusPartialContent:
			_, _ = io.Copy(c.BodyWriter(), blob.Body)
		case errors.Is(copyVerified(c.BodyWriter(), blob.Body, in.File), errDamaged):
			panic(fmt.Errorf("download %s: %w", in.File, errDamaged)) // The gateway logs it, and cuts the connection.
		}
	}}, nil
}

var errDamaged = errors.New("its bytes are damaged on this node")

// copyVerified copies a blob, but its last byte only if it has its digest. The registry leaves that check to its clients, and a
// browser makes none.
func copyVerified(to io.Writer, from io.Reader, digest string) error {
	algorithm, _, _ := reference.SplitDigest(digest)
	running := reference.NewHash(algorithm)
	buffered := bufio.NewReaderSize(io.TeeReader(from, running), 64<<10)
	for {
		ahead, err := buffered.Peek(buffered.Size())
		switch {
		case errors.Is(err, io.EOF) && reference.FormatDigest(algorithm, running) != digest:
			return errDamaged
		case errors.Is(err, io.EOF):
			_, err = to.Write(ahead)
			return err
		case err != nil:
			return err
		}
		if _, err := to.Write(ahead[:len(ahead)-1]); err != nil {
			return err
		}
		_, _ = buffered.Discard(len(ahead) - 1) // They are in the buffer.
	}
}

// newManifestBudget returns the memory for the manifests in which downloads look for their files.
func newManifestBudget() *bodies.Budget {
	busy := &api.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: "this node is reading too many large manifests at once: try again"}
	return bodies.NewBudget("manifests of downloads", 16<<20, busy)
}

// nameOfFile returns the name to save a layer under. It fails unless the manifest has that layer.
func (r *routes) nameOfFile(ctx context.Context, in *DownloadFileInput) (string, error) {
	if reference.CheckDigest(in.File) != nil {
		return "", api.Invalid("that names no file: give the digest of a layer")
	}
	accepted := http.Header{"Accept": {manifests.OCIManifestType, manifests.DockerManifestType, manifests.OCIIndexType, manifests.DockerListType}}
	answer, err := r.pull(ctx, in.Repository+"/manifests/"+in.Reference, accepted)
	if err != nil {
		return "", err
	}
	defer answer.Body.Close()
	release, err := r.parsing.Reserve(ctx, bodies.CostOfManifestByte*answer.ContentLength)
	if err != nil {
		return "", err
	}
	defer release()
	content, err := io.ReadAll(answer.Body) // The registry takes no manifest of more than a few MiB.
	if err != nil {
		return "", &api.Error{Status: http.StatusServiceUnavailable, Code: "unavailable", Message: fmt.Sprintf("the manifest can't be read now: %v: try again", err)}
	}
	manifest := artifact.Parse(content)
	for i, given := range manifest.FileNames() {
		if manifest.Layers[i].Digest != in.File {
			continue
		}
		if name := artifact.SafeName(given); in.Name == "" || in.Name == name {
			return name, nil
		}
	}
	return "", &api.Error{Status: http.StatusNotFound, Code: "blob_unknown", Message: fmt.Sprintf("%s in %s has no such file: give one of its layers", in.Reference, in.Repository)}
}

// pull gets a path below /v2/ in the caller's name. What the registry refuses becomes an error of the API.
func (r *routes) pull(ctx context.Context, path string, header http.Header) (*http.Response, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, inprocess.URL+"/v2/"+path, nil)
	if err != nil {
		return nil, err
	}
	request.Header = header
	answer, err := asCaller(ctx, r.Registry).RoundTrip(request)
	if err != nil || answer.StatusCode < http.StatusMultipleChoices {
		return answer, err
	}
	defer answer.Body.Close()
	var said struct {
		Errors []struct{ Code, Message string }
	}
	refused := &api.Error{Status: answer.StatusCode, Code: "unavailable", Message: "the registry has answered " + answer.Status + ": try again"}
	if json.NewDecoder(answer.Body).Decode(&said) == nil && len(said.Errors) > 0 {
		refused.Code, refused.Message = strings.ToLower(said.Errors[0].Code), said.Errors[0].Message
	}
	return nil, refused
}
