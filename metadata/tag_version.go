package metadata

import "github.com/atollregistry/atoll/metadata/internal/version"

// bucketTagsByVersion has each repository's tags by version, the highest first, and behind them the tags that are no versions.

func tagVersionKey(repository, tag string) []byte { return keyOf(repository, version.Key(tag), tag) }
