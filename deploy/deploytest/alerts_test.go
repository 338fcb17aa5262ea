//go:build linux

package deploytest

import (
	"archive/zip"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/blobstore"
	"github.com/atollregistry/atoll/blobstore/upkeep"
	"github.com/atollregistry/atoll/cmd/atoll/proctest"
	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/loop"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/access"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/cluster/addresses"
	"github.com/atollregistry/atoll/gateway/api/running"
	"github.com/atollregistry/atoll/gateway/gatewaytest/issuertest"
	"github.com/atollregistry/atoll/gateway/gatewaytest/registrytest"
	state "github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/edge"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/settings"
	"github.com/atollregistry/atoll/proto"
)

// These tests make one cause after the other. Each step names all alerts that fire, so it also shows that those before have ended.

const (
	// capacity keeps the machine's own disk out of it.
	capacity   = 16 << 20
	layerBytes = 200 << 10
	day        = 24 * time.Hour
)

func push(t *testing.T, c *nodetest.Cluster, tag string) {
	t.Helper()
	_, err := c.PushImage("app", tag, [][]byte{nodetest.Bytes(1, layerBytes)}, c.Members...)
	check(t, err)
}

func scrub(t *testing.T, m *nodetest.Member) {
	t.Helper()
	_, err := m.Call(t.Context(), cluster.StartScrub, api.None{})
	check(t, err)
}

// authority returns a folder for 'atoll cluster certs' whose certificates end soon or late. Its key has the form that Helm writes.
func authority(t *testing.T, name string, lifetime time.Duration) (dir string) {
	t.Helper()
	key := certtest.NewKey()
	private, err := x509.MarshalECPrivateKey(key)
	check(t, err)
	ca := certtest.IssueFor(key, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true,
		NotBefore: time.Now().Add(-day), NotAfter: time.Now().Add(lifetime),
	}, nil)
	dir = t.TempDir()
	write(t, filepath.Join(dir, "ca.crt"), certtest.PEM(ca))
	write(t, filepath.Join(dir, "ca.key"), string(pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: private})))
	return dir
}

func registryCertificate(t *testing.T, host string, lifetime time.Duration) identity.RegistryCertificate {
	t.Helper()
	dir := authority(t, "registry", lifetime)
	files, err := identity.MakeRegistryCertificate(dir, []string{host})
	check(t, err)
	backdate(t, dir, files.Cert)
	return files
}

// backdate signs a certificate again as one of 70 days ago, so that a sixth of its lifetime is about 14 days.
func backdate(t *testing.T, authorityDir, file string) {
	t.Helper()
	ca, err := tls.LoadX509KeyPair(filepath.Join(authorityDir, "ca.crt"), filepath.Join(authorityDir, "ca.key"))
	check(t, err)
	block, rest := pem.Decode([]byte(filetest.Read(t, file)))
	leaf, err := x509.ParseCertificate(block.Bytes)
	check(t, err)
	leaf.NotBefore = time.Now().Add(-70 * day)
	block.Bytes, err = x509.CreateCertificate(rand.Reader, leaf, ca.Leaf, leaf.PublicKey, ca.PrivateKey)
	check(t, err)
	write(t, file, string(pem.EncodeToMemory(block))+string(rest))
}

func TestAlertsOfClients(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	c := nodetest.Start(t, 2, func(cfg *settings.Config) {
		certify(t, cfg, 15*day)
		cfg.Capacity = capacity
		cfg.Registry.URL = "https://" + cfg.Registry.Listen
	})
	p, n2 := watch(t, c), c.Members[1]
	p.expect("the certificates lack the nodes' addresses", "AtollRedirectsFail", "AtollTwoVoters")
	n2.Stop()
	n2.Config.Registry.PublicURL = "https://registry.example.net"
	n2.Start()
	p.expect("one lacks the registry's name too", "AtollRedirectsFail", "AtollClientsCannotConnect", "AtollTwoVoters")
}

