package cli

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/gateway/api/client"
	"github.com/atollregistry/atoll/node/operator/remote"
)

// NamesItsRegistry is the annotation of a command whose argument may name another registry than its flags do.
const NamesItsRegistry = "names its registry"

// tellWhichCluster makes a command say which cluster it uses, if no flag names one: at once if there are several that could be
// meant, and otherwise before it changes anything.
func tellWhichCluster(cmd *cobra.Command) {
	data, server := cmd.Flag("data"), cmd.Flag(serverName)
	if data == nil || server == nil || data.Value.String() != defaultData || cmd.Annotations[NamesItsRegistry] != "" {
		return
	}
	clusters := remote.LoggedIn()
	used := orInstalled(defaultData)
	if _, err := NodeFolders(defaultData); err == nil {
		clusters = append(clusters, used)
	}
	if _, takesServer := server.Value.(serverFlag); takesServer && IsRemote(defaultData) {
		used = remote.Last()
	}
	others := slices.DeleteFunc(slices.Clone(clusters), func(cluster string) bool { return cluster == used })
	if len(others) > 0 && slices.Contains(clusters, used) {
		fmt.Fprintf(cmd.ErrOrStderr(), "note: using the cluster at %s, and not %s: --server or --data chooses one\n", used, strings.Join(others, " or "))
		return
	}
	tell := func() { fmt.Fprintf(cmd.ErrOrStderr(), "note: using the cluster at %s\n", used) }
	cmd.SetContext(client.WithChangeNotice(cmd.Context(), sync.OnceFunc(tell)))
}
