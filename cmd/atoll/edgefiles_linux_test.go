package main

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/atollregistry/atoll/cmd/atoll/proctest"
)

func TestEdgeFollowsItsFiles(t *testing.T) {
	s := startEdgeSite(t, 1)
	e, reload := s.newEdge("one"), make(chan os.Signal, 1)
	read := func(path ...string) string {
		content, err := os.ReadFile(filepath.Join(path...))
		e.must(err)
		return string(content)
	}
	newCertificate := func() (ca string) {
		dir := t.TempDir()
		e.must(runProcess(t.Context(), []string{"cluster", "certs", "--registry", "--dir", dir, "127.0.0.1"}))
		s.write("edge.crt", read(dir, "registry.crt"))
		s.write("edge.key", read(dir, "registry.key"))
		return read(dir, "ca.crt")
	}
	e.cfg.TLSCert, e.cfg.TLSKey = filepath.Join(s.dir, "edge.crt"), filepath.Join(s.dir, "edge.key")
	e.cfg.Reload = reload
	clusterCA := read(e.cfg.CAFile)
	s.write("ca.crt", newCertificate())
	e.launch().awaitLog("give the registry's CA")

	s.write("ca.crt", clusterCA)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(newCertificate()))
	e.awaitLog("is in touch")
	s.write("ca.crt", "half a file")
	reload <- syscall.SIGHUP
	e.awaitLog("cannot use new CA")
	e.awaitLog("certificate replaced")
	s.balancer.CloseClientConnections()
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	answer, err := client.Get("https://" + e.address + "/v2/")
	e.must(err)
	defer answer.Body.Close()
	s.has("the cluster's challenge", answer.Status, "401")
}

func TestEdgeLetsPullsFinish(t *testing.T) {
	s := startEdgeSite(t, 1)
	e := s.newEdge("one").start()
	beginPull := func(image edgeImage) (finish func() string) {
		asked, release := s.holdFrames()
		pulled := make(chan string, 1)
		go func() { pulled <- e.send("kubelet", "GET", image.blob) }()
		<-asked
		return func() string {
			release()
			return <-pulled
		}
	}
	image := s.image("team/app", "v1")
	finish := beginPull(image)
	var stopping sync.WaitGroup
	stopping.Go(e.stop)
	s.await("the edge stops", func() bool {
		return proctest.HTTPStatus(t, "http://"+e.address+"/readyz") == http.StatusServiceUnavailable
	})
	e.get("kubelet", image.manifest, "status 200")
	s.has("the running pull", finish(), bytesOf(image.layer))
	stopping.Wait()

	e.cfg.ShutdownTimeout = 100 * time.Millisecond
	e.start()
	image = s.image("team/app", "v2")
	finish = beginPull(image)
	e.stop()
	s.has("a pull that takes too long", finish(), "!"+bytesOf(image.layer))
	e.awaitLog("raise --shutdown-timeout")
}