func TestAlertsOfACluster(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	c := nodetest.Start(t, 3, func(cfg *settings.Config) { cfg.Capacity = capacity })
	p, n1, n2, n3 := watch(t, c), c.Members[0], c.Members[1], c.Members[2]
	for seed := uint64(0); len(n3.ShardFiles()) == 0; seed++ {
		_, err := c.PushBlob("app", nodetest.Bytes(seed, layerBytes), c.Members...)
		check(t, err)
	}
	p.expect("all is well")

	p.targets[c.Leader().Config.Name] = nettest.Serve(t, nettest.Listen(t), func(net.Conn) {})
	p.expect("only Prometheus misses the leader", "AtollScrapeFailing")
	clear(p.targets)
	p.expect("Prometheus has no targets", "AtollNotScraped")

	p = watch(t, c)
	c.Firewall(n3)
	p.expect("nobody can connect to a node", "AtollNodeSetAside", "AtollNodeDown", "AtollNodeNotReady", "AtollBlobsDegraded", "AtollFewerFailuresSurvived")
	c.Isolate(n3)
	p.expectAnswers("to a node that is cut off, blobs seem lost", []string{`atoll_blobs{condition="lost"} > 0`})
	p.expect("a node is cut off", "AtollNodeDown", "AtollNodeNotReady", "AtollBlobsDegraded", "AtollFewerFailuresSurvived")
	n3.Crash()
	p.expect("a node is dead", "AtollNodeDown", "AtollScrapeFailing", "AtollBlobsDegraded", "AtollFewerFailuresSurvived")
	n2.Crash()
	p.expect("two are dead", "AtollNoQuorum", "AtollScrapeFailing")
	n1.Crash()
	p.expect("all are dead", "AtollDown")
}

func TestAlertOfTwoVoters(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	watch(t, nodetest.Start(t, 2, func(cfg *settings.Config) { cfg.Capacity = capacity })).expect("the cluster has two nodes", "AtollTwoVoters")
}

func TestAlertsOfMaintenanceAndRoom(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	c := nodetest.Start(t, 3, func(cfg *settings.Config) { cfg.Capacity = 10 * layerBytes })
	p, n1, n3 := watch(t, c), c.Members[0], c.Members[2]
	for seed := range uint64(9) {
		if seed == 7 {
			p.expect("there is room to heal")
		}
		_, err := c.PushImage("app", "latest", [][]byte{nodetest.Bytes(seed, layerBytes)}, n1)
		check(t, err)
	}
	p.expect("the disks are nearly half full", "AtollNoRoomToHeal")

	call := remote.Sender(n1.Config.Home())
	_, err := cluster.BeginMaintenance.Call(t.Context(), call, cluster.BeginMaintenanceInput{Node: n3.Config.Name, For: "1h", Force: true})
	check(t, err)
	p.expectAnswers("a node that still runs silences nothing", []string{"atoll_node_maintenance == 1 and ignoring (name) atoll_only_maintenance == 0"})
	n3.Stop()
	p.expect("a node is in maintenance")
	_, err = cluster.EndMaintenance.Call(t.Context(), call, cluster.AboutNode{Node: n3.Config.Name})
	check(t, err)
	p.expect("that has ended", "AtollNodeDown", "AtollScrapeFailing", "AtollBlobsDegraded", "AtollFewerFailuresSurvived")
}

// Without parity, a zone takes blobs with it while the others keep their quorum.
func TestAlertsOfZones(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	c := nodetest.Start(t, 3, func(cfg *settings.Config) { cfg.Capacity, cfg.Parity, cfg.Zone = capacity, 0, "zone-of-"+cfg.Name })
	p, n3 := watch(t, c), c.Members[2]
	for seed := uint64(0); len(n3.ShardFiles()) == 0; seed++ {
		_, err := c.PushBlob("app", nodetest.Bytes(seed, layerBytes), c.Members...)
		check(t, err)
	}
	p.expect("three zones have no parity", "AtollZoneLossNotSurvived")
	check(t, remote.SendAPI(t.Context(), n3.Config.Home(), "PUT", "/settings/redundancy?value=node", nil, &struct{}{}))
	n3.Crash()
	p.expect("the operator accepts that, and a node dies", "AtollBlobsOutOfReach", "AtollNodeDown", "AtollScrapeFailing")
}

