package cli

import (
	"runtime"
	"runtime/debug"

	"github.com/spf13/cobra"

	"github.com/foci-store/foci/internal/base/release"
	"github.com/foci-store/foci/internal/cli/command"
	"github.com/foci-store/foci/internal/protocol/report"
	"github.com/foci-store/foci/internal/protocol/wire"
)

// buildInfo identifies the source that this binary was built from.
type buildInfo struct {
	Version  string `json:"version"`
	Revision string `json:"revision,omitempty"` // version control revision
	Modified bool   `json:"modified,omitempty"` // Modified reports whether the working tree had uncommitted changes.
	Go       string `json:"go"`

	Protocols report.Protocols `json:"protocols"`
}

func versionCommand(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version of this binary and its supported protocol versions",
		Long: `Print the version and source revision of this binary, and the protocol versions that it supports.

  # Print the versions as JSON
  foci version --json`,
		Args: command.UsageArgs(cobra.NoArgs),
		RunE: func(*cobra.Command, []string) error {
			b := readBuildInfo()
			return a.Print(b, func() error {
				return a.Line("%v", b)
			})
		},
	}
}

func readBuildInfo() buildInfo {
	b := buildInfo{Version: release.Version, Go: runtime.Version(), Protocols: wire.Spoken()}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Revision = s.Value
		case "vcs.modified":
			b.Modified = s.Value == "true"
		}
	}
	return b
}

func (b buildInfo) String() string {
	s := "foci " + b.Version
	if b.Revision != "" {
		s += " revision " + b.Revision
	}
	if b.Modified {
		s += " with uncommitted changes"
	}
	return s + " " + b.Go + " protocol " + b.Protocols.String()
}
