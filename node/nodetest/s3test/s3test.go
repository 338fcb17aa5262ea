// Package s3test runs an S3 server for tests: versitygw, on loopback, with TLS and a login.
package s3test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/gatewaytest"
)

// The server's buckets. LockedBucket has object lock, with a default retention of one day.
const (
	Bucket       = "backups"
	LockedBucket = "locked"
)

const (
	accessKey, secretKey = "atoll-test", "secret of the test"
	startTimeout         = time.Minute
)

// Server is a server that runs until its test ends.
type Server struct {
	// Endpoint is its URL, and FaultyEndpoint that of a proxy in front of it, for Fault.
	Endpoint, FaultyEndpoint string
	// CA and CredentialsFile are files for its clients.
	CA, CredentialsFile string
	// Folder has a folder for each bucket, with a file for each object.
	Folder string

	client *minio.Client
	fault  atomic.Pointer[Fault]
}

// Fault answers a request at FaultyEndpoint. next passes it on to the server.
type Fault func(w http.ResponseWriter, r *http.Request, next http.Handler)

// SetFault replaces the fault; nil for none.
func (s *Server) SetFault(fault Fault) { s.fault.Store(&fault) }

// Start starts a server. Without versitygw the test is skipped, except in CI.
func Start(t *testing.T) *Server {
	t.Helper()
	needtest.Programs(t, "versitygw")
	dir, address := t.TempDir(), nettest.FreeAddress(t)
	s := &Server{Endpoint: "https://" + address, CA: filepath.Join(dir, "ca"), CredentialsFile: filepath.Join(dir, "credentials"), Folder: filepath.Join(dir, "data")}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: address})
	proxy.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	front := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fault := s.fault.Load(); fault != nil && *fault != nil {
			(*fault)(w, r, proxy)
		} else {
			proxy.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(front.Close)
	s.FaultyEndpoint, proxy.Transport = front.URL, front.Client().Transport
	s.writeFiles(t, dir, front.TLS.Certificates[0])

	process := exec.Command("versitygw", "--quiet", "--access", accessKey, "--secret", secretKey, "--port", address,
		"--cert", s.CA, "--key", filepath.Join(dir, "key"), "posix", "--versioning-dir", filepath.Join(dir, "versions"), "--sidecar", filepath.Join(dir, "attributes"), s.Folder)
	process.Stderr = os.Stderr
	check(t, process.Start())
	t.Cleanup(func() {
		_ = process.Process.Kill() // It has nothing to lose.
		_ = process.Wait()
	})
	client, err := minio.New(address, &minio.Options{Creds: credentials.NewStaticV4(accessKey, secretKey, ""), Secure: true, Transport: proxy.Transport, MaxRetries: 1})
	check(t, err)
	ctx := context.Background()
	gatewaytest.Eventually(t, startTimeout, func() bool { _, err := client.ListBuckets(ctx); return err == nil })
	check(t, client.MakeBucket(ctx, Bucket, minio.MakeBucketOptions{}))
	check(t, client.MakeBucket(ctx, LockedBucket, minio.MakeBucketOptions{ObjectLocking: true}))
	check(t, client.SetObjectLockConfig(ctx, LockedBucket, new(minio.Compliance), new(uint(1)), new(minio.Days)))
	s.client = client
	return s
}

// DeleteAll deletes every object of a bucket by its name. In LockedBucket, that adds delete markers.
func (s *Server) DeleteAll(t *testing.T, bucket string) {
	for object := range s.client.ListObjectsIter(t.Context(), bucket, minio.ListObjectsOptions{Recursive: true}) {
		check(t, object.Err)
		check(t, s.client.RemoveObject(t.Context(), bucket, object.Key, minio.RemoveObjectOptions{}))
	}
}

func (s *Server) writeFiles(t *testing.T, dir string, certificate tls.Certificate) {
	key, err := x509.MarshalPKCS8PrivateKey(certificate.PrivateKey)
	check(t, err)
	for name, content := range map[string][]byte{
		"ca":          pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]}),
		"key":         pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		"credentials": []byte("[default]\naws_access_key_id = " + accessKey + "\naws_secret_access_key = " + secretKey + "\n"),
	} {
		check(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	for _, name := range []string{"data", "versions", "attributes"} {
		check(t, os.Mkdir(filepath.Join(dir, name), 0o700))
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
