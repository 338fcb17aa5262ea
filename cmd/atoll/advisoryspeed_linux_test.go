package main

import (
	"bytes"
	"flag"
	"fmt"
	"net/http"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/gateway/api/vulnerabilities"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
)

var advisedImages = flag.Int("advised-images", 0, "with how many images TestAdvisorySpeed compares a feed")

// TestAdvisorySpeed logs how soon a new feed shows in all findings, and how long a search then takes. Each image has 201 packages
// of Debian with some 100 findings, and two more layers.
func TestAdvisorySpeed(t *testing.T) {
	if *advisedImages == 0 {
		t.Skip("this measures: run it with -advised-images")
	}
	s, _ := startReadingSite(t, 1)
	s.atoll("cluster settings set inventory true")
	pushManyImages(s, *advisedImages)
	s.Eventually(time.Hour, "all layers are read", func() error {
		if status := s.printed[packages.Status]("security inventory status"); status.Waiting+status.Reading > 0 {
			return fmt.Errorf("%+v", status)
		}
		return nil
	})
	records := []string{debianAdvisory("CVE-2026-0001", "openssl", "4", "high", time.Now())}
	for i := range 40_000 {
		source, fixed := "lib"+nodetest.Digest(fmt.Append(nil, i%4000))[7:17], "1.0"
		if i < 100 {
			fixed = "2.0"
		}
		records = append(records, debianAdvisory(fmt.Sprintf("CVE-2025-%05d", i), source, fixed, "low", time.Now()))
	}
	s.atoll("security advisories load " + osvExport(t, records...))
	began, cpu := time.Now(), alloctest.ProcessorTime()
	s.Eventually(time.Hour, "all images are compared", func() error {
		found := s.printed[vulnerabilities.Search]("security find --vulnerability CVE-2026-9999")
		if found.Coverage.Compared != *advisedImages {
			return fmt.Errorf("%+v", found.Coverage)
		}
		return nil
	})
	t.Logf("the feed showed in all %d images after %s, with %s of CPU time", *advisedImages, time.Since(began), alloctest.ProcessorTime()-cpu)
	for range 3 {
		began, cpu = time.Now(), alloctest.ProcessorTime()
		s.atoll("security find --vulnerability CVE-2026-0001", "images were compared")
		t.Logf("a search took %s, with %s of CPU time", time.Since(began), alloctest.ProcessorTime()-cpu)
	}
}

// pushManyImages combines 10 base layers and 100 others into different images.
func pushManyImages(s *site, count int) {
	describe := func(mediaType string, content []byte) string {
		digest, err := s.PushBlob("team/app", content, s.Members[0])
		if err != nil {
			s.t.Fatal(err)
		}
		return fmt.Sprintf(`{"mediaType":"application/vnd.oci.image.%s","digest":%q,"size":%d}`, mediaType, digest, len(content))
	}
	config := describe("config.v1+json", []byte(`{"architecture":"amd64","os":"linux"}`))
	var bases, apps []string
	for i := range 10 {
		bases = append(bases, describe("layer.v1.tar+gzip", debianLayer(fmt.Sprint("3.0.", i, "-1"), 200)))
	}
	for i := range 100 {
		apps = append(apps, describe("layer.v1.tar+gzip", layerWith(fmt.Sprint("app", i, "/package.json"), fmt.Sprintf(`{"name":"app%d","version":"1.0.0"}`, i))))
	}
	var pushes errgroup.Group
	pushes.SetLimit(32)
	for i := range count {
		pushes.Go(func() error {
			manifest := fmt.Appendf(nil, `{"schemaVersion":2,"config":%s,"layers":[%s,%s,%s],"annotations":{"n":"%d"}}`, config, bases[i%10], apps[i/10%100], apps[i/1000%100], i)
			header := http.Header{"Content-Type": {"application/vnd.oci.image.manifest.v1+json"}}
			response, body, err := s.Members[0].Do("PUT", fmt.Sprint("/v2/team/app/manifests/v", i), bytes.NewReader(manifest), header)
			if err == nil && response.StatusCode != http.StatusCreated {
				err = fmt.Errorf("%s: %s", response.Status, body)
			}
			return err
		})
	}
	if err := pushes.Wait(); err != nil {
		s.t.Fatal(err)
	}
}
