package config

import (
	"go.yaml.in/yaml/v3"

	"github.com/atollregistry/atoll/metadata/yamltext"
)

// OnlyDocument returns the root of the only document in a text that is not empty, or nil.
//
// Deprecated: Use yamltext.Document.
func OnlyDocument(text string) (root *yaml.Node, err error) { return yamltext.Document(text) }

// Lookalikes finds what looks right to people but not to YAML.
//
// Deprecated: Use yamltext.Lookalikes.
func Lookalikes(text string) (faults []error) { return yamltext.Lookalikes(text) }
