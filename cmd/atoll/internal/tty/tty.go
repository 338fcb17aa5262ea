// Package tty recognizes terminals among the inputs and outputs of commands.
package tty

import (
	"os"

	"golang.org/x/term"
)

// File returns the terminal that a reader or writer is, or nil.
func File(stream any) *os.File {
	if file, isFile := stream.(*os.File); isFile && term.IsTerminal(int(file.Fd())) {
		return file
	}
	return nil
}

// Is reports whether a reader or writer is a terminal.
func Is(stream any) bool { return File(stream) != nil }
