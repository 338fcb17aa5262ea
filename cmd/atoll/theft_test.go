package main

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/golang-jwt/jwt/v5"

	"github.com/atollregistry/atoll/consensus/util/certtest"
	"github.com/atollregistry/atoll/consensus/util/needtest"
	"github.com/atollregistry/atoll/gateway/access/login"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
	"github.com/atollregistry/atoll/gateway/oci/headers"
	"github.com/atollregistry/atoll/gateway/redirect"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/datafolder"
	"github.com/atollregistry/atoll/node/nodetest"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/proto"
)

// theft is a cluster, and a copy of the folder of one of its nodes.
type theft struct {
	*site
	folder string
	state  *metadata.Archive
	// client is the root folder of a machine that trusts the registry.
	client string
}

// keyUse reports whether a node, or a client of it, accepts something that was made with a key from the copy.
type keyUse func(*nodetest.Member) bool

// TestStepsAfterATheft runs the commands of docs/keys.md. Each key in the copy works before them, and none afterwards.
func TestStepsAfterATheft(t *testing.T) {
	needtest.Slow(t, "rotates the CA of a cluster")
	t.Run("the machine is gone", func(t *testing.T) { testStepsAfterATheft(t, true) })
	t.Run("the folder was copied", func(t *testing.T) { testStepsAfterATheft(t, false) })
}

func testStepsAfterATheft(t *testing.T, gone bool) {
	t.Parallel()
	x := startTheft(t)
	blob, err := x.PushBlob("app", nodetest.Bytes(1, layerBytes), x.Members...)
	x.must(err)
	x.trust()
	victim := x.Members[2]
	x.folder, x.state = x.stopAndCopy(victim)
	stolen := time.Now().Truncate(time.Second)
	if gone {
		x.Drop(victim)
	} else {
		victim.Start()
	}
	for _, m := range x.Members {
		m.WaitReady()
	}
	uses := map[string]keyUse{
		"node": x.useNodeKey(), "node-ca": x.useNodeCA(), "token": x.useTokenKey(), "redirect": x.useRedirectKey(blob),
		"edge-group": x.useEdgeKey(), "registry-ca": x.useRegistryCA(),
	}
	for kind, use := range uses {
		for _, m := range x.Members {
			x.await(m.Config.Name+" accepts the copy's key: "+kind, func() bool { return use(m) })
		}
	}

	x.followManual(gone)
	x.wantConnections()
	x.trust()
	x.wantConnections()

	for _, m := range x.Members {
		x.await(m.Config.Name+" has dropped the old CA", func() bool { return !uses["node-ca"](m) })
		for kind, use := range uses {
			if use(m) {
				t.Errorf("%s still accepts the copy's key: %s", m.Config.Name, kind)
			}
		}
	}
	x.wantLogins(blob)
	outbound := []string{"upstream", "mirror", "webhook"}
	listed := map[string]bool{}
	x.Eventually(nodetest.FormTimeout, "all listed keys are new", func() error {
		for _, key := range x.site.printed[[]keys.Key]("cluster keys list") {
			listed[key.Kind] = true
			if !slices.Contains(outbound, key.Kind) && (key.Created == nil || key.Created.Before(stolen)) {
				return fmt.Errorf("this key is not new: %+v", key)
			}
		}
		return nil
	})
	delete(listed, "registry-certificate") // Its key is never on a disk.
	if len(listed) != len(uses)+len(outbound) {
		t.Errorf("the list has other kinds of keys than this test tries: %v", listed)
	}
	_, now := x.stopAndCopy(x.Members[0])
	x.has("the secrets for other servers", fmt.Sprint(now.LocalUpstreams(), now.LocalMirrors(), now.LocalWebhooks()), newSecret, "!"+oldSecret)
}