func TestAlertsOfRollbacks(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	c := nodetest.Start(t, 3, func(cfg *settings.Config) { cfg.Capacity = capacity })
	p, n1, n2, n3 := watch(t, c), c.Members[0], c.Members[1], c.Members[2]
	wantRemedy := func(words string) {
		t.Helper()
		if status, err := n3.Status(); err != nil || !strings.Contains(status.Remedy, words) || status.Health == cluster.HealthOK {
			t.Errorf("the status does not advise %q: %+v, %v", words, status, err)
		}
	}
	c.WaitWhole()
	snapshots := t.TempDir()
	restore := func(m *nodetest.Member) {
		m.Crash()
		check(t, os.RemoveAll(m.Config.Home()))
		run(t, "cp", "-a", filepath.Join(snapshots, m.Config.Name), m.Config.Home())
	}
	for _, m := range c.Members[1:] {
		m.Crash()
		run(t, "cp", "-a", m.Config.Home(), filepath.Join(snapshots, m.Config.Name))
	}
	n2.Start()
	n3.Start()
	c.WaitWhole()
	_, err := c.PushImage("app", "v1", [][]byte{[]byte("kept in the metadata")}, n1)
	check(t, err)
	p.expect("all is well")

	n1.Crash()
	restore(n2)
	n2.Start()
	p.expect("one node is restored while another is away", "AtollNodeRolledBack", "AtollNoQuorum", "AtollScrapeFailing")
	wantRemedy("atoll cluster continue --without n1")

	restore(n2)
	restore(n3)
	n2.Start()
	n3.Start()
	n3.WaitReady()
	n1.Start()
	if n1.WaitEnd() == nil {
		t.Fatal("the node with the lost writes has ended without an error")
	}
	p.expect("two are, and the third returns", "AtollLostWrites", "AtollNodeDown", "AtollScrapeFailing", "AtollFewerFailuresSurvived")
	wantRemedy("'atoll node rescue' on the machine of n1")
}

func TestAlertOfASlowDisk(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	if _, err := output(exec.Command("strace", "-o", os.DevNull, "true")); err != nil {
		needtest.Missing(t, "strace does not work here")
	}
	dir, err := os.MkdirTemp("/tmp", "atoll-program-") // Not in memory, where programs may be forbidden.
	check(t, err)
	t.Cleanup(func() { check(t, os.RemoveAll(dir)) })
	program := filepath.Join(dir, "atoll")
	run(t, "env", "CGO_ENABLED=0", "go", "build", "-trimpath", "-buildvcs=false", "-o", program, "../../cmd/atoll")
	c := nodetest.Start(t, 1, func(cfg *settings.Config) { cfg.Capacity, cfg.ShutdownTimeout = capacity, time.Second })
	p, m := watch(t, c), c.Members[0]
	m.Stop()
	// The same node runs as a process whose syncs are delayed. With -D it is this test's child, and strace ends with it.
	cfg := m.Config
	slow := exec.CommandContext(t.Context(), "strace", "-D", "-f", "-o", os.DevNull,
		"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_enter=200ms", // The node subtracts its waits for a processor.
		program, "serve", "--name", cfg.Name, "--data", cfg.Home(), "--capacity", "16MiB", "--log-level", "warn",
		"--auth-enabled=false", "--registry-plain-http",
		"--registry-listen", cfg.Registry.Listen, "--operations-listen", cfg.Operations.Listen,
		"--cluster-listen", cfg.Cluster.Listen, "--cluster-address", cfg.Cluster.Address,
		"--cluster-ca", cfg.Cluster.CA, "--cluster-cert", cfg.Cluster.Cert, "--cluster-key", cfg.Cluster.Key)
	slow.Stderr = t.Output()
	check(t, slow.Start())
	t.Cleanup(func() { _ = slow.Wait() }) // It was killed.
	c.Eventually(patience, "a push on the slow disk", func() error {
		_, err := c.PushImage("app", "v1", [][]byte{[]byte("a layer")}, m)
		return err
	})
	p.expect("syncs are slow", "AtollSlowSyncs")
	if status, err := m.Status(); err != nil || !strings.Contains(strings.Join(status.Notes, "\n"), "node n1 has a slow disk") {
		t.Errorf("the status does not name the node: %+v, %v", status, err)
	}
}

