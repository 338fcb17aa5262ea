package main

import (
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/atollregistry/atoll/cmd/atoll/serve"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/packages"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/nodetest/alloctest"
	"github.com/atollregistry/atoll/node/settings"
	"github.com/atollregistry/atoll/proto"
)

var findImages = flag.Int("find-images", 0, "among how many images TestFindSpeed searches")

// The test binary reads layers for the nodes that are told to start it.
func init() {
	if len(os.Args) > 1 && os.Args[1] == serve.ReadLayerCommand {
		main()
		os.Exit(0)
	}
}

// startReadingSite starts a cluster that was founded without reading layers, as by an earlier release.
func startReadingSite(t *testing.T, count int, configure ...func(*settings.Config)) (s *site, nodes []*node.Node) {
	s = startSite(t, count, configure...)
	return s, s.readLayers()
}

// readLayers starts the nodes again, with a reader of layers.
func (s *site) readLayers() (nodes []*node.Node) {
	for _, m := range s.Members {
		m.Stop()
		m.Options = append(m.Options, node.WithLayerReader("/proc/self/exe", serve.ReadLayerCommand), func(n *node.Node) { nodes = append(nodes, n) })
		m.Start()
		m.WaitReady()
	}
	return nodes
}

// layerWith makes a layer of paths and contents in turn.
func layerWith(pairs ...string) []byte {
	return filetest.Gzip(filetest.Tar(pairs...))
}

// debianLayer has a version of openssl among other packages.
func debianLayer(openssl string, others int) []byte {
	status := "Package: libssl3\nStatus: install ok installed\nSource: openssl\nVersion: " + openssl + "\n\n"
	for i := range others {
		status += fmt.Sprintf("Package: lib%s\nStatus: install ok installed\nVersion: 1.%d.0\n\n", nodetest.Digest(fmt.Append(nil, i))[7:17], i)
	}
	return layerWith("etc/os-release", "ID=debian\nVERSION_ID=99\n", "var/lib/dpkg/status", status)
}

func (s *site) pushLayers(repository, tag string, layers ...[]byte) string {
	s.t.Helper()
	digest, err := s.PushImage(repository, tag, layers, s.Members[0])
	if err != nil {
		s.t.Fatal(err)
	}
	return digest
}

func (s *site) awaitInventory(want packages.Status) {
	s.t.Helper()
	want.On = true
	s.await(fmt.Sprintf("the inventory is %+v", want),
		func() bool { return s.printed[packages.Status]("security inventory status") == want })
}

func (s *site) foundImages(line string) (names string) {
	for _, match := range s.printed[packages.Matches](line).Items {
		names += fmt.Sprint(match.Repository, match.Tags)
	}
	return names
}