func startTheft(t *testing.T) *theft {
	other := httptest.NewServer(http.NotFoundHandler())
	t.Cleanup(other.Close)
	cluster := nodetest.StartWithTokens(t, 3, func(m *nodetest.Member) {
		m.Config.Auth.Enabled = true
		m.Config.Registry.PlainHTTP = false
		m.Config.Registry.TLS.Issue = []string{registryHost(m)}
		m.User = url.UserPassword("ci", oldSecret)
	})
	x := &theft{site: &site{Cluster: cluster, t: t}, client: t.TempDir()}
	x.apply("{users: {ann: {groups: [admins], password: {file: old}}}, robots: {ci: {groups: [admins], secret: {file: old}}}}", "", "2 changes made")
	secret := folderOf(t, "secret", oldSecret) + "/secret"
	x.atoll("upstream add docker.io " + other.URL + " --default=false --user ann --password-file " + secret)
	x.atoll("mirror add west --repositories west --from " + other.URL + " --user ann --password-file " + secret)
	x.atoll("webhook add deploy " + other.URL + " --secret-file " + secret)
	x.atoll("edge token --group gpu")
	return x
}

func registryHost(m *nodetest.Member) string {
	host, _, _ := strings.Cut(m.Config.Registry.Listen, ":")
	return host
}

func (x *theft) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *theft) stopAndCopy(m *nodetest.Member) (folder string, state *metadata.Archive) {
	x.accepts(m, "GET", "/v2/", nil) // The node catches up for it.
	m.Stop()
	folder = x.t.TempDir()
	os.Remove(filepath.Join(m.Config.Home(), "admin.sock")) // CopyFS refuses sockets.
	x.must(os.CopyFS(folder, os.DirFS(m.Config.Home())))
	machine, err := metadata.OpenMachine(metadata.MachineConfig{Dir: filepath.Join(folder, datafolder.StateDir)})
	x.must(err)
	x.t.Cleanup(func() { machine.Close() })
	return folder, metadata.ArchiveOf(machine)
}

func (x *theft) followManual(gone bool) {
	page, err := os.ReadFile("../../docs/keys.md")
	x.must(err)
	_, steps, _ := strings.Cut(string(page), "\n## After a theft\n")
	steps, _, _ = strings.Cut(steps, "\n## ")
	secret := folderOf(x.t, "secret", newSecret) + "/secret"
	for _, line := range commandLines(strings.Join(fenced(steps, "sh"), "\n")) {
		line, _, _ = strings.Cut(strings.TrimPrefix(line, "atoll "), " #")
		if gone || !strings.HasPrefix(line, "node remove ") {
			x.atoll(strings.ReplaceAll(line, "new.secret", secret), "!"+newSecret)
		}
	}
}

func (x *theft) trust() {
	ca := x.site.printed[cluster.RegistryCA]("cluster ca registry")
	_, err := runCommand(x.t, "trust", x.Members[0].Config.Registry.Listen, "--fingerprint", ca.Fingerprint, "--root", x.client)
	x.must(err)
}

func (x *theft) clientRoots() *x509.CertPool {
	installed, err := os.ReadFile(remote.TrustFile(filepath.Join(x.client, "etc"), "docker", x.Members[0].Config.Registry.Listen))
	x.must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(installed)
	return roots
}

func (x *theft) wantConnections() {
	for _, m := range x.Members {
		x.Eventually(nodetest.FormTimeout, "the client trusts "+m.Config.Name, func() error {
			conn, err := tls.Dial("tcp", m.Config.Registry.Listen, &tls.Config{RootCAs: x.clientRoots()})
			if err == nil {
				conn.Close()
			}
			return err
		})
	}
}

// wantLogins pulls with new tokens for the password and for the robot's secret.
func (x *theft) wantLogins(blob string) {
	for _, m := range x.Members {
		for _, name := range []string{"ann", "ci"} {
			m.User = url.UserPassword(name, oldSecret)
			_, body, err := m.Do("GET", "/token?scope=repository:app:pull", nil, nil)
			x.must(err)
			var answer struct{ Token string }
			x.must(json.Unmarshal(body, &answer))
			if !x.accepts(m, "GET", "/v2/app/blobs/"+blob, http.Header{"Authorization": {"Bearer " + answer.Token}}) {
				x.t.Errorf("%s can't pull from %s", name, m.Config.Name)
			}
		}
	}
}

// accepts waits for a clear answer, so that an outage does not pass for a refusal.
func (x *theft) accepts(m *nodetest.Member, method, path string, header http.Header) (accepted bool) {
	x.Eventually(nodetest.FormTimeout, m.Config.Name+" answers "+path, func() error {
		response, body, err := m.Do(method, path, strings.NewReader("{}"), header)
		if err != nil {
			return err
		}
		accepted = response.StatusCode == http.StatusOK
		if !accepted && response.StatusCode != http.StatusUnauthorized && response.StatusCode != http.StatusForbidden {
			return fmt.Errorf("%s: %s", response.Status, body)
		}
		return nil
	})
	return accepted
}