func certify(t *testing.T, cfg *settings.Config, lifetime time.Duration) {
	files := registryCertificate(t, "localhost", lifetime)
	cfg.Registry.PlainHTTP, cfg.Registry.TLS.Cert, cfg.Registry.TLS.Key = false, files.Cert, files.Key
}

func TestAlertsOfANode(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	c := nodetest.Start(t, 1, func(cfg *settings.Config) {
		certify(t, cfg, 15*day)
		cfg.Capacity, cfg.CacheBytes, cfg.Limits.Connections, cfg.Auth.Enabled = capacity, capacity, 8, true
		cfg.Audit.File, cfg.ShutdownTimeout = filepath.Join(t.TempDir(), "audit"), time.Second
		cfg.Audit.Pulls = true
		cfg.Backup.To = t.TempDir()
	})
	p, m := watch(t, c), c.Members[0]
	sound := m.Config
	request := func(method, path string) {
		_, _, err := m.Do(method, path, nil, nil)
		check(t, err)
	}
	setPolicy := func(more string) {
		_, err := remote.Call(t.Context(), sound.Home(), access.SetPolicy, api.WithBody(access.NewPolicy{Text: `rules: [{repositories: ["**"], subjects: ["robot:ci"], rights: [admin]}]` + "\n" + more}))
		check(t, err)
	}
	robot, err := remote.Call(t.Context(), sound.Home(), access.CreateAccount, api.WithBody(access.NewAccount{Name: "ci", Kind: "robot"}))
	check(t, err)
	m.User = url.UserPassword("ci", string(robot.Secret))
	setPolicy("")
	var answer atomic.Int32
	answer.Store(http.StatusOK)
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(answer.Load())) }))
	defer endpoint.Close()
	type fields = map[string]any
	post := func(path string, body fields) {
		check(t, remote.SendAPI(t.Context(), sound.Home(), "POST", path, body, &struct{}{}))
	}
	post("/webhooks", fields{"name": "ci", "url": endpoint.URL})
	other := registrytest.New(t, registrytest.Options{})
	other.Tag("base", "v2", other.Image("base", "v1").Digest)
	post("/mirrors", fields{"name": "west", "from": other.URL, "repositories": []string{"base"}, "delete": true})
	post("/upstreams", fields{"name": "hub", "url": other.URL})
	pullUncached := func() { request("GET", "/v2/hub/base/manifests/"+rand.Text()) }
	push(t, c, "v1")

	p.clients = func() {
		for range 4 {
			request("GET", "/token")
		}
		request("GET", "/v2/app/manifests/v1")
		request("GET", "/v2/app/manifests/missing")
		pullUncached()
	}
	p.expectAnswers("the mirror has run", []string{"atoll_mirror_tags_total == 2"})
	p.expect("all is well, and clients make mistakes")
	// TestAlertsOfEdges, TestAlertsOfStandbys, TestAlertsOfAddresses, TestAlertsOfClients and TestAlertsOfMaintenanceAndRoom have those.
	elsewhere := func(metric string) bool {
		return strings.HasPrefix(metric, "atoll_edge") || strings.HasPrefix(metric, "atoll_standby") ||
			strings.HasPrefix(metric, "atoll_address_") || strings.HasSuffix(metric, "_served") || metric == "atoll_heal_spare_bytes"
	}
	named := metricName.FindAllString(filetest.Read(t, rulesFile)+filetest.Read(t, dashboardFile), -1)
	p.expectAnswers("all metrics of rules and dashboard exist", slices.DeleteFunc(named, elsewhere))
	p.expectAnswers("all panels show something", dashboardQueries(t))

	check(t, os.RemoveAll(filepath.Dir(sound.Audit.File)))
	p.expect("the audit log's folder is gone", "AtollAuditFailing", "AtollNodeProblem", "AtollRequestsFailing")
	write(t, sound.Audit.File, "")
	p.clients = nil

	answer.Store(http.StatusForbidden) // first, while the pauses between tries are short
	push(t, c, "v2")
	p.expect("an endpoint refuses", "AtollWebhookRefused")
	answer.Store(http.StatusServiceUnavailable)
	push(t, c, "v3")
	p.expect("then it fails", "AtollWebhookRefused", "AtollWebhookBehind")
	check(t, remote.SendAPI(t.Context(), sound.Home(), "DELETE", "/webhooks/ci", nil, &struct{}{}))

	mend := other.On(".", registrytest.Status(http.StatusServiceUnavailable))
	post("/mirrors/west/run", fields{})
	p.expect("a mirror's source is down", "AtollMirrorFailing")
	post("/mirrors/west/pause", fields{})
	p.clients = func() {
		for range 4 {
			pullUncached()
		}
	}
	p.expect("the mirror is paused, and clients need the same registry as an upstream", "AtollUpstreamFailing")
	p.clients = nil
	mend()
	other.Delete("base", "v2")
	post("/mirrors/west/resume", fields{})
	p.expect("it is back with half of its tags", "AtollMirrorHeld")
	post("/mirrors/west/pause", fields{})

	post("/upstreams", fields{"name": "vendor", "url": other.URL, "ttl": "0", "min_age": "3d", "min_age_mode": "report"})
	hijacked := other.Image("tool", "v1", []byte("malware")).Digest.String()
	request("GET", "/v2/vendor/tool/manifests/v1")
	other.Delete("tool", "v1")
	request("GET", "/v2/vendor/tool/manifests/v1")
	p.expect("an upstream withdraws a new image", "AtollImageWithdrawn")
	post("/gates/bans", fields{"image": hijacked, "reason": "hijacked"})

	check(t, remote.SendAPI(t.Context(), sound.Home(), "PUT", "/settings/advisories.source?value=no/feed", nil,
		&struct{}{}))
	p.expect("the advisories are to come from an image that is missing", "AtollAdvisoriesFailing")
	check(t, remote.SendAPI(t.Context(), sound.Home(), "DELETE", "/settings/advisories.source", nil, &struct{}{}))

	setPolicy("quotas: [{repositories: [app], tags: 3}]")
	p.expect("a quota is used up", "AtollQuotaNearlyUsed")
	setPolicy("")

	p.clients = func() {
		closed := make(chan struct{}, sound.Limits.Connections+1)
		for range cap(closed) {
			conn, err := net.Dial("tcp", sound.Registry.Listen)
			if err != nil {
				return // closed already
			}
			defer conn.Close()
			check(t, conn.SetDeadline(time.Now().Add(patience)))
			go func() { _, _ = conn.Read(make([]byte, 1)); closed <- struct{}{} }()
		}
		<-closed
	}
	p.expect("too many clients come", "AtollClientsRefused")
	p.clients = nil

	key := filetest.Read(t, sound.Registry.TLS.Key)
	write(t, sound.Registry.TLS.Key, key[:len(key)/2])
	p.expect("a key was copied in part", "AtollNodeProblem")
	write(t, sound.Registry.TLS.Key, key)
	p.expect("all is mended")
}

