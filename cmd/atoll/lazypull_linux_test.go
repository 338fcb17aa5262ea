package main

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/containerd/stargz-snapshotter/estargz"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	"github.com/atollregistry/atoll/node/nodetest"
)

// remoteLayer reads a blob by one range for each read, as a lazy puller does.
type remoteLayer func(method, ranges string) (*http.Response, []byte, error)

func (ask remoteLayer) ReadAt(p []byte, offset int64) (int, error) {
	response, body, err := ask(http.MethodGet, fmt.Sprintf("bytes=%d-%d", offset, offset+int64(len(p))-1))
	if err != nil {
		return 0, err
	}
	if response.StatusCode != http.StatusPartialContent || len(body) != len(p) {
		return 0, fmt.Errorf("%d bytes from %d: %s, %.200q", len(p), offset, response.Status, body)
	}
	return copy(p, body), nil
}

// readFile begins with the two requests by which stargz-snapshotter opens a layer.
func (ask remoteLayer) readFile(toc digest.Digest, name string) ([]byte, error) {
	if _, err := ask.ReadAt(make([]byte, 2), 0); err != nil {
		return nil, err
	}
	head, _, err := ask(http.MethodHead, "")
	if err != nil {
		return nil, err
	}
	reader, err := estargz.Open(io.NewSectionReader(ask, 0, head.ContentLength))
	if err != nil {
		return nil, err
	}
	if _, err := reader.VerifyTOC(toc); err != nil {
		return nil, err
	}
	file, err := reader.OpenFile(name)
	if err != nil {
		return nil, err
	}
	content := make([]byte, file.Size())
	_, err = io.ReadFull(file, content)
	return content, err
}

// lazyLayer returns an eStargz layer with files named 0, 1 and so on, and the digest of its table of contents.
func lazyLayer(t *testing.T, files ...[]byte) ([]byte, digest.Digest) {
	var pairs []string
	for i, content := range files {
		pairs = append(pairs, fmt.Sprint(i), string(content))
	}
	var layer bytes.Buffer
	writer := estargz.NewWriter(&layer)
	appendErr := writer.AppendTar(bytes.NewReader(filetest.Tar(pairs...)))
	toc, err := writer.Close()
	if err != nil || appendErr != nil {
		t.Fatal(appendErr, err)
	}
	return layer.Bytes(), toc
}

// pullLazily reads a file by each way into a site, while the upstream sends no byte of the whole layer. The upstream has TLS and a
// login, and redirects to its storage.
func pullLazily(s *site, waysTo func(path string) []remoteLayer) {
	t := s.t
	file := nodetest.Bytes(2, 30_000)
	layer, toc := lazyLayer(t, nodetest.Bytes(1, 500_000), file, nodetest.Bytes(3, 500_000))
	hub := registrytest.New(t, registrytest.Options{Profile: "Docker Hub", TLS: true, User: "ann", Password: "s3cret"})
	blob := hub.Image("app", "v1", layer).Layers[0].Digest.String()
	release := make(chan struct{})
	var held atomic.Int64
	hub.On("GET .*"+blob, func(w http.ResponseWriter, q *http.Request, next http.HandlerFunc) {
		if q.Header.Get("Range") == "" && q.Header.Get("Authorization") != "" {
			held.Add(1)
			select {
			case <-release:
			case <-q.Context().Done():
				return
			}
		}
		next(w, q)
	})
	files := folderOf(t, "ca", hub.CA, "password", "s3cret")
	s.atoll("upstream add hub.invalid " + hub.URL + " --repositories app --user ann --password-file " + files + "/password --ca " + files + "/ca")

	ways := waysTo("/v2/hub.invalid/app/blobs/" + blob)
	for i, way := range ways {
		if got, err := way.readFile(toc, "1"); err != nil || !bytes.Equal(got, file) {
			t.Fatalf("by way %d, the file has %d bytes: %v", i, len(got), err)
		}
	}
	if held.Load() == 0 {
		t.Fatal("the upstream was not asked for the whole layer")
	}
	close(release)
	s.await("the layer is cached", func() bool {
		response, _, err := ways[0](http.MethodGet, "bytes=0-1")
		return err == nil && strings.Contains(response.Header.Get("Cache-Control"), "max-age")
	})
	hub.Close()
	for i, way := range ways {
		if _, got, err := way(http.MethodGet, ""); err != nil || !bytes.Equal(got, layer) {
			t.Errorf("by way %d, the cached layer has %d bytes: %v", i, len(got), err)
		}
	}
}

func layerAt(m *nodetest.Member, path string) remoteLayer {
	return func(method, ranges string) (*http.Response, []byte, error) {
		return m.Do(method, path, nil, http.Header{"Range": {ranges}})
	}
}

func TestEStargzReadsThroughAColdCache(t *testing.T) {
	s := startCheckedSite(t, 3)
	pullLazily(s.site, func(path string) (ways []remoteLayer) {
		for _, m := range s.Members {
			ways = append(ways, layerAt(m, path))
		}
		return ways
	})
}

func TestEStargzReadsThroughAnEdge(t *testing.T) {
	s := startEdgeSite(t, 1)
	e := s.newEdge("one").start()
	pullLazily(s.site, func(path string) []remoteLayer {
		return []remoteLayer{layerAt(s.Members[0], path), func(method, ranges string) (*http.Response, []byte, error) {
			q, err := http.NewRequest(method, "http://"+e.address+path, nil)
			if err != nil {
				return nil, nil, err
			}
			q.Close = true
			q.SetBasicAuth("ci", s.secrets["ci"])
			q.Header.Set("Range", ranges)
			response, err := http.DefaultClient.Do(q)
			if err != nil {
				return nil, nil, err
			}
			defer response.Body.Close()
			body, err := io.ReadAll(response.Body)
			return response, body, err
		}}
	})
}

// With its blobs in other storage, an image of nydus has only a table, which reads as a layer without packages.
func TestNydusIsNotCalledExamined(t *testing.T) {
	s, _ := startReadingSite(t, 1)
	s.atoll("cluster settings set inventory true")
	table := s.layer("team/things", ocispec.MediaTypeImageLayerGzip, "", layerWith("image/image.boot", "a table"))
	table.Annotations = map[string]string{"containerd.io/snapshot/nydus-bootstrap": "true"}
	s.artifact("nydus", ocispec.MediaTypeImageConfig, ocispec.Image{}, table)
	s.has("its packages", s.http(200, "GET", "/api/v1/image/packages?repository=team/things&reference=nydus", ""), "format of nydus")
}
