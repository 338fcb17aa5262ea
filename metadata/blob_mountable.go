package metadata

import (
	"cmp"
	"context"
)

// MountableBlobs returns at most limit blobs after a digest, which are not lost and which an image in one of some repositories has.
// With only, it looks for that one blob, which needs no image. Error: ErrUnavailable.
func (s *Store) MountableBlobs(ctx context.Context, only, after string, limit int, among func(repository string) bool) (digests []string, _ error) {
	rest := span{After: behindKeysOf(after)}
	if only != "" {
		rest = span{Prefix: keyOf(only, "")}
	}
	err := s.CatchUp(ctx)
	for more := true; more && err == nil && len(digests) < limit; err = cmp.Or(err, ctx.Err()) {
		err = s.machine.view(func(v view) (err error) {
			var keys []string
			keys, more, err = v.Suffixes(bucketRepositoriesByBlob, rest, pageRecords)
			for _, key := range keys {
				rest.After = []byte(key)
				digest, repository := splitRepositoryKey(string(rest.Prefix) + key)
				if err != nil || len(digests) == limit || digest == after || !among(repository) {
					continue
				}
				used, usedErr := v.HasPrefix(bucketBlobReferences, keyOf(repository, digest, ""))
				blob, blobErr := v.blob(digest)
				lost, lostErr := v.isLost(blob.GetExtents())
				if err = cmp.Or(usedErr, blobErr, lostErr); !lost && (used || only != "") {
					digests, after = append(digests, digest), digest
				}
			}
			return err
		})
	}
	return digests, err
}
