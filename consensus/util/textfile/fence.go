package textfile

import (
	"fmt"
	"strings"
)

// IsFence reports whether a text begins with the line that begins or ends a block of code in Markdown.
func IsFence(text string) bool {
	text = strings.TrimLeft(text, " ")
	return strings.HasPrefix(text, "```") || strings.HasPrefix(text, "~~~")
}

// FenceError says that a line is such a fence. Lines count from 1.
func FenceError(line int) error {
	return fmt.Errorf("line %d is a code fence of a Markdown page: remove it", line)
}

// checkFence refuses a text of any format that was copied together with the fence of its code block.
func checkFence(text string) error {
	for i, line := range strings.Split(text, "\n") {
		if IsFence(line) {
			return FenceError(i + 1)
		}
	}
	return nil
}