func TestPackages(t *testing.T) {
	s, nodes := startReadingSite(t, 3, withLogins)
	s.Members[0].User = url.UserPassword("ci", string(s.printed[access.AccountAnswer]("robot add ci --push=**").Secret))
	base, upgrade, app := debianLayer("3.0.1-1", 100), debianLayer("3.0.11-1", 100), layerWith("app/package.json", `{"name":"<web>","version":"1.0.0"}`)
	old := s.pushLayers("team/app", "old", base, app)
	s.atoll("image packages team/app:old", "0 packages, not examined", "atoll cluster settings set inventory true")
	s.refused("image packages team/app:old --sbom spdx", "not examined")
	s.atoll("cluster settings set inventory true")
	s.atoll("image packages team/app:old --wait 2m", "libssl3", "3.0.1-1", "102 packages, examined")

	s.pushLayers("team/app", "new", base, upgrade)
	s.pushLayers("secret/app", "back", base, upgrade, base)
	s.pushLayers("team/junk", "one", base, nodetest.Bytes(1, 2000), app[:len(app)/2])
	s.awaitInventory(packages.Status{Examined: 3, NotExamined: 2})
	s.atoll("image packages team/junk:one", "101 packages, not examined", "layer 2", "no tar archive, neither", "layer 3", "damaged")
	s.atoll("image packages team/junk:one --sbom cyclonedx", `"aggregate": "incomplete"`, "pkg:deb/debian/libssl3@3.0.1-1")
	s.atoll("image packages team/app:new --sbom spdx", "SPDX-2.3", "OPERATING_SYSTEM", "pkg:deb/debian/libssl3@3.0.11-1")
	s.refused("image packages team/app:new --platform linux/arm64", "choose one of linux/amd64")
	s.atoll("image compare team/app:old team/app:new", "3.0.1-1 -> 3.0.11-1", "npm <web>")
	s.atoll("repository events --action layer_not_examined --json", "team/junk", "damaged")

	store := nodes[0].Metadata()
	store.CountPull("", "team/app", "old", old)
	if err := store.FlushPulls(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := s.foundImages("security find --package openssl@3.0.1")
	if got != "team/app[old]team/junk[one]secret/app[back]" {
		t.Errorf("found %s", got)
	}
	s.atoll("security find --package libssl3 --limit 1", "team/app:old", "more images",
		"3 images examined, 0 waiting, 1 not examined")
	s.atoll("security find --package openssl@1", "no examined image has")

	s.atoll("security inventory retry", "2 layers")
	s.awaitInventory(packages.Status{Examined: 3, NotExamined: 2})
	checkPackageRights(s)
	checkTakeover(s, nodes, nodetest.Digest(base))
}

func checkPackageRights(s *site) {
	secret := string(s.printed[access.AccountAnswer]("robot add reader --pull=team/**").Secret)
	s.policy("rules: []")
	s.Members[2].User = url.UserPassword("reader", secret)
	for path, want := range map[string]string{
		"/api/v1/find/package?package=openssl":                      `"examined":2,"waiting":0,"not_examined":1`,
		"/ui/find?package=openssl":                                  "team/junk:one",
		"/ui/packages?repository=team/app&reference=old&type=npm":   "&lt;web&gt;",
		"/ui/compare?repository=team/app&from=old&to=new":           "3.0.11-1",
		"/ui/packages?repository=team/junk&reference=one&text=ssl3": "damaged",
	} {
		if page := s.http(http.StatusOK, http.MethodGet, path, ""); !strings.Contains(page, want) || strings.Contains(page, "secret/app") {
			s.t.Errorf("%s should have %q, and nothing secret: %s", path, want, page)
		}
	}
}

// checkTakeover leaves a layer as a node does that dies while it reads it.
func checkTakeover(s *site, nodes []*node.Node, layer string) {
	store, id := nodes[0].Metadata(), nodes[2].ID()
	s.Members[2].Crash()
	for _, round := range []struct {
		tries uint32
		want  packages.Status
	}{{1, packages.Status{Examined: 3, NotExamined: 2}}, {5, packages.Status{Examined: 2, NotExamined: 3}}} {
		state, _, err := store.LocalLayer(layer)
		if err == nil {
			err = store.PutLayerState(s.t.Context(), &proto.PutLayerState{Digest: layer, State: &proto.LayerState{
				Phase: proto.LayerPhase_LAYER_PHASE_READING, Revision: state.GetRevision(), NodeId: id, Tries: round.tries, TimeUnixMs: time.Now().Add(time.Hour).UnixMilli(),
			}})
		}
		if err != nil {
			s.t.Fatal(err)
		}
		s.awaitInventory(round.want)
	}
	s.atoll("security inventory status", "5 tries have failed")
}

// TestFindSpeed measures searches among images that have one of 20 systems with 400 packages, and one of 100 layers with 300.
func TestFindSpeed(t *testing.T) {
	if *findImages == 0 {
		t.Skip("measures only with -find-images")
	}
	s, _ := startReadingSite(t, 1)
	s.atoll("cluster settings set inventory true")
	var pushes errgroup.Group
	pushes.SetLimit(16)
	const repositories = 100
	for r := range repositories {
		var files []string
		for i := range 300 {
			files = append(files, fmt.Sprintf("node_modules/m%d/package.json", i), fmt.Sprintf(`{"name":"m%d","version":"1.%d.0"}`, i+r, r))
		}
		repository := fmt.Sprint("team/app", r)
		first := s.pushLayers(repository, "first", debianLayer(fmt.Sprintf("3.0.%d-1", r%20), 400), layerWith(files...))
		_, manifest, err := s.Members[0].Do(http.MethodGet, "/v2/"+repository+"/manifests/"+first, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		for i := 1; i < *findImages/repositories; i++ {
			pushes.Go(func() error {
				body := strings.NewReader(fmt.Sprintf(`{"annotations":{"build":"%d"},%s`, i, manifest[1:]))
				_, _, err := s.Members[0].Do(http.MethodPut, fmt.Sprintf("/v2/%s/manifests/%d", repository, i), body, http.Header{"Content-Type": {"application/vnd.oci.image.manifest.v1+json"}})
				return err
			})
		}
	}
	if err := pushes.Wait(); err != nil {
		t.Fatal(err)
	}
	s.Eventually(10*time.Minute, "all layers are read", func() error {
		if status := s.printed[packages.Status]("security inventory status"); status.Examined < 120 {
			return fmt.Errorf("%+v", status)
		}
		return nil
	})
	for _, wanted := range []string{"openssl", "openssl@3.0.7", "openssl@1", "m200@1.50.0", "m200@2", "missing"} {
		began, before := time.Now(), alloctest.ProcessorTime()
		found := s.printed[packages.Matches]("security find --package " + wanted)
		t.Logf("%-14s %3d of %d images in %s, with %s of CPU time", wanted, len(found.Items), found.Coverage.Examined,
			time.Since(began).Round(time.Millisecond), (alloctest.ProcessorTime() - before).Round(time.Millisecond))
	}
}
