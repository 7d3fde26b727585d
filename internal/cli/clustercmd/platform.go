package clustercmd

import (
	"runtime"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci"
)

// requireServerPlatform is the PreRunE of the commands that run or stop nodes.
func requireServerPlatform(c *cobra.Command, _ []string) error {
	if runtime.GOOS != "windows" {
		return nil
	}
	return &foci.Error{
		Kind: foci.Invalid, Op: c.Name(), Msg: "is not supported on Windows, where Foci is only a client",
		Fix: "run nodes on Linux, for example in WSL or a container, and connect with --remote",
	}
}
