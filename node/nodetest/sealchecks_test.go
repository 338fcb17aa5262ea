package nodetest

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/atollregistry/atoll/consensus/util/filetest"
	"github.com/atollregistry/atoll/consensus/util/nettest"
	"github.com/atollregistry/atoll/gateway/api/cluster"
	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/metadata/seal"
	"github.com/atollregistry/atoll/node/backup"
	"github.com/atollregistry/atoll/node/operator/remote"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/settings"
)

func TestKeyInMemoryBringsAllNodesBack(t *testing.T) {
	t.Run("tokens", func(t *testing.T) { nettest.Run(t, func(t *testing.T) { saveKeyFromMemory(t, false) }) })
	t.Run("files", func(t *testing.T) { nettest.Run(t, func(t *testing.T) { saveKeyFromMemory(t, true) }) })
}

func saveKeyFromMemory(t *testing.T, fromFiles bool) {
	id, key := seal.NewKeyLine()
	configure := func(cfg *settings.Config) {
		cfg.SealKeyFile = filepath.Join(t.TempDir(), "seal.key")
		mustSucceed(t, os.WriteFile(cfg.SealKeyFile, []byte(key), 0o600))
	}
	var c *Cluster
	if fromFiles {
		c = Start(t, 3, configure)
	} else {
		c = StartWithTokens(t, 3, func(m *Member) { configure(&m.Config) })
	}
	first := c.Members[0]
	first.plantSecrets(t)
	first.awaitSealing("Settled:true")
	planted := first.openSecrets()
	_, otherKey := seal.NewKeyLine()
	for _, m := range c.Members {
		m.giveKeys(otherKey)
	}

	check, err := cluster.CheckStop.Call(t.Context(), remote.Sender(first.Config.Home()), cluster.CheckStopInput{})
	if err != nil || check.Ready || !strings.Contains(fmt.Sprint(check.Reasons), "would not start again: this node lacks the seal key "+id) {
		t.Errorf("the check before a restart says %+v: %v", check, err)
	}
	if err := first.Config.Check(t.Context()); !errors.Is(err, seal.ErrNoKey) {
		t.Errorf("the check of the configuration says %v", err)
	}
	withoutSetting := first.Config
	withoutSetting.SealKeyFile = ""
	if err := withoutSetting.CheckKeyFiles([]string{id}); !errors.Is(err, seal.ErrNoKey) {
		t.Errorf("without the setting, the check before a restart says %v", err)
	}
	first.awaitSealing("'atoll cluster seal save FILE'")
	for _, m := range c.Members[1:] {
		m.Stop()
		refusesToStart(t, m, "lacks the seal key "+id)
	}

	var saved string
	mustSucceed(t, socket.Ask(t.Context(), first.Config.Home(), http.MethodPost, socket.SealKeysPath, nil, &saved))
	c.restartWith(saved)
	for _, m := range c.Members {
		if m.WaitReady(); m.openSecrets() != planted {
			t.Errorf("%s has %s, want %s", m.Config.Name, m.openSecrets(), planted)
		}
	}
	first.awaitSealing("Settled:true", " Key:"+id, "Lost:[]")
}

func TestSealKeyThatComesAfterARestoreOpensEverything(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		id, key := seal.NewKeyLine()
		site := func(lines ...string) *Member {
			return StartWithTokens(t, 1, func(m *Member) {
				if issuing("registry.example")(&m.Config); len(lines) > 0 {
					m.giveKeys(lines...)
				}
			}).Members[0]
		}
		caOf := func(m *Member) []byte {
			record, err := m.running().Metadata().RegistryCertificate()
			mustSucceed(t, err)
			return record.GetCa()
		}
		old, unsealed := site(key), site()
		old.plantSecrets(t)
		to := backup.Location{Path: t.TempDir(), KeyFile: filepath.Join(t.TempDir(), "key")}
		mustSucceed(t, backup.NewKey(to.KeyFile))
		_, err := to.Backup(t.Context(), old.Config.Home(), true, false)
		mustSucceed(t, err)

		if listed, err := to.List(t.Context()); err != nil || len(listed) != 1 || listed[0].SealKeys != id {
			t.Errorf("the list is %+v: %v", listed, err)
		}
		checked, err := to.Check(t.Context())
		mustSucceed(t, err)
		warnings := ""
		_, err = to.Restore(t.Context(), unsealed.Config.Home(), backup.RestoreOptions{Warn: func(warning string) { warnings += warning }})
		mustSucceed(t, err)
		for _, secret := range []string{"registry-ca", "upstream hub.example", "setting advisories.source"} {
			if !strings.Contains(fmt.Sprint(checked.Sealed), secret) || !strings.Contains(warnings, secret+" needs the seal key "+id) {
				t.Errorf("%s is missing from the check's %v or the restore's %s", secret, checked.Sealed, warnings)
			}
		}

		unsealed.cluster.restartWith(key)
		unsealed.awaitSealing("Settled:true", "Lost:[]")
		store := unsealed.running().Metadata()
		if !bytes.Equal(caOf(unsealed), caOf(old)) || store.LocalUpstream("hub.example").GetPassword() != plantedSecret ||
			!strings.HasSuffix(store.LocalSettings().GetAdvisoriesSource(), plantedSecret) {
			t.Errorf("the CA or a secret is not back: %s", unsealed.openSecrets())
		}
	})
}

