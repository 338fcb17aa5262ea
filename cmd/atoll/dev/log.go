package dev

import (
	"bytes"
	"fmt"
	"os"
)

const (
	// maxNodeLogBytes is the size at which a node's log replaces log.1.
	maxNodeLogBytes = 64 << 20
	// maxLogLine bounds the part of a long line that is shown.
	maxLogLine = 64 << 10
)

// nodeLog writes a child's output to a file, and passes each line to show. Write never fails, since the child's own writes
// would fail then.
type nodeLog struct {
	path string
	file *os.File
	size int64
	// line is the last line, without its end so far.
	line []byte
	show func(line []byte)
	// broken is called once if the file can't be written.
	broken func(error)
}

func openNodeLog(path string, show func(line []byte), broken func(error)) (*nodeLog, error) {
	l := &nodeLog{path: path, show: show, broken: broken}
	if err := l.open(); err != nil {
		return nil, err
	}
	return l, nil
}

func (l *nodeLog) open() error {
	file, err := os.OpenFile(l.path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return fmt.Errorf("open log: %w", err)
	}
	info, err := file.Stat()
	if err != nil {
		file.Close()
		return fmt.Errorf("open log: %w", err)
	}
	l.file, l.size = file, info.Size()
	return nil
}

// Write implements io.Writer for the one goroutine that reads the child's pipe.
func (l *nodeLog) Write(output []byte) (int, error) {
	if err := l.store(output); err != nil && l.broken != nil {
		l.broken(err)
		l.broken = nil
	}
	rest := output
	for {
		part, after, ended := bytes.Cut(rest, []byte("\n"))
		room := maxLogLine - len(l.line)
		l.line = append(l.line, part[:min(len(part), room)]...)
		if !ended {
			return len(output), nil
		}
		l.show(l.line)
		l.line, rest = l.line[:0], after
	}
}

func (l *nodeLog) store(output []byte) error {
	if l.size+int64(len(output)) > maxNodeLogBytes {
		if err := os.Rename(l.path, l.path+".1"); err != nil {
			return fmt.Errorf("rotate log: %w", err)
		}
		l.file.Close()
		if err := l.open(); err != nil {
			return err
		}
	}
	n, err := l.file.Write(output)
	l.size += int64(n)
	if err != nil {
		return fmt.Errorf("write log: %w", err)
	}
	return nil
}

// Close shows an unfinished last line and closes the file.
func (l *nodeLog) Close() error {
	if len(l.line) > 0 {
		l.show(l.line)
	}
	return l.file.Close()
}