func TestAlertsOfSettingsAndDisks(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	c := nodetest.Start(t, 1, func(cfg *settings.Config) {
		cfg.Capacity, cfg.ShutdownTimeout, cfg.Backup.To = capacity, time.Second, t.TempDir()
	})
	p, m := watch(t, c), c.Members[0]
	sound := m.Config
	restart := func(change func(*settings.Config)) {
		m.Stop()
		m.Config = sound
		change(&m.Config)
		m.Start()
		m.WaitReady()
	}
	push(t, c, "v1")

	restart(func(cfg *settings.Config) { certify(t, cfg, 13*day) })
	p.expect("the registry's certificate ends", "AtollCertificateExpiring")
	restart(func(cfg *settings.Config) {
		dir := authority(t, "atoll", 13*day)
		made, err := identity.MakeCertificates(identity.CertificatesConfig{Dir: dir, Nodes: []string{cfg.Name}})
		check(t, err)
		backdate(t, dir, made[0].Cert)
		cfg.Cluster.CA, cfg.Cluster.Cert, cfg.Cluster.Key = made[0].CA, made[0].Cert, made[0].Key
	})
	p.expect("the node's certificate ends", "AtollNodeCertificateExpiring")

	restart(func(*settings.Config) {})
	report := running.ReportInput{Name: "prod", Body: running.RunningReport{Lines: "app:1", SilentAfterSeconds: 1}}
	_, reportErr := running.Report.Call(t.Context(), remote.Sender(m.Config.Home()), report)
	check(t, reportErr)
	p.expect("a reporter is overdue", "AtollReporterSilent")
	_, reportErr = running.RemoveReporter.Call(t.Context(), remote.Sender(m.Config.Home()), report.OfReporter)
	check(t, reportErr)

	restart(func(cfg *settings.Config) { cfg.Capacity = layerBytes * 11 / 10 })
	p.expect("a tenth is free", "AtollSpaceLow")
	restart(func(cfg *settings.Config) { cfg.Capacity = layerBytes })
	p.expect("nothing is free", "AtollSpaceLow", "AtollNodeFull")

	restart(func(cfg *settings.Config) { cfg.Backup.To += "/unmounted" })
	p.expect("the backups' folder is missing", "AtollBackupFailing")
	restart(func(cfg *settings.Config) { cfg.Backup.To, cfg.Backup.Every = cfg.Backup.To+"/unmounted", time.Second })
	p.expect("it has been for two intervals", "AtollBackupFailing", "AtollBackupOverdue")
	sound.Backup.To = ""

	disk := t.TempDir()
	m.Tune = func(cfg *blobstore.Config) {
		cfg.DiskProbeInterval, cfg.DiskGrace = 500*time.Millisecond, 5*time.Second
	}
	restart(func(cfg *settings.Config) { cfg.Data = []string{cfg.Home(), disk} })
	shard := m.ShardFiles()[0]
	check(t, os.Rename(disk, disk+".gone"))
	p.expect("a disk is gone", "AtollDiskFailed")

	m.Tune = nil
	restart(func(cfg *settings.Config) {
		cfg.Scrub.Period = time.Hour
		progress := fmt.Sprintf(`{"current": {"started": %q, "ended": %[1]q}, "last": {"ended": "2020-01-01T00:00:00Z"}}`, time.Now().Format(time.RFC3339))
		check(t, os.WriteFile(filepath.Join(cfg.Home(), "shards", "scrub.json"), []byte(progress), 0o600))
	})
	p.expect("no scrub has ended for years", "AtollScrubOverdue", "AtollNodeProblem")

	restart(func(*settings.Config) { nodetest.FlipBit(t, shard) })
	scrub(t, m)
	p.expect("the only shard of a blob rots", "AtollShardsDamaged", "AtollBlobsLost")
}

