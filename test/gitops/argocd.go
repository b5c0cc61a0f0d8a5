// The two servers of Argo CD that sync Applications, without its API, its user interface and their packages.
package main

import (
	"os"

	controller "github.com/argoproj/argo-cd/v3/cmd/argocd-application-controller/commands"
	repositories "github.com/argoproj/argo-cd/v3/cmd/argocd-repo-server/commands"
	"github.com/spf13/cobra"
)

func main() {
	command := &cobra.Command{Use: "argocd"}
	command.AddCommand(controller.NewCommand(), repositories.NewCommand())
	if command.Execute() != nil {
		os.Exit(1)
	}
}
