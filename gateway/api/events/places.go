package events

import (
	"fmt"
	"net/http"

	"github.com/atollregistry/atoll/gateway/api"
)

// MaxReaders is how many readers of the feed a node has at once. Each takes some 50 KB and a connection.
const MaxReaders = 1000

var errTooManyReaders = &api.Error{Status: http.StatusServiceUnavailable, Code: "too_many_readers",
	Message: fmt.Sprintf("this node is at its fixed limit of %d readers of events: end some of yours, or ask another node", MaxReaders)}
