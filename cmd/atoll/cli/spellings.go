package cli

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// otherSpelling has the flags that some commands have under one name, and others under another.
var otherSpelling = map[string]string{
	"repository": "repositories", "repositories": "repository", "action": "actions", "actions": "action", "sort": "order", "order": "sort",
}

// acceptBothSpellings makes every command take such a flag by its other name as well.
func acceptBothSpellings(cmd *cobra.Command) {
	for _, command := range cmd.Commands() {
		acceptBothSpellings(command)
	}
	meant := map[string]string{}
	for name, other := range otherSpelling {
		if cmd.Flag(name) != nil && cmd.Flag(other) == nil {
			meant[other] = name
		}
	}
	if len(meant) == 0 {
		return
	}
	for other, name := range meant {
		if flag := cmd.Flags().Lookup(name); flag != nil {
			flag.Usage += "; also --" + other
		}
	}
	cmd.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if own, found := meant[name]; found {
			name = own
		}
		return pflag.NormalizedName(name)
	})
}
