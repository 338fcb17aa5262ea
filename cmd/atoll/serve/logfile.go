package serve

import (
	"fmt"
	"io"
	"os"
	"time"

	"github.com/atollregistry/atoll/consensus/util/outside"
)

// rotationDelay is for how long lines may still go to a log file that was moved away.
const rotationDelay = time.Second

// logFile appends to whatever file has a name, so that rotation needs no signal. It is for one writer at a time.
type logFile struct {
	path string
	file *os.File
	// opened is when the file was opened by its name.
	opened time.Time
	// fallback gets the lines that the file does not take; failing is set while it does.
	fallback io.Writer
	failing  bool
	// torn says that the file ends with a part of a line.
	torn bool
}

// openLogFile returns a file that can be used despite an error: it tries again with each line.
func openLogFile(path string, fallback io.Writer) (*logFile, error) {
	l, err := outside.Read(path, func(string) (*logFile, error) {
		l := &logFile{path: path, fallback: fallback}
		return l, l.follow()
	})
	if err != nil {
		return &logFile{path: path, fallback: fallback}, fmt.Errorf("log.file: %w: name a file in a folder that the node's user may write", err)
	}
	return l, nil
}

// follow opens the file that has the name now, unless it has just done so.
func (l *logFile) follow() error {
	if time.Since(l.opened) < rotationDelay {
		return nil
	}
	file, err := os.OpenFile(l.path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	if l.file != nil {
		l.file.Close()
	}
	l.file, l.opened = file, time.Now()
	return nil
}

func (l *logFile) append(line []byte) error {
	if l.torn {
		line = append([]byte{'\n'}, line...)
	}
	written, err := l.file.Write(line)
	if written > 0 {
		l.torn = line[written-1] != '\n'
	}
	return err
}

// Write implements io.Writer. It returns the file's error also if the fallback has taken the line.
func (l *logFile) Write(line []byte) (int, error) {
	err := l.follow()
	if err == nil {
		err = l.append(line)
	}
	if err != nil && !l.failing {
		fmt.Fprintf(l.fallback, "atoll: log.file: %v; logging here until it can be written again\n", err)
	}
	if l.failing = err != nil; l.failing {
		_, _ = l.fallback.Write(line) // There is no third place.
		return 0, fmt.Errorf("log.file: %w; its lines go to standard error", err)
	}
	return len(line), nil
}
