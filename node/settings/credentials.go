package settings

import (
	"fmt"

	"github.com/atollregistry/atoll/consensus/util/textfile"
	"github.com/atollregistry/atoll/node/cluster/identity"
	"github.com/atollregistry/atoll/node/datafolder"
)

// LoadIdentity returns the node's side of the TLS between nodes, from existing certificates.
func (c *Config) LoadIdentity(folder *datafolder.Folder) (_ *identity.TLS, err error) {
	if c.Cluster.FromFiles() {
		return identity.LoadFiles(c.Cluster.Files(), c.Name)
	}
	if folder.SealKeys, err = c.SealKeys(); err != nil {
		return nil, err
	}
	return identity.LoadIssued(folder)
}

// FromFiles reports whether the operator provides the certificates.
func (c *ClusterConfig) FromFiles() bool { return c.CA != "" }

// Files returns the files with the node's certificate.
func (c *ClusterConfig) Files() identity.Files {
	return identity.Files{CA: c.CA, Cert: c.Cert, Key: c.Key}
}

// JoinToken returns the configured join token; nil if there is none.
func (c *Config) JoinToken() (*identity.Token, error) {
	text, source := c.Token, "token"
	if c.TokenFile != "" {
		content, err := textfile.Read(c.TokenFile)
		if err != nil {
			return nil, fmt.Errorf("token-file: %w", err)
		}
		source = c.TokenFile
		if text, err = textfile.Word(content); err != nil {
			return nil, fmt.Errorf("%s: %w", source, err)
		}
		if text == "" && !c.Bootstrap { // The first node may have the same settings as those that will join it.
			return nil, fmt.Errorf("token-file %s %w", source, textfile.ErrNoSecret)
		}
	}
	if text == "" {
		return nil, nil
	}
	token, err := identity.ParseToken(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", source, err)
	}
	return &token, nil
}
