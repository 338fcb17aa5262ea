// Package audit writes the audit log: who did what, and with what result.
package audit

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/consensus/util/brief"
	"github.com/atollregistry/atoll/consensus/util/outside"
	"github.com/atollregistry/atoll/metadata"
)

// Stdout is the file name that stands for standard output.
const Stdout = "-"

// maxUserAgentBytes has room for docker's, which names its parts.
const maxUserAgentBytes = 256

// AuditLog is a file with one JSON object per line. Each line is written before the response ends, but not synced: a
// power failure can lose the last ones. If the file was renamed or deleted, as logrotate does, it is created again.
type AuditLog struct {
	path string
	node string
	log  zerolog.Logger
	// copies get each line too.
	copies atomic.Pointer[[]func(line string)]

	// disk is the file's, or a pipe that nobody may read.
	disk outside.Resource
	// turn is a lock: whoever is in it may use the fields below, and change failure.
	turn chan struct{}
	out  io.Writer
	file *os.File // nil for standard output
	// failure is why the last line could not be written; nil if it was.
	failure atomic.Pointer[error]
	// forecast is why the last call of Ready has expected the next lines to fail; nil if it has not.
	forecast atomic.Pointer[error]
}

// Open opens the file, or creates it, readable by its owner only. Each line names the node. The result can be used despite an error:
// it tries again with each line.
func Open(path, node string, logger zerolog.Logger) (*AuditLog, error) {
	l := New(os.Stdout, node, logger)
	if path == Stdout {
		return l, nil
	}
	l.path = path
	return l, l.Reopen()
}

// New returns an audit log that writes to out.
func New(out io.Writer, node string, logger zerolog.Logger) *AuditLog {
	return &AuditLog{path: Stdout, node: node, log: logger, turn: make(chan struct{}, 1), out: out}
}

// CopyTo passes each further line to functions that don't wait.
func (l *AuditLog) CopyTo(takers ...func(line string)) { l.copies.Store(&takers) }

// inTurn runs do alone.
func (l *AuditLog) inTurn(do func() error) error {
	err := l.disk.Do(func() error {
		l.turn <- struct{}{}
		defer func() { <-l.turn }()
		return do()
	})
	if errors.Is(err, outside.ErrSilent) {
		return errAuditHangs
	}
	return err
}

var errAuditHangs = fmt.Errorf("audit log hangs: its disk or reader %w", outside.ErrSilent)

// Fault returns why the last line could not be written, or the next ones may not be; nil if all is well. It does not wait.
func (l *AuditLog) Fault() error {
	if l.disk.IsSilent() {
		return errAuditHangs
	}
	return cmp.Or(errorIn(&l.failure), errorIn(&l.forecast))
}

func errorIn(stored *atomic.Pointer[error]) error {
	if err := stored.Load(); err != nil {
		return *err
	}
	return nil
}

func (l *AuditLog) open() error {
	file, err := os.OpenFile(l.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		err = fmt.Errorf("open audit log: %w", err)
		if l.file == nil {
			l.failure.Store(&err)
		}
		return err
	}
	if l.file != nil {
		_ = l.file.Close() // every line was written before
	}
	l.file, l.out = file, file
	return nil
}

// Reopen opens the file again, or creates it.
func (l *AuditLog) Reopen() error {
	if l.path == Stdout {
		return nil
	}
	return l.inTurn(l.open)
}

// Write writes a line. If that fails, the line goes to the node's own log, and Ready fails until the audit log
// recovers.
func (l *AuditLog) Write(record AuditRecord) error {
	record.Node = l.node
	record.UserAgent = brief.Cut(string(metadata.HideSecrets([]byte(record.UserAgent))), maxUserAgentBytes)
	line, err := json.Marshal(record)
	if err != nil {
		return fmt.Errorf("encode audit record: %w", err)
	}
	line = VisibleJSON(metadata.HideSecrets(line))
	if takers := l.copies.Load(); takers != nil {
		for _, take := range *takers {
			take(string(line))
		}
	}
	if err := l.inTurn(func() error { return l.write(line) }); err != nil {
		l.log.Error().Err(err).RawJSON("audit", line).Msg("cannot write audit log; refusing writes until it recovers")
		return err
	}
	return nil
}

// write writes a line to the file. The caller is in turn.
func (l *AuditLog) write(line []byte) (err error) {
	defer func() { l.failure.Store(&err) }()
	if l.path != Stdout {
		if err := l.follow(); err != nil {
			return err
		}
	}
	if errorIn(&l.failure) != nil {
		line = append([]byte{'\n'}, line...) // the last line may be incomplete
	}
	if _, err := l.out.Write(append(line, '\n')); err != nil {
		return fmt.Errorf("write audit log: %w", err)
	}
	return nil
}

// follow reopens the file if its name now refers to another file, or to none.
func (l *AuditLog) follow() error {
	named, err := os.Stat(l.path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("look for audit log: %w", err)
	}
	opened, openedErr := l.file.Stat() // This fails for nil.
	if err == nil && openedErr == nil && os.SameFile(named, opened) {
		return nil
	}
	return l.open()
}

// Ready fails while the log cannot be written. After a failure it tries with a line that says so.
func (l *AuditLog) Ready(now time.Time) error {
	return l.inTurn(func() error { return l.ready(now) })
}

// prepare makes room for the next lines, so that a change is refused before its record could be lost.
func (l *AuditLog) prepare() error {
	if l.path == Stdout {
		return nil
	}
	if err := l.follow(); err != nil {
		return err
	}
	return reserve(l.file)
}

func (l *AuditLog) ready(now time.Time) error {
	forecast := l.prepare()
	l.forecast.Store(&forecast)
	if forecast != nil || errorIn(&l.failure) == nil {
		return forecast
	}
	line, err := json.Marshal(AuditRecord{Time: now, Event: "audit log", Result: "ok", Reason: "recovered", Node: l.node})
	if err != nil {
		return fmt.Errorf("encode audit record: %w", err)
	}
	if err := l.write(line); err != nil {
		return err
	}
	l.log.Info().Msg("audit log recovered")
	return nil
}

// Close closes the file. It fails if that, or a pending line, takes too long.
func (l *AuditLog) Close() error {
	return l.inTurn(func() error {
		if l.file == nil {
			return nil
		}
		return l.file.Close()
	})
}
