package nodetest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	pb "google.golang.org/protobuf/proto"

	"github.com/atollregistry/atoll/consensus/util/durable"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api"
	"github.com/atollregistry/atoll/gateway/api/cluster/keys"
	"github.com/atollregistry/atoll/gateway/api/standbys"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/settings"
	atoll "github.com/atollregistry/atoll/proto"
)

// plantedSecret is in every secret for another server.
const plantedSecret = "planted-secret"

// giveKeys writes a member's own key file. A node that runs without one finds it at its next start.
func (m *Member) giveKeys(lines ...string) {
	t := m.cluster.t
	m.Config.SealKeyFile = cmp.Or(m.Config.SealKeyFile, filepath.Join(t.TempDir(), "seal.key"))
	if err := durable.WriteFile(m.Config.SealKeyFile, []byte(strings.Join(lines, ""))); err != nil {
		t.Fatal(err)
	}
}

func (m *Member) plantSecrets(t *testing.T) {
	store, ctx := m.running().Metadata(), t.Context()
	const nowhere = "https://127.0.0.1:1"
	mustSucceed(t, errors.Join(
		store.PutUpstream(ctx, &atoll.Upstream{Name: "hub.example", Url: nowhere, User: "ann", Password: plantedSecret}),
		store.PutMirror(ctx, &atoll.PutMirror{Mirror: &atoll.Mirror{Name: "west", Url: nowhere, User: "ann", Password: plantedSecret, Paused: true}}),
		store.PutIssuer(ctx, &atoll.Issuer{Name: "prod", Token: plantedSecret}),
		store.PutWebhook(ctx, &atoll.PutWebhook{Webhook: &atoll.Webhook{
			Name: "deploy", Url: nowhere + "/" + plantedSecret, Secret: plantedSecret, Headers: map[string]string{"Key": plantedSecret}, Paused: true,
		}}),
		store.PutEdgeGroup(ctx, metadata.NewEdgeGroup("shops")),
		store.ChangeSettings(ctx, func(s *atoll.Settings) { s.AdvisoriesSource = nowhere + "/" + plantedSecret }),
		store.CatchUp(ctx),
	))
}

// checkWithoutAdvisories checks the cluster once the planted source, which can't be reached, no longer degrades it.
func (m *Member) checkWithoutAdvisories(t *testing.T) {
	mustSucceed(t, m.running().Metadata().ChangeSettings(t.Context(), func(s *atoll.Settings) { s.AdvisoriesSource = "" }))
	m.cluster.Check()
}

// openSecrets returns the records with secrets as the member's features get them.
func (m *Member) openSecrets() string {
	store := m.running().Metadata()
	return fmt.Sprint(store.LocalUpstreams(), store.LocalMirrors(), store.LocalIssuers(), store.LocalWebhooks(), store.LocalEdgeGroups(),
		store.LocalSettings().GetAdvisoriesSource())
}

// awaitSealing waits for a status whose text has some words.
func (m *Member) awaitSealing(words ...string) (status *keys.Sealing) {
	m.cluster.t.Helper()
	m.cluster.Eventually(2*FormTimeout, fmt.Sprint("the sealing has ", words), func() (err error) {
		status, err = keys.GetSealing.Call(context.Background(), remote.Sender(m.Config.Home()), api.None{})
		text := fmt.Sprintf("%+v", *status)
		if slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) }) {
			return errors.Join(err, errors.New(text))
		}
		return err
	})
	return status
}

func (m *Member) rotateSealKey(t *testing.T) {
	t.Helper()
	m.cluster.Eventually(FormTimeout, "a rotation begins", func() error {
		_, err := keys.RotateSealKey.Call(t.Context(), remote.Sender(m.Config.Home()), api.None{})
		return err
	})
}

// inTheClear returns the files below a folder that have one of the member's secrets.
func (m *Member) inTheClear(t *testing.T, folder string) (found []string) {
	store := m.running().Metadata()
	redirects, err := store.SigningKeys()
	mustSucceed(t, err)
	const beginOfPKCS8 = "\x30\x81\x87\x02\x01\x00\x30\x13"
	secrets := [][]byte{
		[]byte(plantedSecret), []byte("PRIVATE KEY"), []byte(beginOfPKCS8),
		store.TokenKeys()[0].GetSeed(), redirects[0].GetSecret(), store.LocalEdgeGroup("shops").GetSeed(),
		[]byte(cmp.Or(store.LocalSite().GetPartner().GetToken(), plantedSecret)),
	}
	mustSucceed(t, filepath.WalkDir(folder, func(path string, _ fs.DirEntry, _ error) error {
		content, _ := os.ReadFile(path) // Folders and sockets have none.
		if slices.ContainsFunc(secrets, func(secret []byte) bool { return bytes.Contains(content, secret) }) {
			found = append(found, path)
		}
		return nil
	}))
	return found
}

