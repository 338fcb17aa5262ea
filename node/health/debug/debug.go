// Package debug has what a node tells about itself for a bug report, and keeps secrets out of one.
package debug

import (
	"context"
	"net/http"
	"regexp"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/atollregistry/atoll/metadata"
	"github.com/atollregistry/atoll/node/operator/socket"
	"github.com/atollregistry/atoll/node/settings"
)

// Paths on the operator's socket.
const (
	SettingsPath = "/debug/settings"
	MetricsPath  = "/debug/metrics"
)

// Settings are those that a node runs with.
type Settings = atomic.Pointer[[]settings.Shown]

// Handler adds the node's settings and metrics to the routes of the operator's socket.
func Handler(next http.Handler, shown *Settings, metrics prometheus.Gatherer) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", next)
	mux.Handle("GET "+MetricsPath, promhttp.HandlerFor(metrics, promhttp.HandlerOpts{}))
	mux.HandleFunc("GET "+SettingsPath, func(w http.ResponseWriter, _ *http.Request) { socket.Answer(w, shown.Load(), nil) })
	return mux
}

// FetchSettings returns the settings of the node that runs in a data folder.
func FetchSettings(ctx context.Context, dataDir string) (shown []settings.Shown, err error) {
	ctx, cancel := context.WithTimeout(ctx, socket.AnswerTimeout)
	defer cancel()
	err = socket.Ask(ctx, dataDir, http.MethodGet, SettingsPath, nil, &shown)
	return shown, err
}

// Hidden stands for a secret.
const Hidden = "(hidden)"

// foreignSecrets match what other programs' logs, and mistaken settings, may have. The groups stay.
var foreignSecrets = []*regexp.Regexp{
	regexp.MustCompile(`(://)[^\s/"\\]+(@)`),                 // a login in a URL
	regexp.MustCompile(`(/[^\s?"\\]*\?)[^\s"\\]+=[^\s"\\]*`), // a query, like that of a signed URL
	regexp.MustCompile(`(Basic )[A-Za-z0-9+/]{8,}=*`),
	regexp.MustCompile(`(Bearer )[A-Za-z0-9+/._~-]{8,}=*`),
	regexp.MustCompile(`(-----BEGIN [A-Z ]*PRIVATE KEY-----)(?s:.*?)(-----END|$)`),
}

// HideSecrets replaces what has the form of a secret, of atoll or others. JSON stays valid.
func HideSecrets(text []byte) []byte {
	for _, form := range foreignSecrets {
		text = form.ReplaceAll(text, []byte("${1}"+Hidden+"${2}"))
	}
	return metadata.HideSecrets(text)
}