func TestAlertOfAStateWithoutRoom(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	needtest.Root(t)
	disk := t.TempDir()
	check(t, exec.Command("mount", "-t", "tmpfs", "-o", "size=96m", "tmpfs", disk).Run())
	t.Cleanup(func() { _ = exec.Command("umount", "-l", disk).Run() })
	p := watch(t, nodetest.Start(t, 1, func(cfg *settings.Config) { cfg.Data = []string{filepath.Join(disk, "data")} }))
	_ = os.WriteFile(filepath.Join(disk, "other"), make([]byte, 96<<20), 0o600) // It takes what is left.
	p.expect("another program fills the disk", "AtollStateLacksRoom", "AtollSpaceLow", "AtollNodeFull", "AtollNodeProblem")
}

func TestAlertOfAHalt(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	c := nodetest.Start(t, 1, func(cfg *settings.Config) { cfg.Capacity = capacity })
	m := c.Members[0]
	m.Stop()
	m.Options = append(m.Options, node.WithSeams(node.Seams{AfterCommand: func(command *proto.Command) error {
		if command.GetPutManifest() != nil {
			panic("a bug")
		}
		return nil
	}}))
	m.Start()
	m.WaitReady()
	p := watch(t, c)
	if _, err := c.PushImage("app", "v1", nil, m); err == nil {
		t.Fatal("the push was acknowledged")
	}
	p.expect("a push meets a bug", "AtollHalted", "AtollNoQuorum")
}