// useAtClusterPort reads after the handshake, since TLS 1.3 refuses a client's certificate only then.
func (x *theft) useAtClusterPort(certificate tls.Certificate) keyUse {
	config := &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"h2"}, Certificates: []tls.Certificate{certificate}}
	return func(m *nodetest.Member) bool {
		conn, err := tls.Dial("tcp", m.Config.Cluster.Listen, config)
		x.must(err)
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(nodetest.FormTimeout))
		_, err = conn.Read(make([]byte, 1))
		return err == nil
	}
}

func (x *theft) useNodeKey() keyUse {
	content, err := os.ReadFile(filepath.Join(x.folder, "certificate.json"))
	x.must(err)
	var saved struct{ Certificate, Key string }
	x.must(json.Unmarshal(content, &saved))
	certificate, err := tls.X509KeyPair([]byte(saved.Certificate), []byte(saved.Key))
	x.must(err)
	return x.useAtClusterPort(certificate)
}

func (x *theft) useNodeCA() keyUse {
	authority, err := identity.ParseAuthority(x.state.LocalAuthority())
	x.must(err)
	key := x.newKey()
	issued, err := authority.Issue(identity.Certified{Name: "n9", ID: uuid.New().String()}, time.Hour, key.Public())
	x.must(err)
	return x.useAtClusterPort(tls.Certificate{Certificate: issued.GetChain(), PrivateKey: key})
}

func (x *theft) newKey() *ecdsa.PrivateKey {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	x.must(err)
	return key
}

func (x *theft) useTokenKey() keyUse {
	ann, err := x.state.LocalAccount("ann")
	x.must(err)
	claims := login.Claims{Method: login.MethodPassword, Generation: ann.GetGeneration(), Subject: "user:ann"}
	token, _, err := login.NewTokens(x.state.TokenKeys, "atoll", time.Now).Issue(login.AccessToken, claims, time.Hour)
	x.must(err)
	return func(m *nodetest.Member) bool {
		return x.accepts(m, "GET", "/v2/", http.Header{"Authorization": {"Bearer " + token}})
	}
}

func (x *theft) useRedirectKey(blob string) keyUse {
	all, err := x.state.SigningKeys()
	x.must(err)
	return func(m *nodetest.Member) bool {
		return slices.ContainsFunc(all, func(key *proto.SigningKey) bool {
			query := redirect.SignBlob(key, "app", blob, time.Now().Add(time.Hour))
			return x.accepts(m, "GET", "/v2/app/blobs/"+blob+"?"+query, http.Header{"Authorization": nil})
		})
	}
}

func (x *theft) useEdgeKey() keyUse {
	edge := map[string]any{"id": strings.Repeat("0", 32), "group": "gpu", "name": "e1", "token": 1}
	claims := jwt.MapClaims{"iss": "gpu", "aud": "pass", "exp": time.Now().Add(time.Hour).Unix(), "v": edge}
	key := ed25519.NewKeyFromSeed(x.state.LocalEdgeGroup("gpu").GetSeed())
	pass, err := jwt.NewWithClaims(jwt.SigningMethodEdDSA, claims).SignedString(key)
	x.must(err)
	return func(m *nodetest.Member) bool {
		return x.accepts(m, "POST", "/edge/v1/review", http.Header{"Authorization": nil, headers.EdgePass: {pass}})
	}
}

func (x *theft) useRegistryCA() keyUse {
	record, err := x.state.RegistryCertificate()
	x.must(err)
	ca, err := x509.ParseCertificate(record.GetCa())
	x.must(err)
	key, err := x509.ParsePKCS8PrivateKey(record.GetCaKey())
	x.must(err)
	template := &x509.Certificate{NotBefore: ca.NotBefore, NotAfter: ca.NotAfter}
	template.IPAddresses = append(template.IPAddresses, ca.PermittedIPRanges[0].IP)
	leaf := certtest.Issue(template, &tls.Certificate{Leaf: ca, PrivateKey: key}).Leaf
	return func(m *nodetest.Member) bool {
		_, err := leaf.Verify(x509.VerifyOptions{DNSName: registryHost(m), Roots: x.clientRoots()})
		return err == nil
	}
}