func (c *Cluster) restartWith(lines ...string) {
	for _, m := range c.Members {
		m.cancelRun()
	}
	for _, m := range c.Members {
		_ = m.wait() // It may have refused to start.
		m.giveKeys(lines...)
		m.Start()
	}
}

// cutOffAtReseal is a log whose node fails at a step of the sealing, before or after the step is in the log.
type cutOffAtReseal struct {
	metadata.Log
	after bool
	// steps has those that were cut off once, and failed gets the node.
	steps  *sync.Map
	member *Member
	failed chan<- *Member
}

func (l cutOffAtReseal) Propose(ctx context.Context, encoded []byte) ([]byte, uint64, error) {
	var command atoll.Command
	_ = pb.Unmarshal(encoded[:len(encoded)-crc32.Size], &command)
	sealing := command.GetReseal().GetSealing()
	if sealing == nil || sealing.GetNextKeyId() != "" {
		return l.Log.Propose(ctx, encoded)
	}
	if _, repeated := l.steps.LoadOrStore(sealing.GetRevision(), true); repeated {
		return l.Log.Propose(ctx, encoded)
	}
	if l.after {
		_, _, _ = l.Log.Propose(ctx, encoded)
	}
	l.failed <- l.member
	<-ctx.Done()
	return nil, 0, ctx.Err()
}

func TestSealingSurvivesACrashAtEachStep(t *testing.T) {
	for _, after := range []bool{false, true} {
		t.Run(fmt.Sprint("after=", after), func(t *testing.T) { nettest.Run(t, func(t *testing.T) { crashAtEachStep(t, after) }) })
	}
}

func crashAtEachStep(t *testing.T, after bool) {
	steps, failed := &sync.Map{}, make(chan *Member, 8)
	c := StartWithTokens(t, 3, func(m *Member) {
		seam := func(log metadata.Log) metadata.Log { return cutOffAtReseal{log, after, steps, m, failed} }
		m.Options = append(m.Options, node.WithSeams(node.Seams{Log: seam}))
	})
	crashTwice := func() { // The steps are the change of the key, and the records.
		for range 2 {
			select {
			case m := <-failed:
				m.Crash()
				m.Start()
			case <-time.After(2 * FormTimeout):
				t.Fatal("a step was not taken")
			}
		}
	}
	first, last := c.Members[0], c.Members[2]
	first.plantSecrets(t)
	_, err := c.PushImage("team/app", "v1", [][]byte{Bytes(1, 200<<10)}, first)
	mustSucceed(t, err)
	planted := first.openSecrets()

	oldID, oldKey := seal.NewKeyLine()
	for _, m := range c.Members {
		if m == last {
			first.awaitSealing("Sealed:false", "node n3 lacks the key "+oldID)
		}
		m.Stop()
		m.giveKeys(oldKey)
		m.Start()
		m.WaitReady()
	}
	crashTwice()
	first.awaitSealing("Settled:true", "Exposed:[node-ca setting advisories.source edge-group shops issuer prod mirror west redirect token upstream hub.example webhook deploy]")
	if len(first.inTheClear(t, first.Config.Home())) == 0 {
		t.Error("the search finds none of the old copies")
	}
	_, err = first.Call(t.Context(), keys.RotateKeys, api.None{})
	mustSucceed(t, err)

	newID, newKey := seal.NewKeyLine()
	for _, m := range c.Members {
		m.giveKeys(oldKey, newKey)
	}
	last.Stop()
	first.awaitSealing("Answers:false")
	first.rotateSealKey(t)
	first.awaitSealing(" Key:"+oldID, "Waiting:[node n3 does not answer")
	last.Start()
	crashTwice()
	first.awaitSealing("Settled:true", " Key:"+newID, "mirror west upstream hub.example", "Lost:[]")

	last.giveKeys(oldKey)
	first.awaitSealing("Settled:false", "node n3 would not start again")
	last.Stop()
	refusesToStart(t, last, "lacks the seal key "+newID)
	c.restartWith(newKey)
	for _, m := range c.Members {
		if m.WaitReady(); m.openSecrets() != planted {
			t.Errorf("%s has %s, want %s", m.Config.Name, m.openSecrets(), planted)
		}
	}
	first.checkWithoutAdvisories(t)
}