func TestFirstJoinWithAWrongSealKeyCanBeRepeated(t *testing.T) {
	nettest.Run(t, func(t *testing.T) {
		id, key := seal.NewKeyLine()
		_, wrongKey := seal.NewKeyLine()
		c, spares := StartWithSpares(t, 1, 1, func(cfg *settings.Config) {
			cfg.Cluster.CA, cfg.Cluster.Cert, cfg.Cluster.Key = "", "", ""
			cfg.Bootstrap = cfg.Name == "n1"
		})
		c.restartWith(key)
		c.Members[0].awaitSealing("Settled:true")
		late := spares[0]
		late.Config.Token = c.Token(1)
		late.giveKeys(wrongKey)
		refusesToStart(t, late, "node n2 lacks the key "+id)
		credentials := func() string {
			content := filetest.Read(t, filepath.Join(late.Config.Home(), "certificate.json"))
			return content
		}
		before := credentials()
		late.giveKeys(key)
		refusesToStart(t, late, "create a new one with 'atoll node token create'")
		if credentials() != before {
			t.Error("an attempt that was refused has replaced the node's keys")
		}
		late.Config.Token = c.Token(1)
		c.Add(late)
	})
}

// publicFields look like secrets and are none.
var publicFields = slices.Concat(
	// These have no login and no query. A path is a prefix of repositories, or where an issuer has its public keys.
	[]string{"Upstream.url", "NameCheck.upstream_url", "Mirror.url", "Issuer.url"},
	// These are addresses of atoll itself.
	[]string{"Node.registry_url", "Node.redirect_url", "Site.url", "SitePartner.url", "KnownSite.url", "StandbyReport.url"},
	// These have the shown form of advisories.source.
	[]string{"AdvisoryFeed.source", "AdvisoryRefresh.source"},
	// These are names.
	[]string{"TriedSource.source", "MirrorProgress.source", "Provenance.source", "Sighting.source", "StandbyReport.token"},
	// It proves nothing without the account's key.
	[]string{"ACMEChallenge.token"},
)

// A field that is declared as a secret is sealed. It must also be among those that plantSecrets marks, for which other tests search
// all answers to auditors, the logs, dumps, debug archives and disks.
func TestEveryStoredSecretIsDeclaredAndPlanted(t *testing.T) {
	looksSecret := regexp.MustCompile(`(url|password|token|secret|source|headers)$`)
	var texts []string
	seen := map[protoreflect.FullName]bool{}
	var visit func(protoreflect.MessageDescriptor)
	visit = func(message protoreflect.MessageDescriptor) {
		if message == nil || seen[message.FullName()] {
			return
		}
		seen[message.FullName()] = true
		for i := range message.Fields().Len() {
			field := message.Fields().Get(i)
			if visit(field.Message()); (field.Kind() == protoreflect.StringKind || field.IsMap()) && looksSecret.MatchString(string(field.Name())) {
				texts = append(texts, fmt.Sprintf("%s.%s", message.Name(), field.Name()))
			}
		}
	}
	for _, kind := range metadata.RecordKinds() {
		if kind.Message != nil {
			visit(kind.Message.ProtoReflect().Descriptor())
		}
	}
	nettest.Run(t, func(t *testing.T) {
		m := Start(t, 1).Members[0]
		m.plantSecrets(t)
		secrets, err := m.running().Metadata().LocalSecrets()
		mustSucceed(t, err)
		planted := []string{"SitePartner.token"} // The cluster makes it, and inTheClear looks for it.
		for _, secret := range secrets {
			for field := range secret.Holder.ProtoReflect().Range {
				alone := secret.Holder.ProtoReflect().New()
				alone.Set(field, secret.Holder.ProtoReflect().Get(field))
				if strings.Contains(fmt.Sprint(alone.Interface()), plantedSecret) {
					planted = append(planted, fmt.Sprintf("%s.%s", field.Parent().Name(), field.Name()))
				}
			}
		}
		for _, name := range texts {
			isDeclared := slices.Contains(seal.SecretFields(), name)
			if isDeclared == slices.Contains(publicFields, name) || isDeclared != slices.Contains(planted, name) {
				t.Errorf("%s: either declare it in metadata/seal and plant it, or say in publicFields why it is no secret", name)
			}
		}
	})
}