// watchStore starts a node whose records a test writes itself.
func watchStore(t *testing.T) (*prometheus, *state.Store) {
	c := nodetest.Start(t, 1, func(cfg *settings.Config) { cfg.Capacity = capacity })
	m, stores := c.Members[0], make(chan *state.Store, 1)
	m.Stop()
	m.Options = append(m.Options, node.WithSeams(node.Seams{Catalog: func(catalog upkeep.Catalog) upkeep.Catalog {
		stores <- catalog.(*state.Store)
		return catalog
	}}))
	m.Start()
	m.WaitReady()
	return watch(t, c), <-stores
}

func TestAlertsOfStandbys(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	p, store := watchStore(t)
	check(t, store.PutStandbyToken(t.Context(), &proto.StandbyToken{Name: "second", Sha256: make([]byte, sha256.Size)}))
	report := &proto.StandbyReport{Name: "other", Token: "second", LagMs: time.Hour.Milliseconds(), Progress: &proto.StandbyProgress{CompleteIndex: 1, Differences: 1}}
	p.clients = func() { check(t, store.PutStandbyReport(t.Context(), report)) }
	p.expect("a standby reports a lag and a difference", "AtollStandbyBehind", "AtollStandbyDiffered")
	report.Progress = &proto.StandbyProgress{Problem: "its disks are full"}
	p.expect("its first copy fails", "AtollStandbyFailing")
	check(t, store.PutSite(t.Context(), &proto.PutSite{Site: &proto.Site{Role: proto.SiteRole_SITE_ROLE_FENCED}}))
	p.expect("it was promoted by force", "AtollSiteFenced")
}

func TestAlertOfAnIssuer(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	p, store := watchStore(t)
	check(t, store.PutIssuer(t.Context(), &proto.Issuer{Name: "prod", Kind: "kubernetes", Url: issuertest.NewCluster(t).URL}))
	p.expect("an issuer's certificate is from an unknown CA", "AtollNodeProblem")
	check(t, store.DeleteIssuer(t.Context(), store.LocalIssuer("prod")))
	p.expect("the issuer is removed")
}

func TestAlertsOfAddresses(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	const address = "192.0.2.11"
	p, store := watchStore(t)
	m := p.cluster.Members[0]
	check(t, store.PutFloatingAddresses(t.Context(), &proto.FloatingAddresses{Addresses: []*proto.FloatingAddress{{Address: address}}}))
	p.expect("no helper runs", "AtollAddressUnheld")

	report, err := pb.Marshal(&proto.AddressMachine{Held: []string{address}, Rivals: map[string]string{address: "02:00:00:00:00:01"}})
	check(t, err)
	p.clients = func() {
		orders, err := socket.Open(t.Context(), m.Config.Home(), http.MethodPost, addresses.HelperPath, bytes.NewReader(report))
		check(t, err)
		orders.Close()
	}
	p.expect("a helper reports a rival", "AtollAddressContested")
}

func TestAlertOfAnUnfinishedRestore(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	old, dir := nodetest.Start(t, 1), t.TempDir()
	push(t, old, "v1")
	_, err := (backup.Location{Path: dir}).Backup(t.Context(), old.Members[0].Config.Home(), true, false)
	check(t, err)
	layer := strings.TrimPrefix(nodetest.Digest(nodetest.Bytes(1, layerBytes)), "sha256:")
	file := filepath.Join(dir, "blobs", "sha256", layer[:2], layer)
	check(t, os.Rename(file, file+".away"))

	next := nodetest.Start(t, 1, func(cfg *settings.Config) { cfg.Capacity = capacity })
	p, home := watch(t, next), next.Members[0].Config.Home()
	if summary, err := (backup.Location{Path: dir}).Restore(t.Context(), home, backup.RestoreOptions{}); err == nil && summary.FaultCount == 0 {
		t.Fatal("a backup without its layer was restored")
	}
	p.expect("a layer is missing", "AtollRestoreUnfinished")
	check(t, os.Rename(file+".away", file))
	_, err = (backup.Location{Path: dir}).Restore(t.Context(), home, backup.RestoreOptions{Resume: true})
	check(t, err)
	p.expect("the restore was resumed")
}