func TestLostSealKey(t *testing.T) {
	t.Run("tokens", func(t *testing.T) { nettest.Run(t, func(t *testing.T) { loseSealKey(t, false) }) })
	t.Run("files", func(t *testing.T) { nettest.Run(t, func(t *testing.T) { loseSealKey(t, true) }) })
}

func loseSealKey(t *testing.T, fromFiles bool) {
	lostID, lostKey := seal.NewKeyLine()
	configure := func(cfg *settings.Config) {
		issuing("registry.example")(cfg)
		cfg.Auth.Enabled = true
		cfg.SealKeyFile = filepath.Join(t.TempDir(), "seal.key")
		mustSucceed(t, os.WriteFile(cfg.SealKeyFile, []byte(lostKey), 0o600))
	}
	var c *Cluster
	if fromFiles {
		c = Start(t, 3, configure)
	} else {
		c = StartWithTokens(t, 3, func(m *Member) { configure(&m.Config) })
	}
	first := c.Members[0]
	c.addUser("root", "password of root", "admins")
	for _, m := range c.Members {
		m.User = url.UserPassword("root", "password of root")
	}
	first.plantSecrets(t)
	_, err := c.PushImage("team/app", "v1", [][]byte{Bytes(1, 200<<10)}, first)
	mustSucceed(t, err)
	first.awaitSealing("Settled:true", "Exposed:[]")
	for _, m := range c.Members {
		if found := first.inTheClear(t, m.Config.Home()); len(found) > 0 {
			t.Errorf("secrets are in the clear in %v", found)
		}
	}
	first.Stop()
	first.Config.SealKeyFile = ""
	refusesToStart(t, first, "lacks the seal key "+lostID)

	authority, err := identity.MakeAuthority(identity.DefaultClusterName)
	mustSucceed(t, err)
	givenUp, err := seal.LostLine([]string{lostID}, authority)
	mustSucceed(t, err)
	_, newKey := seal.NewKeyLine()
	c.restartWith(givenUp, newKey)
	first.awaitSealing("is lost")
	c.restartWith(lostKey) // Until the rotation, nothing is given up.
	first.awaitSealing("Settled:true", "Lost:[]")
	c.restartWith(givenUp, newKey)
	first.rotateSealKey(t)
	first.awaitSealing("Settled:true", "Lost:[setting advisories.source issuer prod mirror west upstream hub.example webhook deploy]")

	c.restartWith(newKey)
	for _, m := range c.Members {
		m.WaitReady()
	}
	c.Members[1].wantStatus(http.StatusOK, http.MethodGet, "/v2/team/app/manifests/v1", nil, first.token("root", "repository:team/app:pull"))
	store := first.running().Metadata()
	entered := pb.CloneOf(store.LocalUpstream("hub.example"))
	entered.Password = "entered again"
	mustSucceed(t, store.PutUpstream(t.Context(), entered))
	first.awaitSealing("Lost:[setting advisories.source issuer prod mirror west webhook deploy]")

	for _, m := range c.Members {
		m.giveKeys(lostKey, newKey)
	}
	first.awaitSealing("Settled:true", "Lost:[]")
	if store.LocalIssuer("prod").GetToken() != plantedSecret || store.LocalUpstream("hub.example").GetPassword() != "entered again" {
		t.Errorf("with the key that was found, the secrets are %s", first.openSecrets())
	}
	first.checkWithoutAdvisories(t)
}

func TestNoNodeJoinsWithoutTheSealKey(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		id, key := seal.NewKeyLine()
		c, spares := StartWithSpares(t, 1, 1, func(cfg *settings.Config) { cfg.Bootstrap = cfg.Name == "n1" })
		c.restartWith(key)
		c.Members[0].awaitSealing("Settled:true")
		refusesToStart(t, spares[0], "node n2 lacks the key "+id)
		spares[0].Config.SealKeyFile = filepath.Join(spares[0].Config.Home(), "seal.key")
		spares[0].giveKeys(key)
		refusesToStart(t, spares[0], "where it protects nothing")
		spares[0].Config.SealKeyFile = c.Members[0].Config.SealKeyFile
		c.Add(spares...)
	})
}

