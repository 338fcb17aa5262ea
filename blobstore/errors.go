package blobstore

import "errors"

// ErrHashState means that the running hash of an upload is missing or can't be loaded. The other errors that callers
// distinguish are in the packages layout and disk.
var ErrHashState = errors.New("hash state unusable")
