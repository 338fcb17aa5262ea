package dev

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
	"unicode"

	"github.com/rs/zerolog"

	"github.com/atollregistry/atoll/cmd/atoll/cli"
	"github.com/atollregistry/atoll/cmd/atoll/internal/tty"
)

// maxReportQueue is how many lines wait for a paused terminal (Ctrl-S). Further ones are dropped, so that the nodes don't
// wait.
const maxReportQueue = 1024

const (
	// repeatAfter is the least time between equal warnings of a node.
	repeatAfter = 30 * time.Second
	// maxRecentWarnings bounds how many are remembered for this.
	maxRecentWarnings = 256
)

// reporter prints what happens, as text or as JSON lines, through one queue and one writer.
type reporter struct {
	json     bool
	terminal bool
	out      io.Writer
	queue    chan []byte
	dropped  atomic.Uint64
	// quiet hides the nodes' warnings while they form or stop, when it is normal that they don't reach each other.
	quiet atomic.Bool
	mu    sync.Mutex // guards recent
	// recent has the time at which each warning was last shown.
	recent map[string]time.Time
	// overwrite is true while the last line on the terminal shows progress. Only Run uses it.
	overwrite bool
}

func newReporter(out io.Writer, asJSON bool) *reporter {
	return &reporter{json: asJSON, out: out, terminal: tty.Is(out), queue: make(chan []byte, maxReportQueue), recent: map[string]time.Time{}}
}

// Run writes until ctx ends, and then the rest of the queue.
func (r *reporter) Run(ctx context.Context) error {
	for {
		select {
		case line := <-r.queue:
			if err := r.write(line); err != nil {
				return err
			}
		case <-ctx.Done():
			for len(r.queue) > 0 {
				if err := r.write(<-r.queue); err != nil {
					return err
				}
			}
			return nil
		}
	}
}

func (r *reporter) write(line []byte) error {
	if r.overwrite {
		line = append([]byte("\r\x1b[K"), line...)
	}
	r.overwrite = !bytes.HasSuffix(line, []byte("\n"))
	if dropped := r.dropped.Swap(0); dropped > 0 && !r.json {
		line = fmt.Appendf(line, "(%d lines dropped)\n", dropped)
	}
	if _, err := r.out.Write(line); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}

func (r *reporter) put(line []byte) {
	select {
	case r.queue <- line:
	default:
		r.dropped.Add(1)
	}
}

// Line is a line of dev --json that is not from a node's log.
type Line struct {
	Level     string `json:"level"`
	Component string `json:"component"`
	Node      string `json:"node,omitempty"`
	Time      string `json:"time"`
	Message   string `json:"message"`
}

// event reports what happened, to a node unless that is empty.
func (r *reporter) event(level zerolog.Level, node, text string) {
	if r.json {
		line, _ := json.Marshal(Line{ // can't fail: there are only strings
			Level: level.String(), Component: "dev", Node: node, Time: time.Now().UTC().Format(cli.LogTimeFormat), Message: text,
		})
		r.put(append(line, '\n'))
		return
	}
	if node != "" {
		text = node + " " + text
	}
	r.put(fmt.Appendf(nil, "%s  %s\n", time.Now().Format(time.TimeOnly), text))
}

// text prints a block unless the output is JSON.
func (r *reporter) text(block string) {
	if !r.json {
		r.put([]byte(block))
	}
}

// progress prints a line that the next one overwrites on a terminal.
func (r *reporter) progress(text string) {
	switch {
	case r.json:
		r.event(zerolog.InfoLevel, "", text)
	case r.terminal:
		r.put([]byte(text))
	default:
		r.put([]byte(text + "\n"))
	}
}

// nodeLine prints a line of a node's log. With JSON these are all lines, otherwise warnings, errors and what is not in the
// log's format, such as a panic. Repeated warnings are left out: Raft logs one for every attempt to reach a dead node.
func (r *reporter) nodeLine(node string, line []byte) {
	if r.json {
		if !json.Valid(line) { // such as a panic
			r.event(zerolog.ErrorLevel, node, string(line))
			return
		}
		r.put(append(bytes.Clone(line), '\n'))
		return
	}
	var entry struct {
		Level   string `json:"level"`
		Message string `json:"message"`
	}
	var shown bytes.Buffer
	fmt.Fprintf(&shown, "%s ", node)
	if err := json.Unmarshal(line, &entry); err != nil {
		fmt.Fprintf(&shown, "%s\n", bytes.Map(visibleRune, line))
		r.put(shown.Bytes())
		return
	}
	level, err := zerolog.ParseLevel(entry.Level)
	if err != nil || level < zerolog.WarnLevel || r.quiet.Load() && level < zerolog.ErrorLevel {
		return
	}
	if level == zerolog.WarnLevel && r.isRecent(node+" "+entry.Message) {
		return
	}
	writer := zerolog.ConsoleWriter{Out: &shown, NoColor: true, TimeFormat: time.TimeOnly}
	if _, err := writer.Write(line); err != nil {
		fmt.Fprintf(&shown, "%s\n", line)
	}
	r.put(shown.Bytes())
}

// visibleRune replaces control characters.
func visibleRune(r rune) rune {
	if r == '\t' || unicode.IsPrint(r) {
		return r
	}
	return unicode.ReplacementChar
}

// isRecent reports whether a warning was shown within repeatAfter, and records it if not.
func (r *reporter) isRecent(warning string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if last, shown := r.recent[warning]; shown && time.Since(last) < repeatAfter {
		return true
	}
	if len(r.recent) >= maxRecentWarnings {
		clear(r.recent)
	}
	r.recent[warning] = time.Now()
	return false
}

// password prints a new password as JSON. The text for people has it already. No log contains it.
func (r *reporter) password(user, password string) {
	if !r.json {
		return
	}
	line, _ := json.Marshal(map[string]string{"component": "dev", "user": user, "password": password}) // can't fail: there are only strings
	r.put(append(line, '\n'))
}