func TestSealedSecretsReachRestoresAndStandbys(t *testing.T) { nettest.Run(t, testSealedSecretsTravel) }

func testSealedSecretsTravel(t *testing.T) {
	site := func(lines ...string) *Member {
		return StartWithTokens(t, 1, func(m *Member) { m.giveKeys(lines...) }).Members[0]
	}
	ctx := t.Context()
	id, key := seal.NewKeyLine()
	_, ownKey := seal.NewKeyLine()
	main := site(key)
	main.plantSecrets(t)
	_, err := main.cluster.PushImage("team/app", "v1", [][]byte{Bytes(1, 200<<10)}, main)
	mustSucceed(t, err)
	to := backup.Location{Path: t.TempDir()}
	_, err = to.Backup(ctx, main.Config.Home(), true, false)
	mustSucceed(t, err)

	with, without := site(key, ownKey), site(ownKey)
	for m, wantOpen := range map[*Member]int{with: 7, without: 0} {
		warnings := ""
		_, err := to.Restore(ctx, m.Config.Home(), backup.RestoreOptions{Warn: func(warning string) { warnings += warning }})
		mustSucceed(t, err)
		warned := strings.Contains(warnings, "upstream hub.example needs the seal key "+id)
		if strings.Count(m.openSecrets(), plantedSecret) != wantOpen || warned != (m == without) {
			t.Errorf("a restore warns of %q, and has %s", warnings, m.openSecrets())
		}
		for _, acked := range main.cluster.Acked() {
			mustSucceed(t, m.Read(acked))
		}
	}

	second := site(ownKey)
	atSecond := remote.Sender(second.Config.Home())
	token, err := standbys.AddToken.Call(ctx, remote.Sender(main.Config.Home()), api.WithBody(standbys.NewStandbyToken{}))
	mustSucceed(t, err)
	primary := api.WithBody(standbys.PrimaryToFollow{URL: main.URL(), Token: token.Token})
	unsealed := remote.Sender(StartWithTokens(t, 1, func(*Member) {}).Members[0].Config.Home())
	if _, err := standbys.Follow.Call(ctx, unsealed, primary); !strings.Contains(fmt.Sprint(err), "--store-unsealed") {
		t.Errorf("a cluster without a seal key follows with %v", err)
	}
	_, err = standbys.Follow.Call(ctx, atSecond, primary)
	mustSucceed(t, err)
	second.cluster.Eventually(FormTimeout, "the standby has the secrets", func() error {
		status, err := standbys.GetStatus.Call(ctx, atSecond, api.None{})
		if err == nil && (status.Standbys[0].State != standbys.Following || second.openSecrets() != main.openSecrets()) {
			return fmt.Errorf("%+v with %s", status, second.openSecrets())
		}
		return err
	})
	ours, ourErr := main.running().Metadata().LocalRangeHashes("webhooks", nil)
	theirs, theirErr := second.running().Metadata().LocalRangeHashes("webhooks", nil)
	if err := errors.Join(ourErr, theirErr); err != nil || !pb.Equal(ours, theirs) {
		t.Errorf("the sites compare %v with %v: %v", ours, theirs, err)
	}
	for _, folder := range []string{to.Path, main.Config.Home(), with.Config.Home(), second.Config.Home()} {
		if found := slices.Concat(main.inTheClear(t, folder), second.inTheClear(t, folder)); len(found) > 0 {
			t.Errorf("secrets are in the clear in %v", found)
		}
	}

	lost := pb.CloneOf(main.running().Metadata().LocalIssuer("prod"))
	lost.Audience, lost.Token, lost.Sealed = "changed", "", &atoll.Sealed{KeyId: "missing"}
	mustSucceed(t, main.running().Metadata().PutIssuer(ctx, lost))
	second.cluster.Eventually(FormTimeout, "the standby takes the change, and keeps the last copy of the secret", func() error {
		if kept := second.running().Metadata().LocalIssuer("prod"); kept.GetAudience() != "changed" || kept.GetToken() != plantedSecret {
			return errors.New(kept.String())
		}
		return nil
	})
}
