package cli

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// An empty value mostly comes from a variable that is not set, so it is a mistake unless the help says what it means. For a flag, its
// line says so with "" in it. For an argument, the command's description has "An empty" and the argument's name.

// refuseEmpty refuses the empty arguments and flags that have no such meaning.
func refuseEmpty(cmd *cobra.Command, args []string) (err error) {
	const advice = "as from a variable that is not set, so nothing was done"
	for i, arg := range args {
		if name := argumentName(cmd, i); isBlank(arg) && !strings.Contains(cmd.Long, "An empty "+name) && !isCompletion(cmd) {
			return fmt.Errorf("argument %d is empty, %s: use %s", i+1, advice, cmd.UseLine())
		}
	}
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if isEmpty(flag.Value) && !strings.Contains(flag.Usage, `""`) {
			err = fmt.Errorf("--%s is empty, %s: give it a value, or leave it out", flag.Name, advice)
		}
	})
	return err
}

func isCompletion(cmd *cobra.Command) bool { return cmd.Name() == cobra.ShellCompRequestCmd }

func isBlank(text string) bool { return strings.TrimSpace(text) == "" }

func isEmpty(value pflag.Value) bool {
	if list, isList := value.(pflag.SliceValue); isList {
		return len(list.GetSlice()) == 0 || slices.ContainsFunc(list.GetSlice(), isBlank)
	}
	return isBlank(value.String())
}

// argumentName returns the word that a command's usage has for an argument. The last word stands for all further ones.
func argumentName(cmd *cobra.Command, i int) string {
	words := strings.Fields(cmd.Use)
	return strings.Trim(words[min(i+1, len(words)-1)], "[].")
}
