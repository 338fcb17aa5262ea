package settings

import (
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/metadata/policy"
	"github.com/atollregistry/atoll/metadata/yamltext"
	"github.com/atollregistry/atoll/node/datafolder"
)

// Doubt records faults in a configuration that earlier releases accepted. A new node does not
// start with them; one that has data does, and warns.
func (c *Config) Doubt(doubts ...error) {
	c.doubts = append(c.doubts[:len(c.doubts):len(c.doubts)], doubts...)
}

// Doubts returns the recorded faults.
func (c *Config) Doubts() []error { return c.doubts }

// LogWarnings logs them, and those of DoubtValues.
func (c *Config) LogWarnings(log zerolog.Logger) {
	for _, warning := range c.doubts {
		log.Warn().Err(warning).Msg("fault in this node's configuration")
	}
	for _, warning := range c.DoubtValues() {
		log.Warn().Msg(warning)
	}
}

// DoubtValues warns of values that may not be meant. They are no faults: a new node starts with them too.
func (c *Config) DoubtValues() []string {
	return slices.Concat(c.doubtedValues, c.doubtTimes(), c.doubtLogins())
}

// DoubtValue records a warning for DoubtValues.
func (c *Config) DoubtValue(warning string) {
	c.doubtedValues = append(slices.Clip(c.doubtedValues), warning)
}

// doubtLogins warns of what pasting may have left around the values that are taken as they are.
func (c *Config) doubtLogins() (warnings []string) {
	secretFiles := []string{c.Auth.LDAP.BindPasswordFile}
	for _, issuer := range c.Auth.Issuers {
		secretFiles = append(secretFiles, issuer.ClientSecretFile)
		for _, value := range []string{issuer.Audience, issuer.ClientID, issuer.UsernameClaim, issuer.GroupsClaim, issuer.RequiredClaim, issuer.Scopes} {
			warnings = append(warnings, yamltext.DoubtValue(fmt.Sprintf("auth.issuers: %q", value), value)...)
		}
	}
	for _, file := range secretFiles {
		if secret, err := outside.Read(file, textfile.ReadSecret); err == nil { // Check reports the error.
			warnings = append(warnings, yamltext.DoubtValue("the secret in "+file, secret)...)
		}
	}
	return warnings
}

// doubtTimes warns of times that delete, and may have been meant as months.
func (c *Config) doubtTimes() []string {
	warnings := []string{
		policy.DoubtMinutes("collect.grace", c.Collect.Grace),
		policy.DoubtMinutes("collect.untagged", c.Collect.Untagged),
		policy.DoubtMinutes("collect.events", c.Collect.Events),
		policy.DoubtMinutes("retention.history", c.Retention.History),
		policy.DoubtMinutes("retention.trail", c.Retention.Trail),
		policy.DoubtMinutes("retention.notice", c.Retention.Notice),
		policy.DoubtMinutes("backup.keep-for", c.Backup.KeepFor),
	}
	return slices.DeleteFunc(warnings, func(warning string) bool { return warning == "" })
}

// recorded returns the identity in the node's data folder; empty for a new node.
func (c *Config) recorded() datafolder.Identity {
	if c.Home() == "" {
		return datafolder.Identity{}
	}
	recorded, _ := outside.Read(c.Home(), func(home string) (datafolder.Identity, error) { // errors are reported when the folder is opened
		folder := &datafolder.Folder{Path: home}
		err := folder.ReadIdentity(c.Name)
		return folder.Identity, err
	})
	return recorded
}

// IsMember reports whether the node's data folder belongs to a cluster.
func (c *Config) IsMember() bool { return c.recorded().ClusterID != "" }

// keepName keeps the name of a node whose name is a number without quotes: the first
// release used the value that YAML gave it, such as 8 for 010.
func (c *Config) keepName(recorded string) {
	number, err := strconv.ParseInt(strings.ReplaceAll(c.Name, "_", ""), 0, 64)
	if err != nil || c.Name == recorded || strconv.FormatInt(number, 10) != recorded {
		return
	}
	c.Doubt(fmt.Errorf("name: %s is a number, read as %s, which is the node's name in its data folder: write name: %q", c.Name, recorded, recorded))
	c.Name = recorded
}

// doubtAddresses finds addresses that can be listened on, but that only this machine can
// connect to.
func (c *Config) doubtAddresses() {
	for i, address := range append([]string{c.Cluster.Address}, c.Join...) {
		key := "join"
		if i == 0 {
			key = "cluster.address"
		}
		if isWildcard(address) {
			c.Doubt(fmt.Errorf("%s: %w", key, unreachable(address)))
		}
	}
	if u, err := url.Parse(c.Auth.Realm); err == nil && u.Host != "" && !isDestination(u.Hostname()) {
		c.Doubt(fmt.Errorf("auth.realm: clients can't connect to the host in %q", c.Auth.Realm))
	}
}