func TestAlertOfAnExpiringSecret(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	c := nodetest.Start(t, 1, func(cfg *settings.Config) { cfg.Capacity = capacity })
	p, home := watch(t, c), c.Members[0].Config.Home()
	_, err := remote.Call(t.Context(), home, access.CreateAccount, api.WithBody(access.NewAccount{Name: "ci", Kind: "robot", TTL: 13 * day}))
	check(t, err)
	p.expect("a robot's secret ends in 13 days", "AtollRobotSecretExpiring")
	_, err = remote.Call(t.Context(), home, access.RemoveAccount, access.OfAccount{Kind: "robot", Name: "ci"})
	check(t, err)
	p.expect("the robot is removed")
}

func TestAlertOfOldAdvisories(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	var export bytes.Buffer
	archive := zip.NewWriter(&export)
	record, err := archive.Create("CVE-2020-1000.json")
	check(t, err)
	_, err = record.Write([]byte(`{"id":"CVE-2020-1000","modified":"2020-01-01T00:00:00Z","affected":[{"package":{"ecosystem":"Debian:12","name":"zlib"},
		"ranges":[{"type":"ECOSYSTEM","events":[{"introduced":"0"},{"fixed":"1.0-1"}]}]}]}`))
	check(t, err)
	check(t, archive.Close())
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(export.Bytes()) }))
	defer source.Close()

	c := nodetest.Start(t, 1, func(cfg *settings.Config) { cfg.Capacity = capacity })
	p, home := watch(t, c), c.Members[0].Config.Home()
	check(t, remote.SendAPI(t.Context(), home, "PUT",
		"/settings/advisories.source?value="+url.QueryEscape(source.URL+"/Debian/all.zip"), nil, &struct{}{}))
	p.expect("the newest advisory is years old", "AtollAdvisoriesOld")
	check(t, remote.SendAPI(t.Context(), home, "PUT", "/settings/advisories.max-age?value=0", nil, &struct{}{}))
	p.expect("advisories may have any age")
}

func TestAlertsOfEdges(t *testing.T) {
	runsNodes(t)
	needPromtool(t)
	c := nodetest.Start(t, 1, func(cfg *settings.Config) { cfg.Capacity = 4 * capacity })
	p, cfg := watch(t, c), c.Members[0].Config
	post := func(path string, body map[string]any) (answer struct{ Token string }) {
		check(t, remote.SendAPI(t.Context(), cfg.Home(), "POST", "/edge-groups/gpu"+path, body, &answer))
		return answer
	}
	network := httptest.NewServer(httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: cfg.Registry.Listen}))
	defer network.Close()
	port := proctest.FreePort(t)
	host := edge.Config{
		Join: []string{network.URL}, Name: "host", Data: t.TempDir(), MaxBytes: capacity,
		TokenFile: write(t, filepath.Join(t.TempDir(), "token"), post("/tokens", map[string]any{"seconds": 6 * day.Seconds()}).Token),
		Listen:    fmt.Sprint("127.0.0.1:", port), MetricsListen: fmt.Sprint("127.0.0.1:", port+1),
	}
	defer loop.Start(t.Context(), func(ctx context.Context) {
		if err := edge.Run(ctx, host); err != nil {
			t.Error(err)
		}
	})()
	p.targets[host.Name] = host.MetricsListen
	p.clients = func() { proctest.HTTPStatus(t, "http://"+host.Listen+"/v2/app/manifests/v1") }

	_, err := c.PushImage("app", "v1", [][]byte{nodetest.Bytes(1, capacity)}, c.Members...)
	check(t, err)
	post("/warm", map[string]any{"repository": "app", "reference": "v1"})
	p.expect("the token ends in six days, and an image is too large for the edge", "AtollEdgeTokenExpiring", "AtollWarmingFailing")
	post("/tokens", map[string]any{})
	p.expect("there is a new token", "AtollWarmingFailing")
	check(t, network.Config.Close())
	p.expect("the edge is cut off", "AtollEdgesAway", "AtollEdgesCutOff", "AtollEdgeRequestsFailing")
}
