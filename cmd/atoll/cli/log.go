package cli

import (
	"io"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/gateway/access/audit"
	"github.com/atollregistry/atoll/node/settings"
)

// LogTimeFormat is RFC 3339 with milliseconds, enough to order the lines of several nodes.
const LogTimeFormat = "2006-01-02T15:04:05.000Z07:00"

// NewLogger returns the logger of the process.
func NewLogger(cfg settings.LogConfig, w io.Writer) zerolog.Logger {
	SetLogLevel(cfg.Level)
	return zerolog.New(zerolog.SyncWriter(formatted(cfg, w))).Hook(timestamp{})
}

// NewServerLogger is NewLogger for a server, which must never wait for w. Flush the queue before the process ends.
func NewServerLogger(cfg settings.LogConfig, w io.Writer) (log zerolog.Logger, queue *outside.Log) {
	SetLogLevel(cfg.Level)
	queue = outside.NewLog(formatted(cfg, w), func(lines uint64) {
		log.Error().Uint64("lines", lines).Msg("earlier lines were dropped, since the log's reader or disk was too slow")
	})
	log = zerolog.New(queue).Hook(timestamp{})
	return log, queue
}

func formatted(cfg settings.LogConfig, w io.Writer) io.Writer {
	if cfg.Format == "console" {
		w = zerolog.ConsoleWriter{Out: w, TimeFormat: time.TimeOnly}
	}
	return audit.VisibleLog(w)
}

// SetLogLevel sets the level of every logger of the process. An unknown level counts as info.
func SetLogLevel(text string) {
	level, err := zerolog.ParseLevel(text)
	if err != nil || level == zerolog.NoLevel {
		level = zerolog.InfoLevel
	}
	zerolog.SetGlobalLevel(level)
}

// timestamp adds the time to every line. zerolog's own hook takes its format from a global variable.
type timestamp struct{}

// Run implements zerolog.Hook.
func (timestamp) Run(e *zerolog.Event, _ zerolog.Level, _ string) {
	e.Str(zerolog.TimestampFieldName, time.Now().UTC().Format(LogTimeFormat))
}
