package tty

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/atollregistry/atoll/gateway/api/client"
)

func TestTheClusterIsNamedBeforeAQuestion(t *testing.T) {
	var said strings.Builder
	cmd := &cobra.Command{}
	cmd.SetContext(client.WithChangeNotice(t.Context(), func() { said.WriteString("in prod: ") }))
	cmd.SetIn(strings.NewReader("n\n"))
	cmd.SetErr(&said)
	if Confirms(cmd, "go on?") || said.String() != "in prod: go on?" {
		t.Errorf("it says %q", said.String())
	}
}
