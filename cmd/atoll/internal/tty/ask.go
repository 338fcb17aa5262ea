package tty

import (
	"bufio"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/gateway/api/client"
)

// CanAsk reports whether a person can answer a command's questions.
func CanAsk(cmd *cobra.Command) bool { return Is(cmd.InOrStdin()) && Is(cmd.ErrOrStderr()) }

// Confirms asks a question, and reports whether the answer is yes. Who answers must know which cluster it is about.
func Confirms(cmd *cobra.Command, question string) bool {
	client.NoticeChange(cmd.Context())
	fmt.Fprint(cmd.ErrOrStderr(), question)
	answers := make(chan string, 1)
	go func() { // ends with the answer, or with the program
		answer, _ := bufio.NewReader(cmd.InOrStdin()).ReadString('\n')
		answers <- strings.ToLower(strings.TrimSpace(answer))
	}()
	select {
	case answer := <-answers:
		return answer == "y" || answer == "yes"
	case <-cmd.Context().Done():
		return false
	}
}
